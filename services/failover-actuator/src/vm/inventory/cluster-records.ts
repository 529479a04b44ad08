import {
  type DesiredVm,
  type LeaseGrace,
  type StoredProofs,
  type NodeId,
  NOTHING_CHANGED,
  nullIfExpected,
  QuorateError,
  RecordsNoticeSchema,
  type Replication,
  type VmId,
  vmSubject,
} from "@quorate/contracts";
import { poll, serialQueue } from "@quorate/contracts/jobs";
import {
  type CommitKind,
  type DesiredVms,
  type DesiredWrite,
  type Mastership,
  type RecordsAnswer,
  type RecordsBasis,
  RecordsCache,
  type RecordsCommit,
  type VmsLoop,
} from "@quorate/core-vm";
import type { Bus, BusSubscription } from "@quorate/runtime";

const SERVICE = "config-distributor";
const READ_LIMIT_MS = 3000;
/** Longer than the master takes to respond, whether or not the commit succeeds. */
const COMMIT_LIMIT_MS = 6500;
/** A master that has no records asks the silent members again after two seconds. */
const UNSURE_WAIT = { everyMs: 100, limitMs: 2500 };
/** The master of a new cluster creates the records once every host has answered, and asks them every two seconds. */
const CREATION_WAIT = { everyMs: 100, limitMs: 5000 };

export type { DesiredWrite };

export interface ClusterRecordsOptions {
  readonly bus: Bus;
  readonly vmLoop: Pick<VmsLoop, "cluster" | "toMaster">;
  /** Called after each update. `news` holds the entries with a new command, and is empty for the first read. */
  changed(news: readonly DesiredVm[]): void;
  logFailure(error: unknown, what: string): void;
}

/** Reads the committed cluster records into a `RecordsCache`, and commits changes to them (ADR 51). */
export class ClusterRecords {
  readonly #options: ClusterRecordsOptions;
  readonly #cache: RecordsCache;
  /** Each is called once, at the next change of master or term. */
  readonly #onMasterChange = new Set<() => void>();
  #quorum: Mastership = { leader: null, term: 0 };
  #enqueueRead = serialQueue();
  #readingFor: Mastership | null = null;
  #retry: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: ClusterRecordsOptions) {
    this.#options = options;
    this.#cache = new RecordsCache(options.vmLoop);
  }

  get desired(): DesiredVms {
    return this.#cache.desired;
  }

  get replications(): ReadonlyMap<string, Replication> {
    return this.#cache.replications;
  }

  get basis(): RecordsBasis {
    return this.#cache.basis;
  }

  get leader(): NodeId | null {
    return this.#quorum.leader;
  }

  get exist(): boolean {
    return this.#cache.exist;
  }

  requireBeforePlacing(): void {
    this.#cache.requireBeforePlacing();
  }

  start(): BusSubscription[] {
    const { bus } = this.#options;
    void this.#refresh();
    return [
      bus.subscribeLocal("quorum", (quorum) => this.#onQuorum(quorum)),
      bus.subscribe(vmSubject(bus.clusterName, "*", "records"), RecordsNoticeSchema, ({ ref }) => {
        if (this.#cache.lacks(ref)) void this.#refresh();
      }),
    ];
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#retry);
  }

  /** Refreshes the cache before a command. Throws QuorateError if no master answers, or if there are no records yet. */
  async prepare(): Promise<void> {
    if ((await poll(() => this.readLatest(), CREATION_WAIT)) !== null) return;
    if (this.#quorum.leader === null) throw this.#noAnswer();
    throw new QuorateError(
      "UNSAFE",
      `The cluster has no VM records yet, because not every host has answered the master. ${NOTHING_CHANGED}`,
      "See which hosts are missing: quorate status. Start or remove them, then try again.",
    );
  }

  /** Refreshes the cache, and returns whether the records exist. Throws QuorateError if no master answers. */
  async readLatest(): Promise<boolean> {
    if (this.#quorum.leader === null) await this.#askForMaster();
    try {
      if ((await poll(() => this.#read(), UNSURE_WAIT)) !== null) return this.#cache.exist;
      throw new QuorateError(
        "NOT_QUORATE",
        `Too few hosts answer the master, so no quorum can store the command. ${NOTHING_CHANGED}`,
        "See what is missing: quorate status. Then try again.",
      );
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      throw error.code === "NOT_QUORATE" ? error : this.#noAnswer();
    }
  }

  #noAnswer(): QuorateError {
    const { leader } = this.#quorum;
    return new QuorateError(
      "NOT_QUORATE",
      leader === null
        ? `This node has no master at present, so no quorum can store the command. ${NOTHING_CHANGED}`
        : `The master, node ${leader}, does not answer, so no quorum can store the command. ${NOTHING_CHANGED}`,
      "See which nodes are missing: quorate status. Then try again.",
    );
  }

  isUnreadable(vm: VmId): boolean {
    return this.#cache.isUnreadable(vm);
  }

  hasDefinition(vm: VmId, digest: string): boolean {
    return this.#cache.hasDefinition(vm, digest);
  }

  /** Returns false, and changes nothing, if a conflicting write came first. Throws QuorateError. */
  async commit(basis: RecordsBasis, changes: readonly DesiredWrite[], kind: CommitKind): Promise<boolean> {
    return await this.#send(this.#cache.commitOf(basis, changes, kind));
  }

  /**
   * Stores the record if the committed one has the epoch before it. With `definition`, it also conflicts with any new
   * definition. A guest's I/O may be waiting, so it does not wait for a master that has been replaced.
   */
  async commitReplication(record: Replication, kind: "command" | "definition" = "command"): Promise<boolean> {
    const commit = this.#cache.replicationCommitOf(record, kind);
    if (commit === null) {
      await this.#read();
      return false;
    }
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
      return await Promise.race([this.#send(commit), replaced]);
    } finally {
      this.#onMasterChange.delete(giveUp);
    }
  }

  /** The core repeats this until the record is committed, so a failure needs no handling. */
  async commitGrace(grace: LeaseGrace): Promise<void> {
    const commit = this.#cache.graceCommitOf(grace);
    if (commit !== null && !this.#isClosed) await this.#send(commit).catch(nullIfExpected);
  }

  /** The core repeats this too. */
  async commitProofs(proofs: StoredProofs, isOptional: boolean): Promise<void> {
    if (!this.#isClosed)
      await this.#send(this.#cache.proofsCommitOf(proofs, isOptional)).catch(nullIfExpected);
  }

  catalogOf(uuid: string): string | null {
    return this.#cache.catalogOf(uuid);
  }

  /** Like `commit`, for a VM's snapshots. */
  async commitCatalog(basis: RecordsBasis, uuid: string, catalog: { digest: string; text: string }) {
    return await this.#send(this.#cache.catalogCommitOf(basis, uuid, catalog));
  }

  async #send(body: RecordsCommit): Promise<boolean> {
    const { bus } = this.#options;
    const master = this.#quorum.leader ?? bus.nodeId;
    const { isConflict } = await bus.request(SERVICE, "records-commit", master, body, COMMIT_LIMIT_MS);
    // The outcome is valid even if the master fails before this process has read the records back.
    await this.#refresh();
    return !isConflict;
  }

  /** Returns a definition's text from the records of this host or of the master, or null if neither has it. */
  async definition(digest: string): Promise<string | null> {
    const { bus } = this.#options;
    if (this.#cache.ref === null) return null;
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

  #onQuorum({ leader, term }: Mastership): void {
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

  async #refresh(): Promise<void> {
    clearTimeout(this.#retry);
    let hasFailed = false;
    try {
      await this.#read();
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      hasFailed = true;
    }
    const retryMs = this.#isClosed ? null : this.#cache.afterRead(this.#quorum, hasFailed);
    if (retryMs === null) return;
    clearTimeout(this.#retry);
    this.#retry = setTimeout(() => void this.#refresh(), retryMs);
  }

  /**
   * Serialises the reads, because each returns a delta on the cached ref. A read from a new master does not wait for
   * the old one. Returns false if the answer does not show whether there are records.
   */
  #read(): Promise<boolean> {
    const asked = this.#quorum;
    if (this.#readingFor !== asked) this.#enqueueRead = serialQueue();
    this.#readingFor = asked;
    return this.#enqueueRead(() => this.#readFrom(asked));
  }

  async #readFrom({ leader }: Mastership): Promise<boolean> {
    const { bus } = this.#options;
    const node = leader ?? bus.nodeId;
    const since = this.#cache.ref;
    const answer = await bus.request(SERVICE, "records-read", node, { since }, READ_LIMIT_MS);
    // A read from another master has changed the cache meanwhile, so the delta no longer applies.
    if (this.#cache.ref !== since) return await this.#readFrom(this.#quorum);
    if (answer.delta !== null || leader !== null) this.#take(answer);
    return answer.isUnsure !== true;
  }

  #take(answer: RecordsAnswer): void {
    const { changed, logFailure } = this.#options;
    const update = this.#isClosed ? null : this.#cache.take(answer);
    if (update === null) return;
    for (const { key, error } of update.unreadable)
      logFailure(error, `the cluster's record ${key} cannot be read by this version`);
    changed(update.news);
  }
}
