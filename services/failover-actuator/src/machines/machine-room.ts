import type { ClusterConfig } from "@quorate/contracts";
import type { VmsLoop } from "@quorate/core-failover";
import type { BusSubscription } from "@quorate/runtime";
import { hearVms } from "./hear-machines.ts";
import { learnCapacity } from "./learn-capacity.ts";
import { assembleParts, type VmParts, type VmRoomOptions } from "./machine-parts.ts";
import { RecordStore } from "./record-store.ts";
import { serveVms } from "./serve-machines.ts";
import { settingsOf } from "./settings.ts";

const KEPT_LIMIT_MS = 1000;

/** The life of what cares for machines on this node (`assembleParts`). There while `machines` is configured. */
export class VmRoom {
  readonly parts: VmParts;
  readonly #stopping = new AbortController();
  #config: ClusterConfig;
  #subscriptions: BusSubscription[] = [];
  #kept: Promise<void> = Promise.resolve();

  private constructor(config: ClusterConfig, assemble: (newest: () => ClusterConfig) => VmParts) {
    this.#config = config;
    this.parts = assemble(() => this.#config);
  }

  /**
   * Takes up what the disk says, shuts what it does not know, and begins. `tell` says what was heard of leases meanwhile, as
   * soon as it can be acted upon.
   */
  static async open(
    options: VmRoomOptions,
    config: ClusterConfig,
    tell: (machines: VmsLoop) => void,
  ): Promise<VmRoom> {
    const { context, logger } = options;
    const settings = settingsOf(config, context.nodeId, Date.now());
    if (settings === null) throw new Error("a machine room without the section machines");
    const store = new RecordStore(context.stateDir);
    const { written, ...life } = store.beginLife(logger);
    const start = { settings, gate: options.drivers.gate(), store, ...life };
    const room = new VmRoom(config, (newest) => assembleParts(options, newest, start));
    // The gates are loaded while the disk writes: a predecessor's leases are running out.
    const held = room.parts.upkeep.holdKnown();
    try {
      await written;
    } catch (error) {
      await held;
      await room.close();
      throw error;
    }
    await room.#begin(options, tell, held);
    return room;
  }

  async #begin(
    { bus, context }: VmRoomOptions,
    tell: (machines: VmsLoop) => void,
    held: Promise<void>,
  ): Promise<void> {
    const { machines, inForce } = this.parts;
    this.parts.records.hold();
    machines.start();
    await held;
    inForce.follow(this.#config);
    // The gates are looked at while the rest begins.
    tell(machines);
    const here = { node: context.nodeId, clusterName: this.#config.clusterName };
    this.#subscriptions = [...hearVms(bus, here, this.parts), ...serveVms(bus, this.parts)];
    this.#kept = this.#untilKept();
    void this.#kept.then(() => this.#attend());
  }

  /**
   * Until the gates that a predecessor left open are renewed, as the first look at the copies shows: no process that begins
   * meanwhile may hold that up.
   */
  async #untilKept(): Promise<void> {
    const endMs = performance.now() + KEPT_LIMIT_MS;
    while (this.machines.host.instancesSeenAtUs === null && performance.now() < endMs)
      await new Promise((resolve) => setTimeout(resolve, 10));
  }

  /** What can wait a moment. */
  #attend(): void {
    if (this.#stopping.signal.aborted) return;
    const { machines, storages, running, devices, hypervisor, complain } = this.parts;
    storages.start();
    this.parts.offers.start();
    this.parts.firmware.start();
    running.start();
    this.parts.portals.start();
    devices.start();
    void learnCapacity(
      hypervisor,
      (capacity) => machines.onCapacity(capacity),
      (error) => complain(error, "what this host has for VMs is not known yet"),
      this.#stopping.signal,
    );
  }

  /** Resolves when leases of a predecessor wait for nothing here any more. */
  get kept(): Promise<void> {
    return this.#kept;
  }

  get machines(): VmsLoop {
    return this.parts.machines;
  }

  /** What the cores for machines were given and decided, as far back as it is kept. */
  get recorders(): { dump(): Promise<Uint8Array> }[] {
    return [...Object.values(this.parts.world.recorders), this.parts.storages.recorder];
  }

  /** Runs on another document from now on; it has the section `machines` too. */
  configure(config: ClusterConfig): void {
    this.#config = config;
    this.parts.inForce.follow(config);
  }

  async #stopVms(): Promise<void> {
    this.machines.stop();
    await this.parts.world.end();
  }

  /** What runs, runs on; its gates run out, or a successor renews them. */
  async close(): Promise<void> {
    const { inForce, devices, served, tunnels, storages, running, watchdog, hypervisor, gate } = this.parts;
    this.#stopping.abort();
    inForce.close();
    this.parts.offers.close();
    this.parts.firmware.close();
    for (const each of this.#subscriptions.splice(0)) each.unsubscribe();
    devices.close();
    served.close();
    this.parts.portals.close();
    this.parts.records.close();
    this.parts.desired.close();
    await this.#stopVms();
    tunnels.close();
    await Promise.all([storages.close(), running.close()]);
    watchdog.close();
    await Promise.allSettled([hypervisor.close(), gate.close()]);
  }

  /** The section was deleted: machines are nobody's business here any more, and nothing of ours is in their way. */
  async giveUp(): Promise<void> {
    // Nothing arms it, or loads a gate, any more.
    await this.#stopVms();
    await this.parts.watchdog.disarm();
    await this.parts.gate.unload();
    await this.close();
  }
}
