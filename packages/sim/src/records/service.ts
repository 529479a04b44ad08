import {
  assertNever,
  isSameJson,
  type NodeId,
  type RecordsDelta,
  type RecordsRef,
  type RecordsStatus,
  type RecordsSync,
} from "@quorate/contracts";
import {
  barrierProposal,
  compareRecordsRefs,
  ConfigForRecords,
  type ConfigStoreLoop,
  createRecordsState,
  deltaSince,
  isUnsureOfUnused,
  type RecordsDisk,
  type RecordsEffect,
  type RecordsInput,
  type RecordsState,
  stepRecords,
  type StoredRevision,
  withDelta,
  type WriteOutcome,
} from "@quorate/core-config";
import type { RecordsAnswer, RecordsCommit } from "@quorate/core-vm";
import type { CommandChecker } from "../checkers/command-checker.ts";
import type { LoopProcess } from "../processes/loop-process.ts";
import { afterMs, carry, request } from "./requests.ts";

/** As in services/config-distributor. */
const REQUEST_TIMEOUT_MS = 2000;
const NOTICE_MS = 10_000;
const READ_WAIT_MS = 1500;

export type RecordsDeps = {
  readonly checker: CommandChecker;
  /** The service of a host, or null while its distributor is dead. */
  readonly find: (node: NodeId) => RecordsService | null;
  /** Delivers the notice of a commit to a host's actuator. */
  readonly notice: (node: NodeId, ref: RecordsRef) => void;
};

export type ReadAnswer = RecordsAnswer | "not-master" | "no-quorum";

/** Runs the core of the cluster's records for one incarnation of a distributor. Definitions have no texts here. */
export class RecordsService {
  readonly process: LoopProcess;
  private readonly store: ConfigStoreLoop;
  private readonly deps: RecordsDeps;
  private readonly config = new ConfigForRecords();
  private state: RecordsState;
  private readonly replies = new Map<number, (status: RecordsStatus | null) => void>();
  private readonly answers = new Map<number, (outcome: WriteOutcome) => void>();
  /** The reads that wait until this host knows whether it can answer them. */
  private readonly reads = new Set<() => void>();
  private nextId = 1;
  private timerUs = Number.MAX_SAFE_INTEGER;

  constructor(process: LoopProcess, store: ConfigStoreLoop, deps: RecordsDeps) {
    const { host, incarnation } = process;
    this.process = process;
    this.store = store;
    this.deps = deps;
    this.state = createRecordsState(host.id, `${host.id}-${incarnation}`, host.disk.records);
    this.repeatNotice();
  }

  get ref(): RecordsRef | null {
    return this.state.stored.table?.ref ?? null;
  }

  /** It is called after every step of the config store. */
  followConfig(): void {
    const cluster = this.config.follow(this.store.state, this.ref !== null);
    if (cluster !== null && !isSameJson(cluster, this.state.cluster))
      this.input({ kind: "cluster", cluster });
  }

  sourceBeforeStoring(revision: StoredRevision): NodeId | null {
    return this.config.sourceBeforeStoring(revision, this.state.self, this.ref !== null);
  }

  /** Fetches the records of `from` if this host lacks `ref`, and tells whether it has that state or a newer one then. */
  catchUp(from: NodeId, ref: RecordsRef | null, then: (has: boolean) => void): void {
    const has = () => compareRecordsRefs(this.ref, ref) >= 0;
    if (has()) then(true);
    else this.fetch(from, () => then(has()));
  }

  read(since: RecordsRef | null, answer: (value: ReadAnswer) => void): void {
    const respond = () => {
      if (!this.reads.delete(respond)) return;
      const term = this.state.cluster?.term ?? 0;
      const { leading } = this.state;
      if (leading?.committed != null) answer({ term, delta: deltaSince(leading.committed, since) });
      else if (this.canAnswerReads && this.ref === null)
        answer({ term, delta: null, isUnsure: isUnsureOfUnused(this.state) });
      else answer(leading === null ? "not-master" : "no-quorum");
    };
    this.reads.add(respond);
    if (this.canAnswerReads) respond();
    else afterMs(this.process, READ_WAIT_MS, respond);
  }

  commit({ writes, isOptional }: RecordsCommit, answer: (outcome: WriteOutcome, term: number) => void): void {
    const id = this.nextId++;
    const term = this.state.cluster?.term ?? 0;
    this.answers.set(id, (outcome) => answer(outcome, term));
    this.input({ kind: "propose", id, writes, isOptional });
  }

  private get canAnswerReads(): boolean {
    const { leading, cluster, self } = this.state;
    if (leading !== null) return leading.committed !== null || leading.isUnused;
    return cluster !== null && this.store.state.quorum?.leader !== self;
  }

  // oxlint-disable-next-line no-unused-private-class-members -- a peer calls it
  private sync(sync: RecordsSync, reply: (status: RecordsStatus | null) => void): void {
    this.catchUp(sync.from, sync.ref, () => {
      const id = this.nextId++;
      this.replies.set(id, reply);
      this.input({ kind: "sync", id, sync });
    });
  }

  private readonly disk: RecordsDisk = {
    write: (delta) => {
      const { host } = this.process;
      if (host.disk.isFull) return false;
      const { records } = host.disk;
      host.disk.records = { ...records, table: withDelta(records.table, delta), isCommitted: false };
      // The real write is synchronous, so the step's effects wait for it.
      this.process.block("records-write", () => host.writeCostUs());
      return true;
    },
    note: (flags) => {
      const { disk } = this.process.host;
      if (!disk.isFull) disk.records = { ...disk.records, ...flags };
    },
  };

  private input(input: RecordsInput): void {
    const nowUs = this.process.host.localUs();
    const { state, effects, wakeAtUs } = stepRecords(this.state, input, nowUs, this.disk);
    this.state = state;
    if (wakeAtUs < this.timerUs) {
      this.timerUs = wakeAtUs;
      afterMs(this.process, (wakeAtUs - nowUs) / 1000, () => {
        if (this.timerUs !== wakeAtUs) return;
        this.timerUs = Number.MAX_SAFE_INTEGER;
        this.input({ kind: "tick" });
      });
    }
    for (const effect of effects) this.perform(effect);
    this.store.records(this.state);
    if (this.reads.size > 0 && this.canAnswerReads) for (const respond of this.reads) respond();
  }

  private perform(effect: RecordsEffect): void {
    switch (effect.kind) {
      case "ask": {
        const { to: node, ask, sync } = effect;
        return this.request<{ status: RecordsStatus | null }>(
          node,
          (peer, reply) => peer.sync(sync, (status) => reply({ status })),
          (answer) =>
            this.input({
              kind: "status",
              node,
              ask,
              status: answer?.status ?? null,
              isRefusal: answer?.status === null,
            }),
        );
      }
      case "reply":
        this.replies.get(effect.id)?.(effect.status);
        this.replies.delete(effect.id);
        return;
      case "answer":
        this.answers.get(effect.id)?.(effect.outcome);
        this.answers.delete(effect.id);
        return;
      case "fetch":
        return this.fetch(effect.from, () => this.input({ kind: "fetch-ended" }));
      case "barrier": {
        const ended = this.process.asInput((term: number | null) =>
          this.input({ kind: "barrier-ended", ref: effect.ref, term }),
        );
        this.process.host.world.countFault("records-barrier");
        const proposal = barrierProposal(this.store.state.stored);
        return this.store.propose(proposal, (result) => ended(result.ok ? result.ref.term : null));
      }
      case "committed": {
        const { leading } = this.state;
        if (leading?.committed != null)
          this.deps.checker.noteCommitted(leading.term, leading.committed.entries);
        return this.notify();
      }
      default:
        assertNever(effect);
    }
  }

  private fetch(from: NodeId, ended: () => void): void {
    const since = this.ref;
    this.request<RecordsDelta | null>(
      from,
      ({ state: { stored } }, reply) => reply(stored.table === null ? null : deltaSince(stored.table, since)),
      (delta) => {
        if (delta !== null) this.input({ kind: "delta", delta });
        ended();
      },
    );
  }

  private request<Answer>(
    node: NodeId,
    serve: (peer: RecordsService, reply: (value: Answer) => void) => void,
    take: (value: Answer | null) => void,
  ): void {
    request(this.process, { node, find: this.deps.find, limitMs: REQUEST_TIMEOUT_MS }, serve, take);
  }

  private repeatNotice(): void {
    afterMs(this.process, NOTICE_MS, () => {
      this.notify();
      this.repeatNotice();
    });
  }

  private notify(): void {
    const { process } = this;
    const { leading, cluster } = this.state;
    const ref = leading?.committed?.ref;
    if (ref === undefined) return;
    process.performIfAlive(process.incarnation, "records-notice", () => {
      for (const { id } of cluster?.hosts ?? []) carry(process.host, id, () => this.deps.notice(id, ref));
    });
  }
}
