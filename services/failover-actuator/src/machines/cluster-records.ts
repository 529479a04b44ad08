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
  type VmId,
} from "@quorate/contracts";
import { desiredOf, type DesiredVms, type VmsLoop } from "@quorate/core-failover";
import type { Bus, BusSubscription } from "@quorate/runtime";

const SERVICE = "config-distributor";
const READ_LIMIT_MS = 3000;
/** Longer than the master takes to answer, whether it commits or not. */
const COMMIT_LIMIT_MS = 6500;
/** A new master starts no VM before it has read the records. */
const MASTER_RETRY_MS = 100;
const RETRY_MS = 2000;
const PREFIX = "vm/";
/** Every new definition writes this key too, so that two which were not compared with each other are never both committed. */
const DEFINITIONS_KEY = "vm-definitions";

/** A new entry, with the text of its definition if the cluster's records do not have that yet. */
export interface DesiredWrite {
  readonly desired: DesiredVm;
  readonly xml: string | null;
}

/** The records as they were at one moment. A commit on it fails if what it touches has changed since. */
export type RecordsBasis = ReadonlyMap<string, Omit<RecordEntry, "value">>;

export interface ClusterRecordsOptions {
  readonly bus: Bus;
  readonly machines: Pick<VmsLoop, "relocator" | "host" | "toMaster">;
  /** `news`: entries with a command that came while this process was following the records. */
  changed(news: readonly DesiredVm[]): void;
  complain(error: unknown, what: string): void;
}

/** This process's copy of the committed cluster records, and its way to change them (ADR 51). */
export class ClusterRecords {
  readonly #options: ClusterRecordsOptions;
  #entries: RecordsBasis = new Map();
  #ref: RecordsRef | null = null;
  /** This host's config-distributor has records, although no master has given them to this process. */
  #isStoredHere = false;
  #quorum: { leader: NodeId | null; term: number } = { leader: null, term: 0 };
  #reading: Promise<unknown> = Promise.resolve();
  #retry: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: ClusterRecordsOptions) {
    this.#options = options;
  }

  get desired(): DesiredVms {
    return this.#options.machines.relocator.desired?.vms ?? {};
  }

  get basis(): RecordsBasis {
    return this.#entries;
  }

  get leader(): NodeId | null {
    return this.#quorum.leader;
  }

  /** As far as is known without asking. Hosts of an earlier version take commands only for their own VMs. */
  get isInUse(): boolean {
    return (this.#ref !== null || this.#isStoredHere) && !this.#hasOldHosts;
  }

  get #hasOldHosts(): boolean {
    const { config, reports } = this.#options.machines.relocator;
    return config.nodes.some((node) => {
      const report = reports[node];
      return report !== undefined && report.features?.includes("cluster-records") !== true;
    });
  }

  /** From now on a master's VMs wait until it has read the records. Call it before the first judgement. */
  hold(): void {
    this.#options.machines.toMaster({ kind: "desired", changed: [], isComplete: true, term: 0 });
  }

  start(): BusSubscription[] {
    const { bus } = this.#options;
    void this.#follow();
    return [
      bus.subscribeLocal("quorum", (quorum) => this.#onQuorum(quorum)),
      bus.subscribe(vmSubject(bus.clusterName, "*", "records"), RecordsNoticeSchema, ({ ref }) => {
        if (ref.version !== this.#ref?.version || ref.term !== this.#ref.term) void this.#follow();
      }),
    ];
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#retry);
  }

  /**
   * Brings the copy up to date for a command, and says whether commands go through the records. Throws QuorateError if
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

  /** Whether the entry's present definition is stored with it. */
  hasDefinition(vm: VmId, digest: string): boolean {
    return this.#entries.get(PREFIX + vm)?.documents.includes(digest) === true;
  }

  /** Answers with false if another write came first, and nothing was changed. Throws QuorateError. */
  async commit(
    basis: RecordsBasis,
    changes: readonly DesiredWrite[],
    kind: "command" | "definition" | "upkeep",
  ): Promise<boolean> {
    const write = (key: string, value: unknown, documents: string[]): RecordWrite => ({
      key,
      value: JSON.stringify(value),
      documents,
      expected: basis.get(key)?.version ?? 0,
    });
    const writes = changes.map(({ desired, xml }) => {
      const { vm, definition, wanted } = desired.record;
      const isKept = wanted !== "undefined" && (xml !== null || this.hasDefinition(vm, definition));
      return write(PREFIX + vm, desired, isKept ? [definition] : []);
    });
    if (kind === "definition") writes.push(write(DEFINITIONS_KEY, null, []));
    const { bus } = this.#options;
    const body = { writes, texts: changes.flatMap(({ xml }) => xml ?? []), isOptional: kind === "upkeep" };
    const master = this.#quorum.leader ?? bus.nodeId;
    const { isConflict } = await bus.request(SERVICE, "records-commit", master, body, COMMIT_LIMIT_MS);
    // The outcome stands even if the master is lost before this process has read it back.
    await this.#follow();
    return !isConflict;
  }

  /** The text of a definition from the records of this host or of the master. Null: neither has it. */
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
    if (leader !== null) void this.#follow();
  }

  /**
   * The quorum-evaluator repeats its state only once per token. A command can come sooner than that after this process
   * has started, or after VM management was switched on.
   */
  async #askForMaster(): Promise<void> {
    const { bus } = this.#options;
    const before = this.#quorum;
    try {
      const { quorum } = await bus.request("quorum-evaluator", "status", bus.nodeId, {}, READ_LIMIT_MS);
      // A state that was published meanwhile may be newer than the answer.
      if (this.#quorum === before) this.#onQuorum(quorum);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
    }
  }

  /** Whether anything shows that the cluster has records, even if no config-distributor answers. */
  get #mayExist(): boolean {
    if (this.#ref !== null || this.#isStoredHere) return true;
    const reports = Object.values(this.#options.machines.relocator.reports);
    return reports.some(({ records }) => records.some(({ applied = 0 }) => applied > 0));
  }

  async #follow(): Promise<void> {
    clearTimeout(this.#retry);
    const { bus, machines } = this.#options;
    try {
      await this.#read();
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      const { leader, term } = this.#quorum;
      if (leader === null || this.#isClosed) return;
      // Hosts of an earlier version cannot be read, and an upgrade back is refused while the owners lack a command.
      const isNeeded = this.#mayExist && !this.#hasOldHosts;
      const isUrgent = leader === bus.nodeId && isNeeded;
      if (leader === bus.nodeId && !isNeeded)
        machines.toMaster({ kind: "desired", changed: [], isComplete: false, term });
      clearTimeout(this.#retry);
      this.#retry = setTimeout(() => void this.#follow(), isUrgent ? MASTER_RETRY_MS : RETRY_MS);
    }
  }

  /** One read at a time, because each adds to the state that it asked with. A change of master does not wait for the old one. */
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
      // A read of another master has come between.
      if (this.#ref !== since) return await this.#readFrom(this.#quorum);
      if (delta !== null || leader !== null) this.#take(delta, term);
    } catch (error) {
      const isRefused = error instanceof QuorateError && ["NOT_MASTER", "NOT_QUORATE"].includes(error.code);
      // A config-distributor refuses only if it has records or has seen some.
      if (isRefused && node === bus.nodeId) this.#isStoredHere = true;
      throw error;
    }
  }

  #take(delta: RecordsDelta | null, term: number): void {
    const { machines, changed, complain } = this.#options;
    if (this.#isClosed) return;
    const isComplete = (delta?.since ?? null) === null;
    const isKnown = !isComplete && delta?.entries.length === 0;
    const wasFollowing = this.#ref !== null;
    this.#ref = delta?.ref ?? null;
    if (delta === null) this.#isStoredHere = false;
    if (isKnown && machines.relocator.desired?.term === term) return;
    const entries = new Map(isComplete ? [] : this.#entries);
    const vms: DesiredVm[] = [];
    for (const { value, ...entry } of delta?.entries ?? []) {
      entries.set(entry.key, entry);
      if (!entry.key.startsWith(PREFIX)) continue;
      try {
        vms.push(DesiredVmSchema.parse(JSON.parse(value)));
      } catch (error) {
        complain(error, `the cluster's record ${entry.key} cannot be read by this version`);
      }
    }
    const before = this.desired;
    const isNews = ({ record, serial }: DesiredVm) => serial > (desiredOf(before, record.vm)?.serial ?? 0);
    this.#entries = entries;
    machines.toMaster({ kind: "desired", changed: vms, isComplete, term });
    changed(wasFollowing ? vms.filter(isNews) : []);
  }
}
