import type { EvaluatorState, NodeId, ReceivedReason } from "@quorate/contracts";
import type { StoredRevision } from "@quorate/core-config";
import { initialState, withBootState } from "@quorate/core-quorum";
import { HostClock } from "./clock.ts";
import { Disk, NO_RECORDS, RunDirectory } from "./disk.ts";
import { configOf, firstRevision } from "../world/config.ts";
import { Kernel } from "./kernel.ts";
import { LocalBus, type Subscribers } from "./local-bus.ts";
import { NodeGates } from "./node-gates.ts";
import type { ClusterSetup, RecorderOf } from "../options.ts";
import type { Process, ProcessDeps } from "./process.ts";
import { Random } from "../random.ts";
import type { Routes } from "../world/routes.ts";
import { type HealthProblemCode, PROCESS_NAMES, type ProcessName, type StateFile } from "../schedule.ts";
import { BEFORE_START_US, type Timeline } from "../world/timeline.ts";
import { VmKernel } from "../vm/kernel.ts";
import type { SharedStorage } from "../vm/storage.ts";

const KERNEL_COMMAND_MIN_US = 300;
const KERNEL_COMMAND_MAX_US = 2500;
const BUS_MIN_US = 100;
const BUS_MAX_US = 900;
const BUS_RECONNECT_MIN_US = 5_000;
const BUS_RECONNECT_MAX_US = 120_000;
/** The delay between a host's power-on and the start of Quorate's processes. */
const BOOT_MIN_US = 100_000;
const BOOT_MAX_US = 700_000;
const WALL_CLOCK_MS = 1_700_000_000_000;
const STORAGE_MIN_US = 200;
const STORAGE_MAX_US = 3000;
/**
 * The longest that a slow network or storage array delays a write. It is less than `storage_settle`, for which a VM
 * start waits.
 */
export const HELD_BACK_US = 450_000;

/** The parts of the world that a host and its processes use. */
export type HostWorld = Timeline & {
  readonly cluster: ClusterSetup;
  /** The names of all VMs. Most runs have none. */
  readonly vmNames: readonly string[];
  readonly relocateAfterUs: number;
  readonly bootGraceUs: number;
  readonly shutdownGraceUs: number | null;
  readonly routes: Routes;
  readonly storage: SharedStorage;
  readonly checker: { noteAnswering(host: Host): void; notePoweredOff(host: Host): void };
  readonly vmChecker: { noteOpened(host: Host, vm: string): void } | null;
  readonly recorderOf: RecorderOf;
  sent(message: object): void;
};

/**
 * One simulated host: a clock, a disk, a kernel, a local bus and processes. node.ts supplies the concrete processes.
 */
export abstract class Host {
  readonly id: NodeId;
  readonly world: HostWorld;
  readonly disk: Disk;
  /** The configuration that the node was set up with. A node that loses its config store falls back to it. */
  readonly firstText: string;
  readonly bus: LocalBus;
  clock: HostClock;
  kernel: Kernel;
  runDirectory = new RunDirectory();
  nodeGates: NodeGates;
  /** Null in a run without VMs. */
  vmKernel: VmKernel | null;
  /** When this boot began, on the host's own clock. */
  bootedLocalUs = 0;
  /**
   * How shared storage is unreachable from this host: `silent` stops all traffic, `refuses` rejects only new
   * connections.
   */
  storageGone: "silent" | "refuses" | null = null;
  /** The host's reservation commands reach the SAN no earlier than this. */
  arraySlowUntilUs = 0;
  /** The host's starts of VMs, and its NFS mounts for live migrations, end no earlier than this. */
  startSlowUntilUs = 0;
  /** The host's guests finish shutting down no earlier than this. */
  shutdownSlowUntilUs = 0;
  /** Until then its guests ignore a request to shut down. */
  shutdownIgnoredUntilUs = 0;
  /** Until then its outgoing live migrations fail. */
  migrationsFailUntilUs = 0;
  up = false;
  boot = 0;
  /** Whether the announcer is listening for other hosts' claims to the cluster address. */
  watching = false;
  serviceBroken = false;
  /** Extra time that the managed service needs after its start before it answers. */
  serviceSlowUs = 0;
  healthProblem: { ailment: HealthProblemCode; fromUs: number; untilUs: number } | null = null;
  /** The total time that this boot was suspended, which CLOCK_MONOTONIC does not count. */
  suspendedForUs = 0;
  suspendedUntilUs = BEFORE_START_US;
  /**
   * The end of the latest stall of membership or the evaluator, the two processes that detect failed peers. It may be
   * in the future.
   */
  stalledUntilUs = BEFORE_START_US;
  wallStepMs = 0;
  wallStoppedAtUs: number | null = null;
  kernelSlowUpToUs = 0;
  busSlowUpToUs = 0;
  private readonly streams = new Map<string, Random>();

  constructor(world: HostWorld, id: NodeId, revision: StoredRevision) {
    this.id = id;
    this.world = world;
    this.firstText = revision.text;
    const config = configOf(revision.text);
    this.disk = new Disk(this.random("disk"), initialState(config, revision.ref, id), revision);
    this.clock = this.newClock(0, 10 ** 12);
    this.kernel = this.newKernel();
    this.nodeGates = new NodeGates(this);
    this.vmKernel = this.newVmKernel();
    const busRandom = this.random("bus");
    this.bus = new LocalBus(world, {
      delayUs: () => this.busDelayUs(busRandom),
      reconnectUs: () => busRandom.between(BUS_RECONNECT_MIN_US, BUS_RECONNECT_MAX_US),
      subscribers: () => this.subscribers,
      sent: (message) => world.sent(message),
      changed: () => world.routes.refresh(),
      reconnected: (process) => this.reconnected(process),
    });
  }

  /** Identifies this boot. On the witness's computer it identifies the current incarnation of the witness. */
  abstract get bootId(): string;
  abstract get processes(): readonly Process[];
  /** Returns the process of that name. On the witness's computer every name refers to the witness. */
  abstract process(name: ProcessName): Process;
  protected abstract readonly subscribers: Subscribers;
  /** Called when a process has connected or reconnected to the local bus. */
  protected abstract reconnected(process: ProcessName): void;

  nowUs(): number {
    return this.world.nowUs;
  }

  /** The shortest and the longest token that this host uses. They differ while a change of the token is in progress. */
  tokensUs(): { shortest: number; longest: number } {
    const state = this.disk.evaluator;
    const all = state === null ? [] : [state.voters, ...state.jointWith].map(({ tokenMs }) => tokenMs * 1000);
    const { tokenUs } = this.world;
    return { shortest: Math.min(tokenUs, ...all), longest: Math.max(tokenUs, ...all) };
  }

  /** The host's CLOCK_MONOTONIC. */
  localUs(): number {
    return this.clock.localUs(Math.max(this.world.nowUs, 0));
  }

  wallClockMs(): number {
    return WALL_CLOCK_MS + Math.floor((this.wallStoppedAtUs ?? this.world.nowUs) / 1000) + this.wallStepMs;
  }

  /** The duration of a disk write that begins now. */
  writeCostUs(): number {
    const hangsUs =
      this.healthProblem?.ailment === "DISK_SLOW" ? this.healthProblem.untilUs - this.world.nowUs : 0;
    return this.disk.writeCostUs() + Math.max(0, hangsUs);
  }

  /** Whether automation is disarmed, according to this host's wall clock. */
  isDisarmed(until: string | null): boolean {
    return until !== null && Date.parse(until) > this.wallClockMs();
  }

  /** The state that a restarted evaluator would load, or null if the state is lost. */
  get storedState(): EvaluatorState | null {
    const { evaluator } = this.disk;
    return evaluator === null ? null : withBootState(evaluator, this.runDirectory.evaluator, this.bootId);
  }

  /** Whether the kernel answers for the cluster address at this instant. */
  get answers(): boolean {
    return this.up && this.world.nowUs >= this.suspendedUntilUs && this.kernel.answers;
  }

  /** Whether the VM runs on this host with its network gate open. */
  serves(vm: string): boolean {
    return (
      this.up && this.vmKernel?.instances.get(vm)?.state === "running" && this.vmKernel.isOpen(vm, "network")
    );
  }

  /** Whether the VM's guest has booted here, and would pass a health probe. */
  isGuestReady(vm: string): boolean {
    const { state, execution } = this.vmKernel?.instances.get(vm) ?? {};
    const runs = (state === "running" || state === "migrating") && this.storageGone !== "silent";
    const isReachable = this.up && runs && this.vmKernel?.isOpen(vm, "network") === true;
    return isReachable && this.nowUs() >= (execution?.readyAtUs ?? Infinity);
  }

  /**
   * Returns the random stream of one component. Streams are separate, so that extra draws in one do not change the
   * others.
   */
  random(part: string): Random {
    let random = this.streams.get(part);
    if (random === undefined) {
      random = Random.forked(this.world.noiseSeed, `host ${this.id} ${part}`);
      this.streams.set(part, random);
    }
    return random;
  }

  processDeps(name: ProcessName): ProcessDeps {
    const random = this.random(`${name} fate`);
    return {
      chance: (probability) => random.chance(probability),
      log: (text) => this.world.log(() => `node ${this.id} ${text()}`),
      countFault: (kind) => this.world.countFault(kind),
      startAfter: (process, downUs) => this.startLater(process, downUs),
      stalled: (untilUs) => {
        if (name === "membership" || name === "evaluator")
          this.stalledUntilUs = Math.max(this.stalledUntilUs, untilUs);
      },
    };
  }

  /** Boots the host with a new boot id, a new monotonic clock and an empty kernel. */
  powerOn(): void {
    if (this.up) return;
    this.up = true;
    this.boot += 1;
    const { world } = this;
    if (this.boot > 1) this.clock = this.newClock(10 ** 6, 10 ** 8);
    this.kernel = this.newKernel();
    this.runDirectory = new RunDirectory();
    this.nodeGates = new NodeGates(this);
    this.vmKernel = this.newVmKernel();
    this.bootedLocalUs = this.localUs();
    this.suspendedForUs = 0;
    this.suspendedUntilUs = BEFORE_START_US;
    this.bus.lose(this.random("boot").between(BOOT_MIN_US, BOOT_MAX_US) / 2);
    for (const name of PROCESS_NAMES)
      this.startLater(name, this.random("boot").between(BOOT_MIN_US, BOOT_MAX_US));
    world.routes.refresh();
    world.log(() => `node ${this.id} boots (${this.bootId})`);
  }

  powerOff(): void {
    if (!this.up) return;
    this.up = false;
    for (const process of this.processes) process.kill();
    this.world.routes.refresh();
    this.world.checker.notePoweredOff(this);
  }

  /**
   * Starts a process after a delay, as the supervisor would. Nothing happens if the process is running by then or the
   * host has lost power.
   */
  startLater(name: ProcessName, afterUs: number): void {
    this.inThisBoot(afterUs, () => this.process(name).start());
  }

  /** Kills the processes with SIGKILL. The supervisor restarts them after `downUs`. */
  restart(names: readonly ProcessName[], downUs: number): void {
    for (const name of names) {
      this.process(name).kill();
      this.startLater(name, downUs);
    }
  }

  /** Deletes a file from the state directory. The config store (`register`) reverts to the first revision instead. */
  lose(what: StateFile): void {
    if (what === "register") this.disk.revision = firstRevision(this.firstText);
    else if (what === "records") this.disk.records = NO_RECORDS;
    else this.disk[what] = null;
  }

  /** Runs `act` after a delay, unless the host has lost power in the meantime. */
  inThisBoot(afterUs: number, act: () => void): void {
    const { boot } = this;
    this.world.after(afterUs, () => {
      if (this.up && this.boot === boot) act();
    });
  }

  /** The delay before the kernel executes a command. */
  commandUs(): number {
    const random = this.random("kernel");
    const slowUs = this.kernelSlowUpToUs > 0 ? random.between(0, this.kernelSlowUpToUs) : 0;
    return random.between(KERNEL_COMMAND_MIN_US, KERNEL_COMMAND_MAX_US) + this.capToFaultPhaseUs(slowUs);
  }

  logReason(process: ProcessName, reason: ReceivedReason): void {
    this.world.log(() => `node ${this.id} ${process} ${reason.code}: ${reason.message}`);
  }

  /** Sends a VM's queued writes if its storage gate is open. The network and the array may delay them. */
  flushSockets(kernel: VmKernel, vm: string): void {
    const { world } = this;
    // While storage is unreachable the writes stay in the sockets. They leave when it returns, unless the sockets were
    // reset.
    if (this.storageGone === "silent") return;
    const random = this.random("storage way");
    const mount = kernel.mounts.get(vm);
    if (mount !== undefined && kernel.isOpen(vm, "storage")) world.storage.connect(mount, `node ${this.id}`);
    const isSan = world.storage.kindOf(vm) === "san";
    const writer = kernel.instances.get(vm);
    for (const execution of kernel.flush(vm)) {
      if (isSan && !world.storage.reservations.has(this.id)) return kernel.failWrite(vm);
      const slowUs = random.chance(0.1) ? random.between(0, HELD_BACK_US) : 0;
      const atUs = world.nowUs + random.between(STORAGE_MIN_US, STORAGE_MAX_US) + slowUs;
      world.at(atUs, () => {
        // A process exits only after its requests to a block device are done.
        if (!isSan || kernel.instances.get(vm) === writer) world.storage.arrive(execution, `node ${this.id}`);
      });
    }
  }

  /** Tells the actuator that the hypervisor's instances have changed. */
  protected abstract vmsChanged(): void;

  private newClock(minUs: number, maxUs: number): HostClock {
    const random = this.random("clock");
    return HostClock.drawn(random, this.world.nowUs, random.between(minUs, maxUs));
  }

  private newKernel(): Kernel {
    const random = this.random("ticks");
    return new Kernel({
      localUs: () => this.localUs(),
      tickUs: () => random.between(0, 10_000),
      changed: () => this.world.checker.noteAnswering(this),
    });
  }

  private newVmKernel(): VmKernel | null {
    if (this.world.vmNames.length === 0) return null;
    const random = this.random("machine ticks");
    const { boot } = this;
    const kernel: VmKernel = new VmKernel({
      localUs: () => this.localUs(),
      tickUs: () => random.between(0, 10_000),
      kindOf: (vm) => this.world.storage.kindOf(vm),
      changed: () => this.vmsChanged(),
      opened: (vm) => {
        this.world.vmChecker?.noteOpened(this, vm);
        // Writes that are queued in a socket leave with the next retransmission.
        this.world.after(random.between(0, 5_000), () => {
          if (this.boot === boot && this.up) this.flushSockets(kernel, vm);
        });
      },
    });
    return kernel;
  }

  private busDelayUs(random: Random): number {
    const usualUs = random.between(BUS_MIN_US, BUS_MAX_US);
    const late = random.next() < this.world.noise().busLate;
    const lateUs = late ? random.between(0, this.world.tokenUs / 2) : 0;
    const slowUs = this.busSlowUpToUs > 0 ? random.between(0, this.busSlowUpToUs) : 0;
    return usualUs + this.capToFaultPhaseUs(lateUs + slowUs);
  }

  /** Caps a delay caused by a fault, so that it ends with the fault phase. */
  private capToFaultPhaseUs(forUs: number): number {
    return Math.min(forUs, Math.max(0, this.world.faultsEndUs - this.nowUs()));
  }
}
