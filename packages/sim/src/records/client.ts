import type { LeaseGrace, NodeId, RecordsRef, StoredProofs } from "@quorate/contracts";
import type { WriteOutcome } from "@quorate/core-config";
import {
  CommandApplier,
  type Mastership,
  RecordsCache,
  type RecordsCommit,
  Upkeep,
  type VmsLoop,
} from "@quorate/core-vm";
import type { LoopProcess } from "../processes/loop-process.ts";
import { afterMs, request } from "./requests.ts";
import type { ReadAnswer, RecordsService } from "./service.ts";

/** As in services/failover-actuator. */
const READ_LIMIT_MS = 3000;
const COMMIT_LIMIT_MS = 6500;
const RETRY_MS = 2000;
const FETCH_MAX_MS = 30;

/** `term` is that of the master that answered. */
export type CommitAnswer = { outcome: WriteOutcome; term: number };

/** Reads, commits and reconciles the cluster's records for one incarnation of an actuator, with the real decisions. */
export class RecordsClient {
  readonly cache: RecordsCache;
  private readonly process: LoopProcess;
  private readonly find: (node: NodeId) => RecordsService | null;
  private readonly applier: CommandApplier;
  private readonly upkeep: Upkeep;
  private readonly jobs: readonly Job[];
  private quorum: Mastership = { leader: null, term: 0 };
  /** Changes whenever the pending retry of a read is cancelled. */
  private retryId = 0;

  constructor(process: LoopProcess, loop: VmsLoop, find: (node: NodeId) => RecordsService | null) {
    this.process = process;
    this.find = find;
    this.cache = new RecordsCache(loop);
    this.applier = new CommandApplier(loop);
    this.upkeep = new Upkeep(loop, this.cache);
    this.jobs = [
      new Job(process, (ended) => this.applyAll(ended)),
      new Job(process, (ended) => this.storeAll(ended)),
    ];
    this.cache.requireBeforePlacing();
    this.refresh();
  }

  onQuorum({ leader, term }: Mastership): void {
    if (leader === this.quorum.leader && term === this.quorum.term) return;
    this.quorum = { leader, term };
    if (leader !== null) this.refresh();
  }

  onNotice(ref: RecordsRef): void {
    if (this.cache.lacks(ref)) this.refresh();
  }

  /** It is called whenever a report or the cluster's records have changed. */
  review(): void {
    for (const job of this.jobs) job.run();
  }

  read(ended: (hasFailed: boolean) => void): void {
    const { cache, process, find } = this;
    const { leader } = this.quorum;
    const node = leader ?? process.host.id;
    const since = cache.ref;
    const take = (answer: ReadAnswer | null) => {
      if (answer === null || typeof answer === "string") return ended(true);
      if (cache.ref !== since) return this.read(ended);
      if ((answer.delta !== null || leader !== null) && cache.take(answer) !== null) this.review();
      ended(false);
    };
    request<RecordsService, ReadAnswer>(
      process,
      { node, find, limitMs: READ_LIMIT_MS },
      (service, reply) => service.read(since, reply),
      take,
    );
  }

  /** The answer is null if none came. */
  commit(body: RecordsCommit, ended: (answer: CommitAnswer | null) => void): void {
    const { process, find } = this;
    request<RecordsService, CommitAnswer>(
      process,
      { node: this.quorum.leader ?? process.host.id, find, limitMs: COMMIT_LIMIT_MS },
      (service, reply) => service.commit(body, (outcome, term) => reply({ outcome, term })),
      (answer) => {
        const isDecided = answer?.outcome === "committed" || answer?.outcome === "conflict";
        if (isDecided) this.refresh(() => ended(answer));
        else ended(answer);
      },
    );
  }

  commitGrace(grace: LeaseGrace): void {
    const body = this.cache.graceCommitOf(grace);
    if (body !== null) this.commit(body, () => {});
  }

  commitProofs(proofs: StoredProofs, isOptional: boolean): void {
    this.commit(this.cache.proofsCommitOf(proofs, isOptional), () => {});
  }

  private refresh(ended = () => {}): void {
    this.retryId += 1;
    this.read((hasFailed) => {
      const retryMs = this.cache.afterRead(this.quorum, hasFailed);
      if (retryMs !== null) {
        const id = (this.retryId += 1);
        afterMs(this.process, retryMs, () => {
          if (this.retryId === id) this.refresh();
        });
      }
      ended();
    });
  }

  private applyAll(ended: (isDone: boolean) => void): void {
    const { applier, process } = this;
    if (!applier.isReady) return ended(false);
    const pending = applier.pending();
    const next = (isAllDone: boolean): void => {
      const desired = pending.shift();
      if (desired === undefined) return ended(isAllDone);
      const preparation = applier.prepare(desired);
      const fetchMs = preparation.needsDefinition
        ? process.host.random("records").between(1, FETCH_MAX_MS)
        : 0;
      afterMs(process, fetchMs, () => next(applier.apply(preparation, {}) !== "try-again" && isAllDone));
    };
    next(true);
  }

  private storeAll(ended: (isDone: boolean) => void): void {
    const commit = this.upkeep.begin();
    if (commit === null) return ended(true);
    for (const entry of commit.entries) commit.add(entry, null);
    this.commit(this.cache.commitOf(commit.basis, commit.changes, "upkeep"), (answer) =>
      ended(answer?.outcome === "committed"),
    );
  }
}

/** `BackgroundJob` on simulated time. */
class Job {
  private readonly process: LoopProcess;
  private readonly pass: (ended: (isDone: boolean) => void) => void;
  private isRunning = false;
  private isDue = false;
  private passes = 0;

  constructor(process: LoopProcess, pass: (ended: (isDone: boolean) => void) => void) {
    this.process = process;
    this.pass = pass;
  }

  run(): void {
    this.isDue = true;
    if (this.isRunning) return;
    this.isRunning = true;
    const number = (this.passes += 1);
    const ended = (isDone: boolean) => {
      this.isRunning = false;
      if (this.isDue) return this.run();
      if (isDone) return;
      afterMs(this.process, RETRY_MS, () => {
        if (this.passes === number) this.run();
      });
    };
    afterMs(this.process, 0, () => {
      this.isDue = false;
      this.pass(ended);
    });
  }
}
