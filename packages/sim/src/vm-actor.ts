import type { NodeId } from "@quorate/contracts";
import {
  type Departure,
  VmsLoop,
  type VmsSettings,
  type VmsWorld,
  type PlacementName,
  type VmOutcome,
  type VmReport,
  type VmAssignment,
  type VmStep,
} from "@quorate/core-failover";
import { configOf } from "./documents.ts";
import type { Host } from "./host.ts";
import type { LoopProcess } from "./processes/loop-process.ts";
import { Hypervisor, type HypervisorWorld } from "./vm-hypervisor.ts";
import type { VmKernel } from "./vm-kernel.ts";
import { carryOutVm } from "./vm-steps.ts";

const STORAGE_SETTLE_MS = 500;
const BOOT_GRACE_MS = 3000;
const SHUTDOWN_GRACE_MS = 1000;
/**
 * How long a host tolerates lost storage. It is many times what simulated hosts need to learn which of them lack
 * storage.
 */
export const STORAGE_PATIENCE_US = 2_500_000;

/** The actuator process that hosts the VM loop. */
type Actuator = LoopProcess & {
  cleanChanged(): void;
  /** The actuator of another host. */
  peer(node: NodeId): { vmsMessage(take: (actor: VmActor) => void): void } | undefined;
};

/** Runs the real VM loop on simulated drivers, for one incarnation of the actuator. The `VmKernel` outlives it. */
export class VmActor {
  private readonly host: Host;
  private readonly actuator: Actuator;
  private readonly world: HypervisorWorld;
  private readonly hypervisor: Hypervisor;
  readonly loop: VmsLoop;
  /** The newest assignment that the host adopted, and the real time at which it did. The INV-7 check needs both. */
  private learnt: { adopted: PlacementName; atUs: number };

  constructor(
    actuator: Actuator,
    kernel: VmKernel,
    loopWorld: Pick<VmsWorld, "nowUs" | "suspendedUs">,
    world: HypervisorWorld,
  ) {
    const { host } = actuator;
    this.actuator = actuator;
    this.host = host;
    this.world = world;
    this.hypervisor = new Hypervisor(host, kernel, world);
    host.disk.vmIncarnation += 1;
    const start = {
      settings: this.settings(),
      inventory: host.disk.vmInventory,
      incarnation: host.disk.vmIncarnation,
      bootedAtUs: host.bootedLocalUs,
    };
    this.loop = new VmsLoop(start, this.vmsWorld(loopWorld));
    this.learnt = { adopted: this.loop.host.adopted, atUs: Number.NEGATIVE_INFINITY };
  }

  leave(leftUs: number, keepsVms: boolean): Departure {
    return this.loop.leave(leftUs, configOf(this.host.disk.document.text), keepsVms);
  }

  configure(): void {
    this.loop.configure(this.settings());
  }

  onReport(report: VmReport): void {
    this.host.disk.vmReplica.set(report.node, report.records);
    this.loop.toMaster({ kind: "report", report });
  }

  onAssignment(statement: VmAssignment): void {
    const before = this.loop.host.adopted;
    this.loop.toHost({ kind: "statement", statement });
    this.noteLearnt();
    if (this.loop.host.adopted !== before) this.world.vmChecker?.noteTaken(this.host, statement);
  }

  private vmsWorld(loopWorld: Pick<VmsWorld, "nowUs" | "suspendedUs">): VmsWorld {
    const { host, actuator } = this;
    const { life } = actuator;
    const wakes = { host: 0, master: 0 };
    return {
      ...loopWorld,
      recorders: {
        host: host.world.recorderOf("vm-host", host.id),
        master: host.world.recorderOf("vm-master", host.id),
      },
      wakeAfter: (core, delayUs, wake) => {
        const woken = actuator.answered(wake);
        const turn = (wakes[core] += 1);
        const waitUs = Math.max(1000, Math.ceil(delayUs / 1000) * 1000);
        host.world.after(host.clock.realDurationUs(waitUs), () => {
          if (wakes[core] === turn) woken();
        });
      },
      begin: (step, answer) => this.begin(step, answer),
      publishReport: (report) => actuator.begun(life, "vm-report", () => this.spread(report)),
      publishStatement: (statement) => {
        this.world.vmChecker?.noteAssignment(host, statement);
        actuator.begun(life, "vm-statement", () =>
          this.send(statement.to, (actor) => actor.onAssignment(statement)),
        );
      },
      loadReplica: (answer) => {
        const loaded = actuator.answered(answer);
        host.world.after(host.random("machines").between(2000, 30_000), () =>
          loaded(
            [...host.disk.vmReplica].flatMap(([node, list]) => list.map((record) => ({ node, record }))),
          ),
        );
      },
      // The VM loop is simulated without power devices.
      switchOff: () => {},
      tell: (reasons) => actuator.tellReasons(reasons),
      reportChanged: () => actuator.cleanChanged(),
    };
  }

  private begin(step: VmStep, answer: (outcome: VmOutcome) => void): void {
    const { host } = this;
    // A new assignment may start or resume a VM in the same step that adopts it.
    this.noteLearnt();
    this.world.vmChecker?.noteStep(host, step, this.learnt);
    const isFirstLook = this.loop.host.instancesSeenAtUs === null;
    carryOutVm(this.actuator, this.hypervisor, step, isFirstLook, this.actuator.answered(answer));
  }

  private noteLearnt(): void {
    const { adopted } = this.loop.host;
    if (this.learnt.adopted !== adopted) this.learnt = { adopted, atUs: this.host.nowUs() };
  }

  private spread(report: VmReport): void {
    for (const node of this.loop.relocator.config.nodes) this.send(node, (actor) => actor.onReport(report));
  }

  private send(to: NodeId, take: (actor: VmActor) => void): void {
    const { host } = this;
    const arrive = () => this.actuator.peer(to)?.vmsMessage(take);
    if (to === host.id) host.world.after(host.random("machines").between(100, 900), arrive);
    else host.world.routes.carry(host.id, to, arrive);
  }

  private settings(): VmsSettings {
    const { host } = this;
    const { nodes, tokenMs, machines } = configOf(host.disk.document.text);
    if (machines === undefined) throw new Error("the simulator's documents have machines");
    return {
      node: host.id,
      nodes: nodes.map(({ id }) => id),
      tokenUs: tokenMs * 1000,
      machines: {
        ...machines,
        storageSettleMs: STORAGE_SETTLE_MS,
        relocateAfterMs: this.world.relocateAfterUs / 1000,
        bootGraceMs: BOOT_GRACE_MS,
        shutdownGraceMs: SHUTDOWN_GRACE_MS,
        storagePatienceMs: STORAGE_PATIENCE_US / 1000,
      },
      blocked: [],
      devices: [],
      devicesKey: "",
      watchdog: null,
    };
  }
}
