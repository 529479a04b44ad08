import type { Decision, NodeId } from "@quorate/contracts";
import { isCorruption, type JournalStore } from "@quorate/journal-file";

export interface IntakeOptions {
  node: NodeId;
  bootId: string;
  /**
   * Reopens the journal, and throws if the disk does not allow it. A non-null `knownDamage` is the reason to set the
   * old file aside.
   */
  open(knownDamage: string | null): JournalStore;
  /** Called when the disk starts to refuse writes, and with null when it accepts them again. */
  onDisk(problem: string | null): void;
  /** Called when decisions were lost and cannot be resent. */
  onGap(run: string, service: string, first: number, last: number): void;
}

/**
 * How many decisions are buffered while the disk refuses writes. Beyond that the oldest are dropped, and the gap is
 * recorded.
 */
export const MAX_BUFFERED_DECISIONS = 5000;
/** Decisions that arrive within this time are written in one transaction. */
const BATCH_DELAY_MS = 20;
const RETRY_MS = 2000;
/** The delay from a commit to its fsync, which keeps the fsync away from a failover that needs the disk. */
const SYNC_AFTER_MS = 1000;
const PRUNE_EVERY_ROWS = 500;

/** Receives decisions, drops duplicates and detects gaps by their sequence numbers, and writes them in batches. */
export class Intake {
  readonly #options: IntakeOptions;
  readonly #newest = new Map<string, number>();
  readonly #waiting: Decision[] = [];
  /** The decisions that were dropped from the full buffer, by run. */
  readonly #dropped = new Map<string, { service: string; first: number; last: number }>();
  #store: JournalStore | null;
  #timer: NodeJS.Timeout | undefined;
  #syncTimer: NodeJS.Timeout | undefined;
  #rowsSincePrune = 0;
  #problem: string | null = null;
  /** The evaluator's last term, view and config version. They are added to decisions that lack them. */
  #context: Pick<Decision, "term" | "view" | "config"> = { term: null, view: null, config: null };
  #listener: (decision: Decision) => void = () => undefined;
  #given = 0;
  #written = 0;

  constructor(store: JournalStore | null, options: IntakeOptions) {
    this.#store = store;
    this.#options = options;
    this.#loadSequenceNumbers(store);
  }

  get problem(): string | null {
    return this.#problem;
  }

  /** The decisions that are not on disk yet, oldest first. */
  get waiting(): readonly Decision[] {
    return this.#waiting;
  }

  get counters(): { given: number; written: number } {
    return { given: this.#given, written: this.#written };
  }

  /** Returns the highest sequence number of a run that is written or buffered, or 0 for a new run. */
  newestOf(run: string): number {
    return this.#newest.get(run) ?? 0;
  }

  /** Sets the listener that is called for each decision as it arrives. */
  onReceived(listener: (decision: Decision) => void): void {
    this.#listener = listener;
  }

  /**
   * Handles a run's `hello`, and returns the number after which it should send. Decisions that it no longer buffers and
   * that never arrived are reported as lost.
   */
  handleHello(run: string, service: string, oldest: number): number {
    const known = this.newestOf(run);
    if (oldest > known + 1) {
      this.#options.onGap(run, service, known + 1, oldest - 1);
      this.#newest.set(run, oldest - 1);
    }
    return this.newestOf(run);
  }

  take(decision: Decision): void {
    const known = this.newestOf(decision.run);
    if (decision.seq <= known) return;
    if (decision.seq > known + 1)
      this.#options.onGap(decision.run, decision.service, known + 1, decision.seq - 1);
    this.#newest.set(decision.run, decision.seq);
    if (decision.service === "quorum-evaluator") {
      const { term, view, config } = decision;
      this.#context = { term, view, config };
    }
    this.#given += 1;
    const stamped = {
      ...decision,
      term: decision.term ?? this.#context.term,
      view: decision.view ?? this.#context.view,
      config: decision.config ?? this.#context.config,
    };
    this.#waiting.push(stamped);
    this.#listener(stamped);
    if (this.#waiting.length > MAX_BUFFERED_DECISIONS) {
      const lost = this.#waiting.shift();
      if (lost !== undefined) this.#noteDropped(lost);
    }
    this.#schedule(this.#problem === null ? BATCH_DELAY_MS : RETRY_MS);
  }

  /** Runs periodically. It reopens the journal if its file was removed, and retries buffered writes. */
  maintain(): void {
    if (this.#store !== null && !this.#store.isInPlace()) this.#reopen();
    if (this.#waiting.length > 0) this.#write();
  }

  /** Writes the buffered decisions, syncs the file and closes it. */
  async close(): Promise<void> {
    clearTimeout(this.#timer);
    clearTimeout(this.#syncTimer);
    this.#write();
    const store = this.#store;
    if (store === null) return;
    await store.sync().catch(() => undefined);
    store.close();
    this.#store = null;
  }

  #noteDropped({ run, service, seq }: Decision): void {
    this.#dropped.set(run, { service, first: this.#dropped.get(run)?.first ?? seq, last: seq });
  }

  /** The report is a decision too, so it waits until the buffer has space. */
  #reportDropped(): void {
    const dropped = [...this.#dropped];
    this.#dropped.clear();
    for (const [run, { service, first, last }] of dropped) this.#options.onGap(run, service, first, last);
  }

  #schedule(afterMs: number): void {
    if (this.#timer !== undefined) return;
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      this.#write();
    }, afterMs);
  }

  #write(): void {
    if (this.#store === null) this.#reopen();
    const store = this.#store;
    if (store === null) return this.#schedule(RETRY_MS);
    const batch = [...this.#waiting];
    if (batch.length === 0) return;
    try {
      store.insert(batch);
    } catch (error) {
      if (isCorruption(error)) this.#reopen((error as Error).message);
      else this.#setProblem((error as Error).message);
      return this.#schedule(RETRY_MS);
    }
    this.#waiting.splice(0, batch.length);
    this.#written += batch.length;
    this.#setProblem(null);
    this.#reportDropped();
    this.#pruneIfDue(store, batch.length);
    this.#syncTimer ??= setTimeout(() => {
      this.#syncTimer = undefined;
      store.sync().catch((error: unknown) => this.#setProblem((error as Error).message));
    }, SYNC_AFTER_MS);
  }

  #pruneIfDue(store: JournalStore, rows: number): void {
    this.#rowsSincePrune += rows;
    if (this.#rowsSincePrune < PRUNE_EVERY_ROWS) return;
    this.#rowsSincePrune = 0;
    try {
      store.prune(Date.now());
    } catch {
      // Pruning is retried after the next `PRUNE_EVERY_ROWS` rows.
    }
  }

  #reopen(knownDamage: string | null = null): void {
    try {
      this.#store?.close();
    } catch {
      // The old store is broken, and is replaced anyway.
    }
    try {
      this.#store = this.#options.open(knownDamage);
    } catch (error) {
      this.#store = null;
      this.#setProblem((error as Error).message);
    }
    this.#loadSequenceNumbers(this.#store);
  }

  #loadSequenceNumbers(store: JournalStore | null): void {
    if (store === null) return;
    for (const [run, newest] of store.newestByRun(this.#options.bootId)) {
      this.#newest.set(run, Math.max(newest, this.newestOf(run)));
    }
  }

  #setProblem(problem: string | null): void {
    if (problem === this.#problem) return;
    const before = this.#problem;
    this.#problem = problem;
    // Only a change between working and failing is reported, not each new error message.
    if ((before === null) !== (problem === null)) this.#options.onDisk(problem);
  }
}
