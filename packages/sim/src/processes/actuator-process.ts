import {
  largerPartition,
  type ConfigMessage,
  type GrantMessage,
  type NodeId,
  type PeersMessage,
  type QuorumMessage,
  type PlacementName,
} from "@quorate/contracts";
import {
  createFailoverState,
  type FailoverConfig,
  type FailoverInput,
  FailoverLoop,
  type FailoverState,
  failoverConfigOf,
  isTakenDown,
} from "@quorate/core-failover";
import { awaitsDisks, type Departure, lacksRingZero, shouldWithdraw } from "@quorate/core-vm";
import { LeaseGate } from "@quorate/host";
import { ExtensionChecker } from "../checkers/extension-checker.ts";
import { CLUSTER_IP, configOf } from "../world/config.ts";
import type { Host } from "../host/host.ts";
import { SimulatedFilter } from "../host/kernel.ts";
import type { RecordsService } from "../records/service.ts";
import { type HowToLeave, VmActor } from "../vm/actor.ts";
import type { HypervisorWorld } from "../vm/hypervisor.ts";
import { otherNameOf } from "../vm/storage.ts";
import { Watchdog } from "../vm/watchdog.ts";
import { executeStep, type StepWorld } from "./actuator-steps.ts";
import { ExtensionThread } from "./extension-thread.ts";
import { LoopProcess } from "./loop-process.ts";

const CAPACITY = { memoryMib: 8192, vcpus: 16 };

type ActuatorWorld = StepWorld & HypervisorWorld;

/** Runs the loop of services/failover-actuator on a simulated bus and kernel. */
export class ActuatorProcess extends LoopProcess {
  readonly world: ActuatorWorld;
  /** The actuator of another host. */
  readonly peer: (node: NodeId) => ActuatorProcess | undefined;
  readonly findRecords: (node: NodeId) => RecordsService | null;
  /** The real gate, on the simulated kernel. Each incarnation creates its own. */
  gate: LeaseGate | null = null;
  private loop: FailoverLoop | null = null;
  /** Null in a run without VMs. */
  actor: VmActor | null = null;
  /** The device outlives this process. */
  readonly watchdog: Watchdog;
  private readonly extensionChecker: ExtensionChecker;
  private readonly thread: ExtensionThread;
  private configText = "";
  /** The lost networks that were last reported to the VM core. */
  private networksGone = "";

  constructor(
    host: Host,
    world: ActuatorWorld,
    peer: (node: NodeId) => ActuatorProcess | undefined,
    findRecords: (node: NodeId) => RecordsService | null,
  ) {
    super("actuator", host);
    this.world = world;
    this.peer = peer;
    this.findRecords = findRecords;
    this.extensionChecker = new ExtensionChecker(host, world, {
      address: () => this.state,
      vms: () => this.actor?.loop.host ?? null,
    });
    this.watchdog = new Watchdog(host, world.watchdog);
    this.thread = new ExtensionThread(host, this.extensionChecker);
  }

  /** Blocks the main thread alone. */
  stall(forUs: number, isHarmless = false): void {
    if (isHarmless) this.extensionChecker.expectNoBreak(forUs + this.host.world.tokenUs);
    super.pause(forUs);
  }

  override pause(forUs: number): void {
    super.pause(forUs);
    this.thread.pause(forUs);
  }

  override clearFaults(): void {
    super.clearFaults();
    this.thread.clearFaults();
  }

  get state(): Readonly<FailoverState> | null {
    return this.loop?.state ?? null;
  }

  protected onStart(): void {
    const { host, incarnation } = this;
    this.configText = host.disk.revision.text;
    this.networksGone = "";
    host.nodeGates.forgetGrants();
    this.thread.start();
    const { address, vms } = this.thread;
    this.gate = new LeaseGate(
      { nowUs: () => host.localUs() },
      new SimulatedFilter(host.kernel, {
        sendCommand: (name, act, onResult) =>
          this.sendCommand(incarnation, name, act, (answer) => {
            onResult(answer);
            // The gate continues in a microtask, which must run at this same simulated instant.
            host.world.drainMicrotasks();
          }),
      }),
      {
        firstPermit: host.random("actuator").between(1, 2 ** 30),
        extendedUntilUs: () => address.extendedUntilUs,
      },
    );
    const state = createFailoverState(this.read(this.configText), host.localUs(), host.runDirectory.closed);
    this.loop = new FailoverLoop(state, {
      ...this.loopWorld(),
      extensions: address,
      recorder: host.world.recorderOf("failover-actuator", host.id),
      begin: (step, answer) => executeStep(this, step, this.asInput(answer)),
      publish: (plain) => {
        const report = this.actor?.loop.withVms(plain) ?? plain;
        this.act("report", () => {
          this.world.checker.noteReport(host, report);
          host.bus.publish(this.name, "report", report);
        });
      },
      notify: (reasons, events) => this.logReasons([...reasons, ...events.map((event) => event.reason)]),
    });
    host.bus.join(this.name);
    this.loop.input({ kind: "changed", what: "everything" });
    if (host.vmKernel === null) return;
    this.actor = new VmActor(this, host.vmKernel, { ...this.loopWorld(), extensions: vms }, this.world);
    this.actor.loop.onCapacity(CAPACITY);
    this.world.liveChanges?.watch(host, this.actor.loop, (act) => this.asInput(act));
    if (host.storageGone !== null) this.storageChanged();
  }

  protected override onEnd(): void {
    this.thread.kill();
    this.watchdog.close();
    this.loop = null;
    this.gate = null;
    this.actor?.toolStarts.close();
    this.actor = null;
    this.host.watching = false;
    this.host.bus.leave(this.name);
  }

  grant(grant: GrantMessage): void {
    this.thread.grant(grant);
    this.deliver(() => {
      const { loop } = this;
      if (loop === null) return;
      const { host } = this;
      if (host.nodeGates.onGrant(grant, loop.state.config.tokenUs)) this.world.checker.noteNodeGate(host);
      this.actor?.loop.onGrant(grant);
      loop.input({ kind: "grant", grant });
    });
  }

  configure({ text }: ConfigMessage): void {
    this.deliver(() => {
      if (text === this.configText) return;
      this.configText = text;
      this.loop?.input({ kind: "config", config: this.read(text) });
      this.actor?.configure();
    });
  }

  /**
   * Delivers the evaluator's quorum message to the VM loop. It behaves like a bus message, but its delay comes from a
   * separate random stream, so that runs without VMs are not affected.
   */
  onQuorum(message: QuorumMessage): void {
    const { host } = this;
    if (host.vmKernel === null || !host.bus.isConnected("evaluator")) return;
    host.world.after(host.random("machines").between(100, 900), () => {
      if (!host.bus.isConnected(this.name)) return;
      this.deliverToVms(({ loop, records }) => {
        loop.onQuorum(message);
        records?.onQuorum(message);
      });
    });
  }

  /**
   * Delivers membership's view of which hosts reach each other, outside the bus like `onQuorum`. Every VM has a NIC on
   * the device of the cluster address.
   */
  onPeers(message: PeersMessage, withdraw: () => void): void {
    const { host } = this;
    if (host.vmKernel === null || !host.bus.isConnected("membership")) return;
    const config = configOf(host.disk.revision.text);
    const gone = (message.networks ?? []).flatMap((network) =>
      largerPartition(network, host.id) === null ? [] : network.device,
    );
    const withoutRingZero = lacksRingZero(message, config);
    if (withoutRingZero)
      this.deliverToVms(({ loop }) => {
        if (shouldWithdraw(loop.host, message, loop.cluster.reports)) withdraw();
      });
    const losses = withoutRingZero ? `${gone.join()} ring 0` : gone.join();
    if (losses === this.networksGone) return;
    this.networksGone = losses;
    const cutOff = Object.fromEntries(this.vmNames.map((vm) => [vm, gone]));
    this.deliverToVms((actor) => actor.loop.toHost({ kind: "network", gone, cutOff, withoutRingZero }));
  }

  /** Delivers an input to the VM loop, if there is one. */
  deliverToVms(act: (actor: VmActor) => void): void {
    this.deliver(() => {
      if (this.actor !== null) act(this.actor);
    });
  }

  /** Delivers the hypervisor's event that an instance has changed. */
  vmsChanged(): void {
    this.deliverToVms((actor) => actor.loop.toHost({ kind: "changed" }));
  }

  awaitsDisks(vm: string, placement: PlacementName): boolean {
    return this.actor !== null && awaitsDisks(this.actor.loop.host, vm, placement);
  }

  storageChanged(): void {
    const { storageGone, world } = this.host;
    const gone = storageGone === null ? [] : world.storage.names;
    const vms = storageGone === "silent" ? this.vmNames : [];
    this.deliverToVms((actor) => {
      actor.loop.toHost({ kind: "storage", gone });
      actor.loop.toHost({ kind: "unserved", vms });
    });
  }

  /** Tells the VM loop that the host is stopping. Returns null if the loop cannot answer at once. */
  leave(leftUs: number, how: HowToLeave): Departure | null {
    let departure: Departure | null = null;
    this.deliverToVms((actor) => {
      departure = actor.leave(leftUs, how);
    });
    return departure;
  }

  cleanChanged(): void {
    this.loop?.repeatReport();
  }

  /** The names of all VMs that may exist. */
  private get vmNames(): readonly string[] {
    const { vmNames } = this.host.world;
    return [...vmNames, ...vmNames.map(otherNameOf)];
  }

  private read(text: string): FailoverConfig {
    const config = configOf(text);
    return failoverConfigOf(config, this.host.id, this.host.isDisarmed(config.disarmedUntil ?? null));
  }

  /** Delivers an event from the kernel or the network. */
  notify(input: FailoverInput): void {
    this.deliver(() => this.loop?.input(input));
  }

  /** Delivers the kernel's notification of an address change after a short delay. */
  addressChanged(change: "added" | "removed"): void {
    const { host } = this;
    const { boot } = host;
    host.world.after(host.random("kernel").between(200, 2000), () => {
      if (host.boot === boot)
        this.notify({ kind: "changed", what: "address", address: CLUSTER_IP.address, change });
    });
  }

  /** Republishes the report after the bus has reconnected. */
  repeatReport(): void {
    this.deliver(() => this.loop?.repeatReport());
  }

  /** Requests a clean shutdown. */
  takeDown(): void {
    this.deliver(() => this.loop?.input({ kind: "stop" }));
  }

  get isTakenDown(): boolean {
    return this.state !== null && isTakenDown(this.state, this.host.localUs());
  }
}
