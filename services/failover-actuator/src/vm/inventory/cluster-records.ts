import {
  type DesiredVm,
  DesiredVmSchema,
  vmSubject,
  type NodeId,
  QuorateError,
  type RecordEntry,
  type RecordsDelta,
  RecordsNoticeSchema,
  type RecordsRef,
  type RecordWrite,
  type Replication,
  ReplicationSchema,
  type VmId,
} from "@quorate/contracts";
import { desiredOf, type DesiredVms, type VmsLoop } from "@quorate/core-vm";
import type { Bus, BusSubscription } from "@quorate/runtime";

const SERVICE = "config-distributor";
const READ_LIMIT_MS = 3000;
/** Longer than the master takes to respond, whether or not the commit succeeds. */
const COMMIT_LIMIT_MS = 6500;
/** A master retries quickly, because it starts no VM until it has read the records. */
const MASTER_RETRY_MS = 100;
const RETRY_MS = 2000;
const PREFIX = "vm/";
const REPLICATION_PREFIX = "replication/";
/**
 * Every new definition also writes this key, so two definitions that were not checked against each other cannot both
 * commit.
 */
const DEFINITIONS_KEY = "vm-definitions";

/** A new entry, with the text of its definition if the cluster's records do not have that yet. */
export interface DesiredWrite {
  readonly desired: DesiredVm;
  readonly xml: string | null;
  /** The next record of the VM's replicated disks, if it changes with the definition. */
  readonly replication?: Replication;
}

/** A snapshot of the records' versions. A commit based on it fails if any key that it writes has changed since. */
export type RecordsBasis = ReadonlyMap<string, Omit<RecordEntry, "value">>;

export interface ClusterRecordsOptions {
  readonly bus: Bus;
  readonly vmLoop: Pick<VmsLoop, "cluster" | "host" | "toMaster">;
  /** Called after each update. `news` holds the entries with a new command, and is empty for the first read. */
  changed(news: readonly DesiredVm[]): void;
  logFailure(error: unknown, what: string): void;
}

/** Caches the committed cluster records in this process, and commits changes to them (ADR 51). */
export class ClusterRecords {
  readonly #options: ClusterRecordsOptions;
  #entries: RecordsBasis = new Map();
  #replications: ReadonlyMap<string, Replication> = new Map();
  /** Each is called once, at the next change of master or term. */
  readonly #onMasterChange = new Set<() => void>();
  #ref: RecordsRef | null = null;
  /** True if the local config-distributor is known to have records, even if no master has sent them to this process. */
  #isStoredHere = false;
  #quorum: { leader: NodeId | null; term: number } = { leader: null, term: 0 };
  #reading: Promise<unknown> = Promise.resolve();
  #retry: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: ClusterRecordsOptions) {
    this.#options = options;
  }

  get desired(): DesiredVms {
    return this.#options.vmLoop.cluster.desired?.vms ?? {};
  }

  get replications(): ReadonlyMap<string, Replication> {
    return this.#replications;
  }

  get basis(): RecordsBasis {
    return this.#entries;
  }

  get leader(): NodeId | null {
    return this.#quorum.leader;
  }

  /**
   * Whether commands go through the records, according to the cache. They do not while a host runs an earlier version,
   * because such a host accepts commands only for its own VMs.
   */
  get isInUse(): boolean {
    return (this.#ref !== null || this.#isStoredHere) && !this.#hasOldHosts;
  }

  get #hasOldHosts(): boolean {
    const { nodes, reports } = this.#options.vmLoop.cluster;
    return nodes.some((node) => {
      const report = reports[node];
      return report !== undefined && report.features?.includes("cluster-records") !== true;
    });
  }

  /**
   * Makes a master's core wait for the records before it places VMs. Call it before the core gets its first quorum
   * status.
   */
  requireBeforePlacing(): void {
    this.#options.vmLoop.toMaster({ kind: "desired", changed: [], isComplete: true, term: 0 });
  }

  start(): BusSubscription[] {
    const { bus } = this.#options;
    void this.#refresh();
    return [
      bus.subscribeLocal("quorum", (quorum) => this.#onQuorum(quorum)),
      bus.subscribe(vmSubject(bus.clusterName, "*", "records"), RecordsNoticeSchema, ({ ref }) => {
        if (ref.version !== this.#ref?.version || ref.term !== this.#ref.term) void this.#refresh();
      }),
    ];
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#retry);
  }

  /**
   * Refreshes the cache before a command, and returns whether commands go through the records. Throws QuorateError if
   * they do and no master answers.
   */
  async prepare(): Promise<boolean> {
    if (this.#hasOldHosts) return false;
    if (this.#quorum.leader === null) await this.#askForMaster();
    try {
      await this.#read();
      return this.#ref !== null;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (!this.#mayExist) return false;
      const { leader } = this.#quorum;
      if (error.code === "NOT_QUORATE") throw error;
      throw new QuorateError(
        "NOT_QUORATE",
        leader === null
          ? "This node has no master at present, so no quorum can store the command. Nothing was changed."
          : `The master, node ${leader}, does not answer, so no quorum can store the command. Nothing was changed.`,
        "See which nodes are missing: quorate status. Then try again.",
      );
    }
  }

  /** Whether the text of this definition is stored with the VM's entry. */
  hasDefinition(vm: VmId, digest: string): boolean {
    return this.#entries.get(PREFIX + vm)?.documents.includes(digest) === true;
  }

  /** Returns false, and changes nothing, if a conflicting write came first. Throws QuorateError. */
  async commit(
    basis: RecordsBasis,
    changes: readonly DesiredWrite[],
    kind: "command" | "definition" | "upkeep",
  ): Promise<boolean> {
    const writes = changes.flatMap(({ desired, xml, replication }) => {
      const { vm, definition, wanted } = desired.record;
      const storesDefinition = wanted !== "undefined" && (xml !== null || this.hasDefinition(vm, definition));
      const entry = writeOf(basis, PREFIX + vm, desired, storesDefinition ? [definition] : []);
      return replication === undefined
        ? [entry]
        : [entry, writeOf(basis, REPLICATION_PREFIX + replication.id, replication)];
    });
    if (kind === "definition") writes.push(writeOf(basis, DEFINITIONS_KEY, null));
    return await this.#send(
      writes,
      changes.flatMap(({ xml }) => xml ?? []),
      kind === "upkeep",
    );
  }

  /**
   * Stores the record if the committed one has the epoch before it. With `definition`, it also conflicts with any new
   * definition. A guest's I/O may be waiting, so it does not wait for a master that has been replaced.
   */
  async commitReplication(record: Replication, kind: "command" | "definition" = "command"): Promise<boolean> {
    if (this.#replications.get(record.id)?.epoch !== record.epoch - 1) {
      await this.#read();
      return false;
    }
    const writes = [writeOf(this.#entries, REPLICATION_PREFIX + record.id, record)];
    if (kind === "definition") writes.push(writeOf(this.#entries, DEFINITIONS_KEY, null));
    const { promise: replaced, reject } = Promise.withResolvers<never>();
    const giveUp = () =>
      reject(
        new QuorateError(
          "REQUEST_TIMEOUT",
          "The master changed during a commit. It is not known whether that will take effect.",
          "Quorate repeats its own commits. If a command has failed, repeat it.",
        ),
      );
    this.#onMasterChange.add(giveUp);
    try {
      return await Promise.race([this.#send(writes, [], false), replaced]);
    } finally {
      this.#onMasterChange.delete(giveUp);
    }
  }

  async #send(writes: RecordWrite[], texts: string[], isOptional: boolean): Promise<boolean> {
    const { bus } = this.#options;
    const master = this.#quorum.leader ?? bus.nodeId;
    const body = { writes, texts, isOptional };
    const { isConflict } = await bus.request(SERVICE, "records-commit", master, body, COMMIT_LIMIT_MS);
    // The outcome is valid even if the master fails before this process has read the records back.
    await this.#refresh();
    return !isConflict;
  }

  /** Returns a definition's text from the records of this host or of the master, or null if neither has it. */
  async definition(digest: string): Promise<string | null> {
    const { bus } = this.#options;
    if (this.#ref === null) return null;
    for (const node of new Set([bus.nodeId, this.#quorum.leader ?? bus.nodeId])) {
      try {
        const { texts } = await bus.request(
          SERVICE,
          "records-documents",
          node,
          { digests: [digest] },
          READ_LIMIT_MS,
        );
        if (texts[0] !== undefined) return texts[0];
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
      }
    }
    return null;
  }

  #onQuorum({ leader, term }: { leader: NodeId | null; term: number }): void {
    if (leader === this.#quorum.leader && term === this.#quorum.term) return;
    this.#quorum = { leader, term };
    for (const listener of this.#onMasterChange) listener();
    if (leader !== null) void this.#refresh();
  }

  /**
   * Asks the quorum-evaluator for the master, because it publishes its state only once per token. A command can arrive
   * sooner than that after this process has started, or after VM management was enabled.
   */
  async #askForMaster(): Promise<void> {
    const { bus } = this.#options;
    const before = this.#quorum;
    try {
      const { quorum } = await bus.request("quorum-evaluator", "status", bus.nodeId, {}, READ_LIMIT_MS);
      // A state that was published during the request may be newer than the response.
      if (this.#quorum === before) this.#onQuorum(quorum);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
    }
  }

  /** Whether there is any evidence that the cluster has records, even if no config-distributor answers. */
  get #mayExist(): boolean {
    if (this.#ref !== null || this.#isStoredHere) return true;
    const reports = Object.values(this.#options.vmLoop.cluster.reports);
    return reports.some(({ records }) => records.some(({ applied = 0 }) => applied > 0));
  }

  async #refresh(): Promise<void> {
    clearTimeout(this.#retry);
    const { bus, vmLoop } = this.#options;
    try {
      await this.#read();
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      const { leader, term } = this.#quorum;
      if (leader === null || this.#isClosed) return;
      // With hosts of an earlier version the records cannot be read, so the master proceeds without them. That loses
      // nothing, because a downgrade is refused while an owner lacks a command.
      const isNeeded = this.#mayExist && !this.#hasOldHosts;
      const isUrgent = leader === bus.nodeId && isNeeded;
      if (leader === bus.nodeId && !isNeeded)
        vmLoop.toMaster({ kind: "desired", changed: [], isComplete: false, term });
      clearTimeout(this.#retry);
      this.#retry = setTimeout(() => void this.#refresh(), isUrgent ? MASTER_RETRY_MS : RETRY_MS);
    }
  }

  /**
   * Serialises the reads, because each returns a delta on the cached ref. A read from a new master does not wait for
   * the old one.
   */
  #read(): Promise<void> {
    const asked = this.#quorum;
    const before = this.#readingFor === asked ? this.#reading : Promise.resolve();
    const read = before.then(() => this.#readFrom(asked));
    this.#reading = read.catch(() => undefined);
    this.#readingFor = asked;
    return read;
  }

  #readingFor: object | null = null;

  async #readFrom({ leader }: { leader: NodeId | null }): Promise<void> {
    const { bus } = this.#options;
    const node = leader ?? bus.nodeId;
    const since = this.#ref;
    try {
      const { term, delta } = await bus.request(SERVICE, "records-read", node, { since }, READ_LIMIT_MS);
      // A read from another master has changed the cache meanwhile, so the delta no longer applies.
      if (this.#ref !== since) return await this.#readFrom(this.#quorum);
      if (delta !== null || leader !== null) this.#applyDelta(delta, term);
    } catch (error) {
      const isRefused = error instanceof QuorateError && ["NOT_MASTER", "NOT_QUORATE"].includes(error.code);
      // A config-distributor refuses a read only if it has records or has seen some.
      if (isRefused && node === bus.nodeId) this.#isStoredHere = true;
      throw error;
    }
  }

  #applyDelta(delta: RecordsDelta | null, term: number): void {
    const { vmLoop, changed, logFailure } = this.#options;
    if (this.#isClosed) return;
    const isComplete = (delta?.since ?? null) === null;
    const isKnown = !isComplete && delta?.entries.length === 0;
    const wasFollowing = this.#ref !== null;
    this.#ref = delta?.ref ?? null;
    if (delta === null) this.#isStoredHere = false;
    if (isKnown && vmLoop.cluster.desired?.term === term) return;
    const entries = new Map(isComplete ? [] : this.#entries);
    const replications = new Map(isComplete ? [] : this.#replications);
    const vms: DesiredVm[] = [];
    for (const { value, ...entry } of delta?.entries ?? []) {
      entries.set(entry.key, entry);
      try {
        if (entry.key.startsWith(PREFIX)) vms.push(DesiredVmSchema.parse(JSON.parse(value)));
        if (!entry.key.startsWith(REPLICATION_PREFIX)) continue;
        const id = entry.key.slice(REPLICATION_PREFIX.length);
        // A record that cannot be read must not be overwritten from its predecessor.
        replications.delete(id);
        replications.set(id, ReplicationSchema.parse(JSON.parse(value)));
      } catch (error) {
        logFailure(error, `the cluster's record ${entry.key} cannot be read by this version`);
      }
    }
    const before = this.desired;
    const isNews = ({ record, serial }: DesiredVm) => serial > (desiredOf(before, record.vm)?.serial ?? 0);
    this.#entries = entries;
    this.#replications = replications;
    vmLoop.toMaster({ kind: "desired", changed: vms, isComplete, term });
    changed(wasFollowing ? vms.filter(isNews) : []);
  }
}

function writeOf(basis: RecordsBasis, key: string, value: unknown, documents: string[] = []): RecordWrite {
  return { key, value: JSON.stringify(value), documents, expected: basis.get(key)?.version ?? 0 };
}
