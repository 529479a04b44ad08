/** Simulates a live migration in libvirt's phases. It goes on if a failover-actuator dies, but loses its tunnel. */
import { MOVE_HOLD_ID } from "@quorate/contracts";
import type { InheritedMigration, VmOutcome, VmStep } from "@quorate/core-vm";
import type { LoopProcess } from "../processes/loop-process.ts";
import { failed, type Hypervisor, startGuestWrites } from "./hypervisor.ts";
import type { GuestInstance } from "./kernel.ts";

const COPY_MIN_US = 150_000;
const COPY_MAX_US = 900_000;
/** The target's answer is slower than a real one, so that faults hit it. */
const ANSWER_MAX_US = 100_000;
const TEARDOWN_MAX_US = 600_000;
const POLL_US = 20_000;

type Step = VmStep & { kind: "migrate-instance" };

export function migrate(
  actuator: LoopProcess,
  hypervisor: Hypervisor,
  step: Step,
  answer: (outcome: VmOutcome) => void,
): void {
  actuator.performIfAlive(actuator.incarnation, step.kind, () =>
    step.disks?.isStopped === true
      ? copyStopped(actuator, hypervisor, step, answer)
      : new Migration(actuator, hypervisor, step, answer).begin(),
  );
}

/** The actuators copy a stopped VM's image themselves, so that ends with either. The copy has what the image had at its start. */
function copyStopped(
  actuator: LoopProcess,
  hypervisor: Hypervisor,
  { vm, to, target, disks }: Step,
  answer: (outcome: VmOutcome) => void,
): void {
  const { host, incarnation } = actuator;
  const { kernel, world } = hypervisor;
  const source = kernel.instances.get(vm);
  const version = source?.image?.version ?? null;
  const migration = { to, cancelled: false };
  if (source !== undefined) source.migration = migration;
  const later = (minUs: number, maxUs: number, act: () => void) =>
    host.inThisBoot(host.random("machines").between(minUs, maxUs), () => {
      if (source?.migration === migration) source.migration = null;
      if (actuator.incarnation === incarnation) act();
    });
  later(COPY_MIN_US, COPY_MAX_US, () => {
    const other = hypervisor.targetOf(to);
    const image = world.localImages.arriving(to, disks);
    if (migration.cancelled || image === undefined || other?.actuator.awaitsDisks(vm, target) !== true)
      return answer(failed("MIGRATION_FAILED"));
    image.version = version;
    other.vmKernel?.instances.set(vm, {
      state: "incoming-complete",
      execution: null,
      migration: null,
      hold: MOVE_HOLD_ID,
      image,
    });
    other.actuator.vmsChanged();
    later(0, ANSWER_MAX_US, () => {
      if (hypervisor.targetOf(to) === null) return answer(failed("MIGRATION_FAILED"));
      kernel.end(vm, "destroyed");
      world.countFault("vm-moved-with-disks");
      world.countFault("vm-moved-stopped");
      answer({ kind: "done" });
    });
  });
}

function canBeSent(source: GuestInstance | undefined): source is GuestInstance {
  return source?.state === "running" || (source?.state === "paused" && source.pausedUntilUs !== undefined);
}

class Migration {
  private readonly actuator: LoopProcess;
  private readonly incarnation: number;
  private readonly hypervisor: Hypervisor;
  private readonly step: Step;
  private readonly answer: (outcome: VmOutcome) => void;
  private readonly note: InheritedMigration & { incarnation: number };
  private targetIncarnation: number | undefined;

  constructor(
    actuator: LoopProcess,
    hypervisor: Hypervisor,
    step: Step,
    answer: (outcome: VmOutcome) => void,
  ) {
    const { vm, placement, to, target, disks } = step;
    this.actuator = actuator;
    this.incarnation = actuator.incarnation;
    this.hypervisor = hypervisor;
    this.step = step;
    this.answer = answer;
    this.note = { vm, placement, to, target, disks, result: "running", incarnation: this.incarnation };
  }

  begin(): void {
    const { host } = this.actuator;
    const { vm, to } = this.step;
    this.hypervisor.kernel.migrationNotes.set(vm, this.note);
    host.inThisBoot(host.commandUs(), () => {
      this.targetIncarnation = this.hypervisor.targetOf(to)?.actuator.incarnation;
      this.createTarget();
      this.after(COPY_MIN_US, COPY_MAX_US, () => this.endCopy());
    });
  }

  /** An instance is created on the target if the VM's disks can be opened there. */
  private createTarget(): void {
    const { hypervisor } = this;
    const { vm, to } = this.step;
    const source = hypervisor.kernel.instances.get(vm);
    const other = hypervisor.targetOf(to);
    const kernel = other?.vmKernel;
    if (!canBeSent(source) || other === null || kernel == null || !this.hasTunnel()) return;
    if (other.storageGone !== null || !kernel.isOpen(vm, "storage") || kernel.instances.has(vm)) return;
    if (hypervisor.isOnNfs(vm) && !kernel.mounts.has(vm)) return;
    const { disks, target } = this.step;
    if (disks !== undefined && !other.actuator.awaitsDisks(vm, target)) return;
    const image = source.image && hypervisor.world.localImages.arriving(to, disks);
    if (disks !== undefined && image === undefined) return;
    kernel.instances.set(vm, { state: "incoming", execution: null, migration: null, image });
    kernel.ends.delete(vm);
    source.migration = { to, cancelled: false };
    other.actuator.vmsChanged();
  }

  /** As in QEMU, the last writes hang until the storage responds or the connection is reset, even after a cancellation. */
  private hangs(): boolean {
    const { kernel, world } = this.hypervisor;
    const { vm } = this.step;
    const migration = kernel.instances.get(vm)?.migration ?? null;
    if (world.storage.kindOf(vm) !== "nbd") return migration !== null && kernel.cannotDrain(vm);
    return (
      migration !== null && migration.lostStorage !== true && this.actuator.host.storageGone === "silent"
    );
  }

  private endCopy(): void {
    const { hypervisor } = this;
    const { kernel, world } = hypervisor;
    const { host } = this.actuator;
    const { vm, to } = this.step;
    if (kernel.hooked.has(vm) || this.hangs()) return host.inThisBoot(POLL_US, () => this.endCopy());
    hypervisor.checkTarget(this.step);
    const source = kernel.instances.get(vm);
    const there = world.hosts.get(to)?.vmKernel;
    const target = there?.instances.get(vm);
    // All of the guest's writes must be acknowledged first, so the source needs its storage.
    const isReady = canBeSent(source) && kernel.isOpen(vm, "storage") && host.storageGone !== "silent";
    if (
      !isReady ||
      host.nowUs() < host.migrationsFailUntilUs ||
      source.migration?.cancelled !== false ||
      target?.state !== "incoming" ||
      !this.hasTunnel()
    ) {
      // The receiving QEMU exits when the migration fails. A real one behind a cut would notice that later.
      if (source?.migration != null && target?.state === "incoming") there?.instances.delete(vm);
      if (source !== undefined) source.migration = null;
      return this.end("failed");
    }
    if (source.state === "running") source.state = "migrating";
    if (this.step.disks !== undefined && target.image !== undefined)
      target.image.version = source.image?.version ?? null;
    const { execution: moved, pausedUntilUs } = source;
    Object.assign(target, { state: "incoming-complete", execution: moved, pausedUntilUs });
    for (const execution of kernel.flush(vm)) world.storage.arrive(execution, `node ${host.id}`);
    there?.notifyChanged();
    this.after(0, ANSWER_MAX_US, () => this.confirm(source, target));
  }

  /** libvirt resumes the source unless it gets the target's answer, and leaves the complete target as it is. */
  private confirm(source: GuestInstance, target: GuestInstance): void {
    const { kernel, world } = this.hypervisor;
    const { vm } = this.step;
    source.migration = null;
    if (kernel.instances.get(vm) !== source) return this.end("failed");
    if (!this.hasTunnel()) {
      if (source.state === "migrating") source.state = "running";
      target.isOutdated = true;
      if (source.state === "running") world.localImages.write(this.actuator.host.id, source.image);
      startGuestWrites(this.actuator.host, kernel, vm);
      world.countFault("vm-move-unconfirmed");
      return this.end("failed");
    }
    Object.assign(source, { state: "moved-out", isConfirmed: true });
    world.countFault("vm-moved");
    if (this.step.disks !== undefined) world.countFault("vm-moved-with-disks");
    this.answerIfAlive({ kind: "done" });
    this.after(0, TEARDOWN_MAX_US, () => {
      if (kernel.instances.get(vm) === source) kernel.end(vm, "migrated");
      kernel.notifyChanged();
      this.after(0, POLL_US, () => this.end("completed"));
    });
  }

  private end(result: "completed" | "failed"): void {
    this.note.result = result;
    const { kernel } = this.hypervisor;
    if (this.actuator.incarnation !== this.incarnation) return kernel.notifyChanged();
    if (result === "completed") return;
    kernel.migrationNotes.delete(this.step.vm);
    this.answerIfAlive(failed("MIGRATION_FAILED"));
  }

  private answerIfAlive(outcome: VmOutcome): void {
    if (this.actuator.incarnation === this.incarnation) this.answer(outcome);
  }

  private hasTunnel(): boolean {
    const there = this.hypervisor.targetOf(this.step.to)?.actuator.incarnation;
    return (
      this.actuator.incarnation === this.incarnation &&
      there !== undefined &&
      there === this.targetIncarnation
    );
  }

  private after(minUs: number, maxUs: number, act: () => void): void {
    const { host } = this.actuator;
    host.inThisBoot(host.random("machines").between(minUs, maxUs), act);
  }
}
