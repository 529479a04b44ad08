import { join } from "node:path";
import {
  type ClusterConfig,
  vmSubject,
  type NodeId,
  QuorateError,
  ReportWantedSchema,
  type VmReport,
  VmReportSchema,
} from "@quorate/contracts";
import type { Bus, BusSubscription, Logger } from "@quorate/runtime";
import { InventoryStore } from "./inventory-store.ts";

const REQUEST_TIMEOUT_MS = 2000;
const SWEEP_MS = 3600_000;
const REOPEN_MS = 10_000;
const RETRY_MS = 1000;
/** A host that is up sends its whole report more often than this. */
const RETRY_FOR_MS = 60_000;

/**
 * Maintains the replica of all nodes' VM records while this node has `replication: on` and VM management is configured.
 */
export class RecordReplica {
  readonly #bus: Bus;
  readonly #stateDir: string;
  readonly #logger: Logger;
  #store: InventoryStore | null = null;
  #subscriptions: BusSubscription[] = [];
  /** The newest report of each host that is not stored completely. An unchanged report is not sent again soon. */
  readonly #incomplete = new Map<NodeId, { report: VmReport; receivedAtMs: number }>();
  #nodes: readonly NodeId[] = [];
  #retry: NodeJS.Timeout | undefined;
  /** The hosts from which definitions are being fetched. */
  readonly #fetching = new Set<NodeId>();
  /** The record lists that are stored with all their definitions. A repeated report carries the same list object. */
  #complete = new WeakSet<VmReport["records"]>();
  readonly #sweeper: NodeJS.Timeout;
  #reopenTimer: NodeJS.Timeout | undefined;

  constructor(bus: Bus, stateDir: string, logger: Logger) {
    this.#bus = bus;
    this.#stateDir = stateDir;
    this.#logger = logger;
    this.#sweeper = setInterval(() => {
      this.#write("the inventories could not be cleaned up", {}, () => this.#store?.sweep());
      this.#complete = new WeakSet();
    }, SWEEP_MS);
    bus.serve("config-distributor", "inventory", () => ({ records: this.#open().records() }));
    bus.serve("config-distributor", "machine-definition", ({ digest }) => {
      const xml = this.#open().definition(digest);
      if (xml !== null) return { xml };
      throw new QuorateError(
        "DEFINITION_MISSING",
        `Node ${bus.nodeId} does not have the definition ${digest.slice(0, 12)}.`,
        "Another node is asked.",
      );
    });
  }

  /** Starts or stops replicating, as the configuration requires. Stopping leaves the file on disk. */
  configure(config: ClusterConfig): void {
    const { machines, nodes, clusterName } = config;
    clearTimeout(this.#reopenTimer);
    this.#nodes = nodes.map(({ id }) => id);
    const isReplicating =
      machines !== undefined && nodes.some(({ id, replication }) => id === this.#bus.nodeId && replication);
    if (!isReplicating) return this.#end();
    if (this.#store !== null) return;
    if (!this.#write("the replica of the inventories could not be opened", {}, () => this.#openStore())) {
      this.#reopenTimer = setTimeout(() => this.configure(config), REOPEN_MS);
      return;
    }
    this.#subscriptions = [
      this.#bus.subscribeRepeated(vmSubject(clusterName, "*", "report"), VmReportSchema, (report) =>
        this.#applyReport(report),
      ),
      // A report may have changed while this process did not listen.
      this.#bus.onConnection((isConnected) => {
        if (!isConnected) return;
        for (const id of this.#nodes)
          this.#bus.publish(vmSubject(clusterName, id, "report-wanted"), ReportWantedSchema, {});
      }),
    ];
  }

  #openStore(): void {
    const { store, setAside } = InventoryStore.open(join(this.#stateDir, "inventory", "inventory.db"));
    if (setAside !== null)
      this.#logger.error({ setAside }, "the replica of the inventories was damaged; a new one is begun");
    this.#store = store;
  }

  close(): void {
    clearTimeout(this.#reopenTimer);
    clearInterval(this.#sweeper);
    this.#end();
  }

  #end(): void {
    for (const each of this.#subscriptions.splice(0)) each.unsubscribe();
    clearTimeout(this.#retry);
    this.#retry = undefined;
    this.#incomplete.clear();
    this.#store?.close();
    this.#store = null;
  }

  #open(): InventoryStore {
    if (this.#store !== null) return this.#store;
    throw new QuorateError(
      "REPLICA_OFF",
      `Node ${this.#bus.nodeId} keeps no replica of the other nodes' VM records.`,
      "Ask a node with `replication: on`.",
    );
  }

  #applyReport(report: VmReport, receivedAtMs = performance.now()): void {
    const store = this.#store;
    if (store === null || this.#complete.has(report.records)) return;
    const { node } = report;
    this.#incomplete.set(node, { report, receivedAtMs });
    if (this.#write("an inventory could not be copied", { node }, () => store.applyReport(report))) {
      const missing = report.records.filter(({ definition }) => !store.hasDefinition(definition));
      void this.#fetchAll(missing, node);
      if (missing.length === 0) {
        this.#complete.add(report.records);
        this.#incomplete.delete(node);
        return;
      }
    }
    this.#retry ??= setTimeout(() => {
      this.#retry = undefined;
      for (const [host, each] of this.#incomplete) {
        if (performance.now() > each.receivedAtMs + RETRY_FOR_MS) this.#incomplete.delete(host);
        else this.#applyReport(each.report, each.receivedAtMs);
      }
    }, RETRY_MS);
  }

  /** The disk may be full, for example, which must not end the service. The write is tried again. */
  #write(failure: string, facts: { node?: NodeId }, write: () => void): boolean {
    try {
      write();
      return true;
    } catch (error) {
      this.#logger.error({ error: String(error), ...facts }, failure);
      return false;
    }
  }

  /** A new host lacks thousands of definitions. Requested at once, their answers would overflow its connection to the bus. */
  async #fetchAll(records: VmReport["records"], node: NodeId): Promise<void> {
    if (records.length === 0 || this.#fetching.has(node)) return;
    this.#fetching.add(node);
    for (const { definition } of records)
      if (this.#store?.hasDefinition(definition) === false) await this.#fetch(definition, node);
    this.#fetching.delete(node);
  }

  async #fetch(digest: string, node: NodeId): Promise<void> {
    try {
      const answer = await this.#bus.request(
        "failover-actuator",
        "machine-definition",
        node,
        { digest },
        REQUEST_TIMEOUT_MS,
      );
      if (!("xml" in answer)) return;
      this.#write("a definition could not be copied", { node }, () =>
        this.#store?.addDefinition(digest, answer.xml),
      );
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      // The report is incomplete, and so is applied again.
    }
  }
}
