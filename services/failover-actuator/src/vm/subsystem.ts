import type { ClusterConfig } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import type { VmsLoop } from "@quorate/core-vm";
import type { BusSubscription } from "@quorate/runtime";
import { RecordStore } from "./inventory/record-store.ts";
import { learnCapacity } from "./offers/capacity.ts";
import { settingsOf } from "./settings.ts";
import type { VmSubsystemOptions } from "./wiring/basics.ts";
import { createComponents, type VmComponents } from "./wiring/components.ts";
import { closeHostParts, startHostParts } from "./wiring/host.ts";
import { startPlacementChecks, stopPlacementChecks } from "./wiring/placement-checks.ts";
import { stopRecordParts } from "./wiring/records.ts";
import { startReplication, stopReplication } from "./wiring/replication.ts";
import { serveVms } from "./wiring/requests.ts";
import { subscribeComponents } from "./wiring/subscriptions.ts";
import { closeWatchers, startWatchers, stopWatchers } from "./wiring/watchers.ts";

const RENEWAL_TIMEOUT_MS = 1000;

/**
 * Starts and stops the components that manage VMs on this node. It exists while the section `machines` is configured.
 */
export class VmSubsystem {
  readonly components: VmComponents;
  readonly #stopping = new AbortController();
  #config: ClusterConfig;
  #subscriptions: BusSubscription[] = [];
  #gatesRenewed: Promise<void> = Promise.resolve();

  private constructor(config: ClusterConfig, assemble: (newest: () => ClusterConfig) => VmComponents) {
    this.#config = config;
    this.components = assemble(() => this.#config);
  }

  /**
   * Loads the stored records, closes the gates of unknown VMs, and starts. `replayLeases` is called as soon as the loop
   * can act, to pass it the grant and quorum state that arrived meanwhile.
   */
  static async open(
    options: VmSubsystemOptions,
    config: ClusterConfig,
    replayLeases: (vmLoop: VmsLoop) => void,
  ): Promise<VmSubsystem> {
    const { context, logger } = options;
    const settings = settingsOf(config, context.nodeId, Date.now());
    if (settings === null) throw new Error("the VM subsystem without the section machines");
    const store = new RecordStore(context.stateDir);
    const { written, ...incarnationState } = store.beginIncarnation(logger);
    const start = { settings, gate: options.drivers.gate(), store, ...incarnationState };
    const subsystem = new VmSubsystem(config, (newest) => createComponents(options, newest, start));
    // The gates are loaded during the disk write, because the predecessor's leases are running out.
    const gatesLoaded = subsystem.components.recordReconciler.gateRecordedVms();
    try {
      await written;
    } catch (error) {
      await gatesLoaded;
      await subsystem.close();
      throw error;
    }
    await subsystem.#begin(options, replayLeases, gatesLoaded);
    return subsystem;
  }

  async #begin(
    { bus, context }: VmSubsystemOptions,
    replayLeases: (vmLoop: VmsLoop) => void,
    gatesLoaded: Promise<void>,
  ): Promise<void> {
    const { vmLoop, settingsWatch } = this.components;
    this.components.records.requireBeforePlacing();
    this.components.images.requireBeforePlacing();
    vmLoop.start();
    await gatesLoaded;
    settingsWatch.follow(this.#config);
    // The leases come first, so that the gates are inspected while the rest starts.
    replayLeases(vmLoop);
    const here = { node: context.nodeId, clusterName: this.#config.clusterName };
    this.#subscriptions = [
      ...subscribeComponents(bus, here, this.components),
      ...serveVms(bus, this.components),
    ];
    this.#gatesRenewed = this.#untilGatesRenewed();
    void this.#gatesRenewed.then(() => this.#startBackgroundTasks());
  }

  /**
   * Waits until the gates that a predecessor left open are renewed, which the first inspection of the instances shows.
   * Spawning other processes before then could delay the renewal.
   */
  async #untilGatesRenewed(): Promise<void> {
    await poll(() => this.vmLoop.host.instancesSeenAtUs !== null, {
      everyMs: 10,
      limitMs: RENEWAL_TIMEOUT_MS,
    });
  }

  /** Starts the background tasks, which are less urgent than the gates. */
  #startBackgroundTasks(): void {
    if (this.#stopping.signal.aborted) return;
    const { components } = this;
    components.monitorLink.start();
    startWatchers(components);
    startPlacementChecks(components);
    startHostParts(components);
    startReplication(components);
    void components.domains.start();
    components.missingDisks.start();
    const { vmLoop, hypervisor, logFailure } = components;
    void learnCapacity(
      hypervisor,
      (capacity) => vmLoop.onCapacity(capacity),
      (error) => logFailure(error, "this host's offer is not known yet"),
      this.#stopping.signal,
    );
  }

  /** Resolves when the gates inherited from a predecessor are renewed, or after a timeout. */
  get gatesRenewed(): Promise<void> {
    return this.#gatesRenewed;
  }

  get vmLoop(): VmsLoop {
    return this.components.vmLoop;
  }

  /** The recent inputs and decisions of the VM cores, for `quorate record`. */
  get recorders(): { dump(): Promise<Uint8Array> }[] {
    const { shell, storages, replicated, domains } = this.components;
    return [
      ...Object.values(shell.recorders),
      storages.recorder,
      replicated.copies.recorder,
      domains.recorder,
    ];
  }

  /** Switches to a new config revision, which must also have the section `machines`. */
  configure(config: ClusterConfig): void {
    this.#config = config;
    this.components.settingsWatch.follow(config);
  }

  async #stopVms(): Promise<void> {
    this.vmLoop.stop();
    // A start may be waiting for its copy, and would delay the stop.
    stopReplication(this.components);
    await this.components.shell.end();
  }

  /** Stops without touching the VMs. Their gates close when the lease ends, unless a successor renews them. */
  async close(): Promise<void> {
    const { components } = this;
    this.#stopping.abort();
    for (const each of this.#subscriptions.splice(0)) each.unsubscribe();
    components.settingsWatch.close();
    components.devices.close();
    stopPlacementChecks(components);
    stopWatchers(components);
    stopRecordParts(components);
    components.domains.close();
    await components.toolStarts.close();
    await components.toolSnapshots.close();
    components.missingDisks.close();
    await this.#stopVms();
    // The steps in flight have ended, so what they use can be closed.
    await components.replicated.copies.prepareShutdown(() => components.hypervisor.isHostStopping());
    components.tunnels.close();
    await Promise.all([components.guard.close(), closeWatchers(components), components.monitorLink.close()]);
    await closeHostParts(components);
  }

  /**
   * Ends VM management after the section `machines` was deleted. The watchdog and the gates are removed, and the VMs
   * run on.
   */
  async disable(): Promise<void> {
    // These are stopped first, so that they cannot arm the watchdog or load a gate again.
    this.components.portals.close();
    await this.#stopVms();
    await this.components.watchdog.disarm();
    await this.components.monitorLink.end();
    await this.components.gate.unload();
    await this.close();
  }
}
