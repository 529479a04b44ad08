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

/**
 * Starts and stops the components that manage VMs on this node. It exists while the section `machines` is configured.
 */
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
   * Loads the stored records, closes the gates of unknown VMs, and starts. `replayLeases` is called as soon as the loop
   * can act, to pass it the grant and quorum state that arrived meanwhile.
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
    // The gates are loaded during the disk write, because the predecessor's leases are running out.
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
    // The leases come first, so that the gates are inspected while the rest starts.
    tell(machines);
    const here = { node: context.nodeId, clusterName: this.#config.clusterName };
    this.#subscriptions = [...hearVms(bus, here, this.parts), ...serveVms(bus, this.parts)];
    this.#kept = this.#untilKept();
    void this.#kept.then(() => this.#attend());
  }

  /**
   * Waits until the gates that a predecessor left open are renewed, which the first inspection of the instances shows.
   * Spawning other processes before then could delay the renewal.
   */
  async #untilKept(): Promise<void> {
    const endMs = performance.now() + KEPT_LIMIT_MS;
    while (this.machines.host.instancesSeenAtUs === null && performance.now() < endMs)
      await new Promise((resolve) => setTimeout(resolve, 10));
  }

  /** Starts the background tasks, which are less urgent than the gates. */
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

  /** Resolves when the gates inherited from a predecessor are renewed, or after a timeout. */
  get kept(): Promise<void> {
    return this.#kept;
  }

  get machines(): VmsLoop {
    return this.parts.machines;
  }

  /** The recent inputs and decisions of the VM cores, for `quorate record`. */
  get recorders(): { dump(): Promise<Uint8Array> }[] {
    return [...Object.values(this.parts.world.recorders), this.parts.storages.recorder];
  }

  /** Switches to a new config revision, which must also have the section `machines`. */
  configure(config: ClusterConfig): void {
    this.#config = config;
    this.parts.inForce.follow(config);
  }

  async #stopVms(): Promise<void> {
    this.machines.stop();
    await this.parts.world.end();
  }

  /** Stops without touching the VMs. Their gates close when the lease ends, unless a successor renews them. */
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

  /**
   * Ends VM management after the section `machines` was deleted. The watchdog and the gates are removed, and the VMs
   * run on.
   */
  async giveUp(): Promise<void> {
    // The loop is stopped first, so that it cannot arm the watchdog or load a gate again.
    await this.#stopVms();
    await this.parts.watchdog.disarm();
    await this.parts.gate.unload();
    await this.close();
  }
}
