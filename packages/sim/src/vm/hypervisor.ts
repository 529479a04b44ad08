import { type NodeId, type PlacementName, receivedCode } from "@quorate/contracts";
import { runsHandedBack, type VmOutcome, type VmStep } from "@quorate/core-vm";
import type { Host } from "../host/host.ts";
import type { Network } from "../world/network.ts";
import type { ClusterSetup } from "../options.ts";
import type { Timeline } from "../world/timeline.ts";
import type { CommandChecker } from "../checkers/command-checker.ts";
import type { DomainChecker } from "../checkers/domain-checker.ts";
import type { Schedule } from "../schedule.ts";
import type { VmChecker } from "../checkers/vm-checker.ts";
import type { VmKernel } from "./kernel.ts";
import type { LiveChanges } from "./live-changes.ts";
import type { LocalImages } from "./local-images.ts";
import type { SharedStorage } from "./storage.ts";

const WRITE_MIN_US = 15_000;
const WRITE_MAX_US = 45_000;
const GUEST_BOOT_MAX_US = 3_000_000;
const POLL_US = 20_000;

/** The target host of a live migration. */
type Target = Host & {
  readonly actuator: {
    readonly incarnation: number;
    vmsChanged(): void;
    awaitsDisks(vm: string, placement: PlacementName): boolean;
  };
};

export type HypervisorWorld = Timeline & {
  readonly cluster: ClusterSetup;
  readonly hosts: ReadonlyMap<NodeId, Target>;
  readonly network: Network;
  readonly storage: SharedStorage;
  readonly localImages: LocalImages;
  readonly vmChecker: VmChecker | null;
  readonly commandChecker: CommandChecker | null;
  readonly libvirtTools: Schedule["libvirtTools"];
  readonly vmsConfig: Schedule["vmsConfig"];
  readonly watchdog: Schedule["watchdog"];
  readonly liveChanges: LiveChanges | null;
  readonly domainChecker: DomainChecker;
  readonly relocateAfterUs: number;
  readonly bootGraceUs: number;
  readonly shutdownGraceUs: number | null;
};

/** Simulates libvirt and QEMU for one boot of a host. The caller models their delays. */
export class Hypervisor {
  readonly kernel: VmKernel;
  private readonly host: Host;
  readonly world: HypervisorWorld;

  constructor(host: Host, kernel: VmKernel, world: HypervisorWorld) {
    this.host = host;
    this.kernel = kernel;
    this.world = world;
  }

  execute(step: VmStep): VmOutcome {
    const { kernel, host } = this;
    if (!("vm" in step)) return failed("NO_SUCH_MACHINE");
    const { vm } = step;
    const instance = kernel.instances.get(vm);
    this.checkTarget(step);
    switch (step.kind) {
      case "start-instance": {
        const { storage } = this.world;
        const start = kernel.starts.get(vm);
        kernel.starts.delete(vm);
        if (instance !== undefined) return failed("EXISTS");
        // No gate holds a block device, so on a SAN a start succeeds even if the host has been fenced meanwhile.
        const isCutOff = storage.kindOf(vm) !== "san" && !kernel.isOpen(vm, "storage");
        if (host.storageGone !== null || isCutOff) return failed("STORAGE_GONE");
        if (start?.restores === true) this.world.domainChecker.noteRestore(host, vm);
        const saved = step.record.started?.hold === undefined ? host.disk.savedStates.get(vm) : undefined;
        const isRevertOfSaved = saved !== undefined && saved === storage.currentOf(vm).id;
        const execution = storage.begin(vm, host.nowUs(), start?.orderedAtUs ?? host.nowUs());
        // A snapshot file makes a record ungated only until it is merged, and reaches no other host.
        if (!step.record.gated && step.record.snapshot == null) execution.isUngated = true;
        execution.readyAtUs = host.nowUs() + host.random("guest boots").between(0, GUEST_BOOT_MAX_US);
        // Only a tool's revert leaves a saved state. Plain libvirt restores that too, if the VM ends before it is discarded.
        if (isRevertOfSaved) host.disk.savedStates.set(vm, execution.id);
        this.mount(vm);
        kernel.instances.set(vm, {
          state: "running",
          execution,
          migration: null,
          hold: step.record.started?.hold,
          image: this.world.localImages.open(host.id, step.record),
        });
        kernel.ends.delete(vm);
        this.world.vmChecker?.noteActing(host, vm);
        this.world.log(() => `node ${host.id} execution ${execution.id} of ${vm} runs`);
        // The guest's first request fails on the reset connection, so QEMU pauses it before the start is answered.
        if (start?.wasReset === true) kernel.failWrite(vm);
        else startGuestWrites(host, kernel, vm);
        return { kind: "done" };
      }
      case "receive-instance":
        // The target instance is created only when the source begins to send.
        if (instance !== undefined) return failed("EXISTS");
        if (this.isOnNfs(vm) && (host.storageGone !== null || !kernel.isOpen(vm, "storage")))
          return failed("STORAGE_GONE");
        if (step.disks && !this.world.localImages.create(host.id, step.disks.placement, step.disks.move))
          return failed("EXISTS");
        this.mount(vm);
        return { kind: "done" };
      case "pause-instance":
        if (instance?.state !== "running") return failed("NOT_RUNNING");
        instance.state = "paused";
        // The command of a hold is killed instead.
        if (instance.hold !== undefined) instance.execution = null;
        return { kind: "done" };
      case "resume-instance":
        if (instance !== undefined) Object.assign(instance, { hasDiskError: false, hasLatePause: false });
        // As with the real driver, resuming a running instance succeeds.
        if (instance?.state === "running") return { kind: "done" };
        if (instance?.state !== "paused" && instance?.state !== "incoming-complete")
          return failed("NOT_PAUSED");
        instance.state = "running";
        this.world.localImages.write(host.id, instance.image);
        this.world.vmChecker?.noteActing(host, vm);
        startGuestWrites(host, kernel, vm);
        if (step.pausesAgain === true) {
          instance.state = "paused";
          this.world.countFault("vm-moved-paused");
          resumeByOthers(this.world, host, kernel, vm);
        }
        return { kind: "done" };
      case "destroy-instance":
        kernel.end(vm, "destroyed");
        return { kind: "done" };
      default:
        return failed("NOT_HERE");
    }
  }

  checkTarget(step: VmStep): void {
    this.world.vmChecker?.noteDomainStep(this.host, step);
  }

  isOnNfs(vm: string): boolean {
    return this.world.storage.kindOf(vm) === "nfs";
  }

  /** Whether a start or a mount cannot end yet. The kernel's NFS client retries its requests until the gate opens again. */
  startHangs(vm: string): boolean {
    const { host, kernel } = this;
    return host.nowUs() < host.startSlowUntilUs || (this.isOnNfs(vm) && !kernel.isOpen(vm, "storage"));
  }

  /** Mounts the VM's export. A mount that was not released is still there, and stays the client of its old execution. */
  private mount(vm: string): void {
    const { mounts } = this.kernel;
    if (this.isOnNfs(vm) && !mounts.has(vm)) mounts.set(vm, this.world.storage.currentOf(vm));
  }

  /** Completes a pause that had timed out, unless the VM was resumed meanwhile. */
  pauseLate(vm: string): void {
    const { kernel, host } = this;
    const instance = kernel.instances.get(vm);
    if (instance === undefined || instance.hasLatePause === true) return;
    instance.hasLatePause = true;
    const poll = (): void => {
      if (kernel.instances.get(vm) !== instance || instance.hasLatePause !== true) return;
      if (kernel.cannotDrain(vm)) return host.inThisBoot(POLL_US, poll);
      instance.hasLatePause = false;
      if (instance.state === "running") instance.state = "paused";
      this.world.hosts.get(host.id)?.actuator.vmsChanged();
    };
    poll();
  }

  /** Returns the target host of a live migration, or null if it is off or unreachable. */
  targetOf(to: NodeId): Target | null {
    const { world } = this;
    const other = world.hosts.get(to);
    return other?.up === true && world.network.connects(this.host.id, to, world.cluster) ? other : null;
  }
}

/**
 * Makes the guest write continuously, whatever happens to Quorate's processes. Each write is sent or stays queued in a
 * socket.
 */
export function startGuestWrites(host: Host, kernel: VmKernel, vm: string): void {
  const { boot } = host;
  const instance = kernel.instances.get(vm);
  const random = host.random("guests");
  const write = () => {
    if (
      host.boot !== boot ||
      !host.up ||
      kernel.instances.get(vm) !== instance ||
      instance?.state !== "running"
    )
      return;
    if (instance.execution !== null && instance.isIdle !== true) kernel.queue(vm, instance.execution);
    host.flushSockets(kernel, vm);
    host.world.after(random.between(WRITE_MIN_US, WRITE_MAX_US), write);
  };
  host.world.after(random.between(0, WRITE_MIN_US), write);
}

/** Ends another program's pause at its time. libvirt makes that wait for a migration. */
export function resumeByOthers(world: HypervisorWorld, host: Host, kernel: VmKernel, vm: string): void {
  const instance = kernel.instances.get(vm);
  if (instance?.pausedUntilUs === undefined) return;
  const resume = () => {
    if (kernel.instances.get(vm) !== instance || instance.state !== "paused" || kernel.pausedByUs.has(vm))
      return;
    if (instance.migration !== null) return host.inThisBoot(POLL_US, resume);
    Object.assign(instance, { state: "running", pausedUntilUs: undefined });
    world.vmChecker?.noteActing(host, vm);
    startGuestWrites(host, kernel, vm);
    world.hosts.get(host.id)?.actuator.vmsChanged();
  };
  host.inThisBoot(Math.max(0, instance.pausedUntilUs - world.nowUs), resume);
}

export function failed(code: string): VmOutcome {
  return { kind: "failed", error: failure(code) };
}

export function failure(code: string) {
  return { code: receivedCode(code), message: code, hint: "It is tried again." };
}

/** Whether a released VM still has its placement, but no longer that process. The real drivers hide any later one. */
export function hasReleasedEnded({ disk, vmKernel }: Host, vm: string): boolean {
  const saved = disk.vmInventory.records.find((record) => record.vm === vm);
  return runsHandedBack(saved) && vmKernel?.processOf(vm) !== saved?.handedBack?.process;
}
