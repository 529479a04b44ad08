import {
  type ClusterConfig,
  type GrantMessage,
  QuorateError,
  type QuorumMessage,
  type ReportMessage,
} from "@quorate/contracts";
import { serialQueue } from "@quorate/contracts/jobs";
import type { Departure } from "@quorate/core-vm";
import type { BridgeFilter } from "@quorate/host";
import type { BusSubscription, RequestBody } from "@quorate/runtime";
import { BridgeFilterWatch } from "./watchers/bridge-filter-watch.ts";
import type { VmSubsystemOptions } from "./wiring/basics.ts";
import { VmSubsystem } from "./subsystem.ts";

/** The delay before opening or removing the subsystem is retried, for example after a full disk. */
const RETRY_MS = 2000;

/**
 * How many tokens the managed service waits for a node that is silent but not fenced. Only that node's VMs wait longer.
 */
const RELOCATE_TOKENS = 2;

/** Opens, reconfigures and removes the VM subsystem as the section `machines` appears, changes and disappears. */
export class VmSubsystemController {
  readonly #options: VmSubsystemOptions;
  readonly #filterWatch: BridgeFilterWatch;
  #config: ClusterConfig;
  #subsystem: VmSubsystem | null = null;
  /** A subsystem that was disabled, and whose gates and watchdog have not been removed yet. */
  #disabling: VmSubsystem | null = null;
  /**
   * The newest grant and quorum state. A subsystem that opens after a restart has no time to wait for the next ones.
   */
  #grant: GrantMessage | null = null;
  #quorum: QuorumMessage | null = null;
  #subscriptions: BusSubscription[] = [];
  #retry: NodeJS.Timeout | undefined;
  #closed = false;
  /** Serialises the configuration changes. */
  readonly #enqueue = serialQueue();

  constructor(options: VmSubsystemOptions, config: ClusterConfig, filter: BridgeFilter) {
    this.#options = options;
    this.#config = config;
    const { logger } = options;
    this.#filterWatch = new BridgeFilterWatch({
      filter,
      devices: () => this.#vmDevices(),
      changed: (problems) => {
        for (const reason of problems) {
          logger.warn({ code: reason.code, ...reason.facts }, reason.message);
          options.context.decisions?.record({ reason });
        }
        options.reportChanged();
      },
      failed: ({ code, message }) =>
        logger.warn({ code }, `The packet filter could not be checked: ${message}`),
    });
  }

  /** The bridges of all hosts' VMs, since a failover may bring any of them here. */
  #vmDevices(): string[] {
    if (this.#subsystem === null) return [];
    const used = Object.values(this.#subsystem.vmLoop.cluster.reports).flatMap(({ bridges = [] }) => bridges);
    return [...new Set(used)].sort();
  }

  get subsystem(): VmSubsystem | null {
    return this.#subsystem;
  }

  /** How long VMs without their own `relocate_after` run on without a lease. */
  get leaseGraceMs(): number {
    return Math.floor((this.#subsystem?.vmLoop.cluster.desired?.grace?.granted.defaultUs ?? 0) / 1000);
  }

  /** Resolves when the subsystem matches the newest configuration, or when that failed and a retry is scheduled. */
  configure(config: ClusterConfig): Promise<void> {
    this.#config = config;
    return this.#enqueue(() => this.#reconcile());
  }

  /** Asks this host to move its VMs away before it stops. Without VM management, it may stop at once. */
  leave({ leftMs, ...how }: RequestBody<"failover-actuator", "machine-leave">): Departure {
    if (this.#subsystem !== null) return this.#subsystem.vmLoop.leave(leftMs * 1000, this.#config, how);
    if (this.#config.machines === undefined) return { left: [], waits: null, mayGo: true };
    const message = "The state of the VMs here is not known yet.";
    throw new QuorateError("REQUEST_TIMEOUT", message, "Ask again in a moment.");
  }

  /**
   * Adds the VMs' state to the actuator's report. A host that has not inspected its VMs yet is not reported as clean,
   * and as master it cannot rule out that another host is a stray.
   */
  withVms(report: ReportMessage): ReportMessage {
    if (this.#subsystem !== null) {
      const problems = [...report.problems, ...this.#filterWatch.problems];
      return this.#subsystem.vmLoop.withVms({ ...report, problems });
    }
    if (this.#config.machines === undefined) return report;
    const strays = this.#config.nodes.map(({ id }) => id).filter((id) => id !== this.#options.context.nodeId);
    return { ...report, cleanUnderTerm: null, strays };
  }

  /**
   * Resolves when this master has ordered the VMs of failed nodes to start elsewhere, or at once without VM management.
   * The managed service waits for it, so it resolves after two tokens at most. The relocation itself continues.
   */
  relocated(term: number): Promise<void> {
    const vmLoop = this.#subsystem?.vmLoop;
    if (vmLoop === undefined) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, RELOCATE_TOKENS * this.#config.tokenMs);
      vmLoop.whenRelocated(term, () => {
        clearTimeout(timer);
        resolve();
      });
    });
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#filterWatch.close();
    clearTimeout(this.#retry);
    this.#unsubscribe();
    await this.#enqueue(() => this.#subsystem?.close());
  }

  async #reconcile(): Promise<void> {
    clearTimeout(this.#retry);
    const wanted = this.#config.machines !== undefined && !this.#closed;
    const subsystem = this.#subsystem;
    try {
      if (!wanted && subsystem !== null && !this.#closed) {
        this.#disabling = subsystem;
        this.#subsystem = null;
        this.#unsubscribe();
      }
      await this.#disabling?.disable();
      this.#disabling = null;
      if (wanted && this.#subsystem !== null) this.#subsystem.configure(this.#config);
      else if (wanted) await this.#open();
      else if (!this.#closed) await this.#liftStartGuard();
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      this.#options.logger.error({ code: error.code, hint: error.hint }, error.message);
      this.#retry = setTimeout(() => void this.configure(this.#config), RETRY_MS);
    }
    this.#options.reportChanged();
  }

  /** The section may also have been removed while this host was down. */
  async #liftStartGuard(): Promise<void> {
    const { drivers, logger } = this.#options;
    await drivers
      .startGuard()
      .remove()
      .catch((error: unknown) => logger.warn(`The start guard could not be lifted: ${String(error)}`));
  }

  async #open(): Promise<void> {
    this.#subscribe();
    this.#subsystem = await VmSubsystem.open(this.#options, this.#config, (vmLoop) => {
      if (this.#grant !== null) vmLoop.onGrant(this.#grant);
      if (this.#quorum !== null) vmLoop.onQuorum(this.#quorum);
    });
  }

  #subscribe(): void {
    if (this.#subscriptions.length > 0) return;
    const { bus } = this.#options;
    this.#subscriptions = [
      bus.subscribeLocal("grant", (grant) => {
        this.#grant = grant;
        this.#subsystem?.vmLoop.onGrant(grant);
      }),
      bus.subscribeLocal("quorum", (quorum) => {
        this.#quorum = quorum;
        this.#subsystem?.vmLoop.onQuorum(quorum);
      }),
    ];
  }

  #unsubscribe(): void {
    for (const each of this.#subscriptions.splice(0)) each.unsubscribe();
    this.#grant = null;
    this.#quorum = null;
  }
}
