import { drainLeftMs, type NodeId, type PlacementName, type VmAssignment } from "@quorate/contracts";
import {
  type Departure,
  desiredOf,
  identityOf,
  type SeenInstance,
  VmsLoop,
  type VmsSettings,
  type VmsDeps,
  type VmHostInput,
  type VmMessage,
  type VmOutcome,
  type VmStep,
} from "@quorate/core-vm";
import { configOf } from "../world/config.ts";
import type { ChangeDeps } from "../domains/changes.ts";
import { Domains } from "../domains/domains.ts";
import type { Host } from "../host/host.ts";
import type { LoopProcess } from "../processes/loop-process.ts";
import { failed, Hypervisor, type HypervisorWorld } from "./hypervisor.ts";
import { RecordsClient } from "../records/client.ts";
import { type Answer, type Command, issueCommand } from "../records/commands.ts";
import type { RecordsService } from "../records/service.ts";
import { replicaOf } from "./initial-records.ts";
import type { VmKernel } from "./kernel.ts";
import { executeVmStep } from "./steps.ts";
import { otherNameOf } from "./storage.ts";
import { ToolStarts } from "./tool-starts.ts";
import type { Watchdog } from "./watchdog.ts";

const STORAGE_SETTLE_MS = 500;
/**
 * How long a host tolerates lost storage. It is many times what simulated hosts need to learn which of them lack
 * storage.
 */
export const STORAGE_TIMEOUT_US = 2_500_000;

export type HowToLeave = Parameters<VmsLoop["leave"]>[2];

/** The actuator process that hosts the VM loop. */
type Actuator = LoopProcess & {
  readonly watchdog: Watchdog;
  cleanChanged(): void;
  readonly findRecords: (node: NodeId) => RecordsService | null;
  /** The actuator of another host. */
  peer(node: NodeId): { deliverToVms(take: (actor: VmActor) => void): void } | undefined;
};

/** Runs the real VM loop on simulated drivers, for one incarnation of the actuator. The `VmKernel` outlives it. */
export class VmActor {
  private readonly host: Host;
  private readonly actuator: Actuator;
  private readonly world: HypervisorWorld;
  private readonly hypervisor: Hypervisor;
  readonly loop: VmsLoop;
  readonly domains: Domains | null;
  readonly toolStarts: ToolStarts;
  readonly records: RecordsClient;
  private readonly startedAtUs: number;
  /** The newest assignment that the host adopted, and the real time at which it did. The INV-7 check needs both. */
  private lastAdopted: { adopted: PlacementName; atUs: number };

  constructor(
    actuator: Actuator,
    kernel: VmKernel,
    loopWorld: Pick<VmsDeps, "nowUs" | "suspendedUs" | "extensions">,
    world: HypervisorWorld,
  ) {
    const { host } = actuator;
    this.actuator = actuator;
    this.host = host;
    this.world = world;
    this.hypervisor = new Hypervisor(host, kernel, world);
    kernel.ends.clear();
    host.disk.vmIncarnation += 1;
    const start = {
      settings: this.settings(),
      inventory: host.disk.vmInventory,
      incarnation: host.disk.vmIncarnation,
      bootedAtUs: host.bootedLocalUs,
    };
    this.loop = new VmsLoop(start, this.vmsWorld(loopWorld));
    this.lastAdopted = { adopted: this.loop.host.adopted, atUs: Number.NEGATIVE_INFINITY };
    this.toolStarts = new ToolStarts(actuator, this.loop, kernel, (vm, onlyByTool, ended) =>
      this.command(vm, onlyByTool ? "start-by-tool" : "start-here", ended),
    );
    this.domains =
      world.libvirtTools === undefined
        ? null
        : new Domains(actuator, this.loop, kernel, { checker: world.domainChecker, store: this.storeEdit });
    this.startedAtUs = host.nowUs();
    this.records = new RecordsClient(actuator, this.loop, actuator.findRecords);
  }

  command(vm: string, command: Command, ended: (answer: Answer) => void = () => {}): void {
    const { host, loop, records } = this;
    const checker = this.world.commandChecker;
    const runsPlain = (name: string) =>
      [...this.world.hosts.values()].some(
        ({ up, vmKernel }) =>
          up && [name, otherNameOf(name)].some((each) => vmKernel?.instances.get(each)?.isPlain),
      );
    if (checker !== null) issueCommand({ host, loop, records, checker, runsPlain }, vm, command, ended);
    else ended("refused");
  }

  release(vm: string, ended: (answer: Answer) => void): void {
    this.domains?.prepareRelease(vm, (isReady) =>
      isReady ? this.command(vm, "release", ended) : ended("refused"),
    );
  }

  private readonly storeEdit: ChangeDeps["store"] = (vm, edit, take) => {
    let decision: { before: string; serial: number | null } | undefined;
    this.command(vm, { ...edit, decided: (before, serial) => (decision = { before, serial }) }, (answer) => {
      if (decision === undefined || (answer !== "committed" && decision.serial !== null))
        return take(answer === "refused" ? "UNSAFE" : "NOT_QUORATE");
      this.world.domainChecker.noteStored(decision.before, edit.definition);
      this.world.countFault("vm-edit-stored");
      take(decision);
    });
  };

  leave(leftUs: number, how: HowToLeave): Departure {
    return this.loop.leave(leftUs, configOf(this.host.disk.revision.text), how);
  }

  configure(): void {
    this.loop.configure(this.settings());
  }

  // oxlint-disable-next-line no-unused-private-class-members -- another actor calls it
  private receive({ topic, body }: VmMessage): void {
    if (topic === "report") {
      this.host.disk.vmReplica.set(body.node, body.records);
      this.loop.toMaster({ kind: "report", report: body });
      if (body.node === this.host.id) this.domains?.loop.review();
      return this.records.review();
    }
    if (topic === "statement") return this.onAssignment({ kind: topic, assignment: body });
    if (topic === "statement-unchanged") return this.onAssignment({ kind: topic, assignment: body });
    if (topic === "report-unchanged") return this.loop.onUnchangedReport(body);
    this.loop.onReportWanted(body);
  }

  private onAssignment(input: VmHostInput): void {
    const before = this.loop.host.adopted;
    this.loop.toHost(input);
    this.noteAdopted();
    const { adopted, assignment } = this.loop.host;
    if (adopted !== before && assignment !== null) this.world.vmChecker?.noteAccepted(this.host, assignment);
  }

  private vmsWorld(loopWorld: Pick<VmsDeps, "nowUs" | "suspendedUs" | "extensions">): VmsDeps {
    const { host, actuator } = this;
    const { incarnation } = actuator;
    const wakes = { host: 0, master: 0 };
    return {
      ...loopWorld,
      recorders: {
        host: host.world.recorderOf("vm-host", host.id),
        master: host.world.recorderOf("vm-master", host.id),
      },
      wakeAfter: (core, delayUs, wake) => {
        const woken = actuator.asInput(wake);
        const timerId = (wakes[core] += 1);
        const waitUs = Math.max(1000, Math.ceil(delayUs / 1000) * 1000);
        host.world.after(host.clock.realDurationUs(waitUs), () => {
          if (wakes[core] === timerId) woken();
        });
      },
      begin: (step, answer) => this.begin(step, answer),
      completeReport: (report) => report,
      publish: (message) => {
        if (message.topic === "statement") this.checkAssignment(message.body);
        const effect = message.topic.startsWith("statement") ? `vm-${message.topic}` : "vm-report";
        actuator.performIfAlive(incarnation, effect, () => this.publish(message));
      },
      // The simulator reports an exception in a core as a violation.
      masterFailed: (error) => {
        throw error;
      },
      loadReplica: (answer) => {
        const loaded = actuator.asInput(answer);
        host.world.after(host.random("machines").between(2000, 30_000), () =>
          loaded(replicaOf(host.disk.vmReplica)),
        );
      },
      commitGrace: (grace) => {
        if (host.world.commitsGrace) this.records.commitGrace(grace);
      },
      commitProofs: (proofs, isOptional) => this.records.commitProofs(proofs, isOptional),
      // The VM loop is simulated without power devices.
      switchOff: () => {},
      notify: (reasons) => actuator.logReasons(reasons),
      reportChanged: () => actuator.cleanChanged(),
    };
  }

  private begin(step: VmStep, answer: (outcome: VmOutcome) => void): void {
    const { host } = this;
    // A new assignment may start or resume a VM in the same step that adopts it.
    this.noteAdopted();
    this.world.vmChecker?.noteStep(host, step, this.lastAdopted);
    this.world.liveChanges?.noteStep(host, step);
    // A start that only a tool may make ends as a stop if that fails.
    if (step.kind === "save-records")
      for (const { vm, onlyByTool } of step.records)
        if (onlyByTool === true) this.world.commandChecker?.noteToolStop(vm);
    const isFirstListing = this.loop.host.instancesSeenAtUs === null;
    const take = (outcome: VmOutcome) => {
      if (step.kind === "start-instance" && this.domains !== null)
        this.loop.toHost({ kind: "tool-done", vm: step.vm });
      if (outcome.kind !== "instances-seen") return answer(outcome);
      for (const vm of Object.keys(outcome.ends ?? {}))
        if (this.hypervisor.kernel.ends.get(vm)?.isByTool === true)
          this.world.commandChecker?.noteToolStop(vm);
      answer({ ...outcome, instances: outcome.instances.map((seen) => this.identified(seen)) });
    };
    const execute = () =>
      executeVmStep(this.actuator, this.hypervisor, step, isFirstListing, this.actuator.asInput(take));
    if (step.kind !== "start-instance" || this.domains === null) return execute();
    if (step.record.started?.hold === undefined) return this.toolStarts.whenDecided(step.record, execute);
    this.domains.prepareHold(step.vm, (isReady) => (isReady ? execute() : answer(failed("MACHINE_BUSY"))));
  }

  /** As in the real driver. All definitions of a name have the same UUID here. */
  private identified(seen: SeenInstance): SeenInstance {
    const { loop, hypervisor } = this;
    const known = identityOf(loop.host, seen.vm, loop.inventory.recordOf(seen.vm));
    if (known === null) return { ...seen, identity: "unknown" };
    const instance = hypervisor.kernel.instances.get(seen.vm);
    if (known.definitions.length > 0 && instance?.hasOtherUuid !== true) return seen;
    if (known.isComplete) return { ...seen, identity: "other" };
    return instance?.isPlain === true ? { ...seen, identity: "unknown" } : seen;
  }

  private checkAssignment(assignment: VmAssignment): void {
    this.world.vmChecker?.noteAssignment(this.host, assignment, (vm) => ({
      term: assignment.term,
      startedAtUs: this.startedAtUs,
      readSerial: desiredOf(this.records.cache.desired, vm)?.serial ?? 0,
    }));
  }

  private noteAdopted(): void {
    const { adopted } = this.loop.host;
    if (this.lastAdopted.adopted !== adopted) this.lastAdopted = { adopted, atUs: this.host.nowUs() };
  }

  private publish(message: VmMessage): void {
    const isForAll = message.topic === "report" || message.topic === "report-unchanged";
    for (const node of isForAll ? this.loop.cluster.nodes : [message.node])
      this.send(node, (actor) => actor.receive(message));
  }

  private send(to: NodeId, take: (actor: VmActor) => void): void {
    const { host } = this;
    const arrive = () => this.actuator.peer(to)?.deliverToVms(take);
    if (to === host.id) host.world.after(host.random("machines").between(100, 900), arrive);
    else host.world.routes.carry(host.id, to, arrive);
  }

  private settings(): VmsSettings {
    const { host } = this;
    const { nodes, tokenMs, machines } = configOf(host.disk.revision.text);
    const { watchdog } = this.world;
    if (machines === undefined) throw new Error("the simulator's documents have machines");
    return {
      node: host.id,
      nodes: nodes.map(({ id }) => id),
      tokenUs: tokenMs * 1000,
      machines: {
        ...machines,
        ...this.world.vmsConfig,
        ...(this.world.storage.hasSan ? { luns: ["lun"] } : {}),
        ...(this.world.libvirtTools === "follow" && { libvirtTools: "follow" }),
        storageSettleMs: STORAGE_SETTLE_MS,
        relocateAfterMs: this.world.relocateAfterUs / 1000,
        bootGraceMs: this.world.bootGraceUs / 1000,
        shutdownGraceMs: (this.world.shutdownGraceUs ?? 0) / 1000,
        ...(this.world.shutdownGraceUs === null && { stopsWait: true }),
        storagePatienceMs: STORAGE_TIMEOUT_US / 1000,
      },
      blocked: nodes.flatMap((node) => (drainLeftMs(node, host.wallClockMs()) > 0 ? node.id : [])),
      devices: [],
      devicesKey: "",
      watchdog:
        watchdog === undefined
          ? null
          : { device: "/dev/watchdog", timeoutMs: watchdog.timeoutUs / 1000, softdog: false },
    };
  }
}
