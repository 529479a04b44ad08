import { randomUUID } from "node:crypto";
import { EventEmitter, once } from "node:events";
import {
  assertNever,
  MAINTENANCE_KEY,
  vmSubject,
  type NodeId,
  QuorateError,
  RecordsNoticeSchema,
  type RecordsRef,
  type RecordsStatus,
  type RecordsSync,
  type RecordWrite,
  isSameJson,
} from "@quorate/contracts";
import {
  compareRecordsRefs,
  createRecordsState,
  type RecordsCluster,
  type RecordsEffect,
  type RecordsInput,
  type RecordsState,
  stepRecords,
  type WriteOutcome,
} from "@quorate/core-config";
import { type Bus, LoopClock, monotonicUs } from "@quorate/runtime";
import type { RecordsFile } from "./records-file.ts";

const SERVICE = "config-distributor";
const REQUEST_TIMEOUT_MS = 2000;
/** A host that missed the notice of a commit learns of it after this time. */
const NOTICE_MS = 10_000;
const SWEEP_MS = 3600_000;
const WAKE_LIMIT_US = 3600_000_000;

/** Commits the unchanged configuration as a new version. Returns the term of the commit, or null if it failed. */
export type Barrier = () => Promise<number | null>;

/** The shell that connects the core of the cluster's VM records to the disk and the bus. */
export class Records {
  readonly #bus: Bus;
  readonly #file: RecordsFile;
  readonly #barrier: Barrier;
  readonly #clock = new LoopClock();
  readonly #steps = new EventEmitter().setMaxListeners(0);
  readonly #replies = new Map<number, (status: RecordsStatus | null) => void>();
  readonly #answers = new Map<number, (outcome: WriteOutcome) => void>();
  readonly #timers: NodeJS.Timeout[];
  readonly #fetching = new Map<NodeId, Promise<void>>();
  #state: RecordsState;
  #nextId = 1;
  #isClosed = false;

  constructor(bus: Bus, file: RecordsFile, barrier: Barrier) {
    this.#bus = bus;
    this.#file = file;
    this.#barrier = barrier;
    this.#state = createRecordsState(bus.nodeId, randomUUID().slice(0, 13), file.load());
    this.#timers = [setInterval(() => this.#notify(), NOTICE_MS), setInterval(() => this.#sweep(), SWEEP_MS)];
  }

  get state(): Readonly<RecordsState> {
    return this.#state;
  }

  /** The ref of the records stored on this host, or null if there are none. */
  get ref(): RecordsRef | null {
    return this.#state.stored.table?.ref ?? null;
  }

  follow(cluster: RecordsCluster): void {
    if (!isSameJson(cluster, this.#state.cluster)) this.#input({ kind: "cluster", cluster });
  }

  onStep(listener: () => void): void {
    this.#steps.on("step", listener);
  }

  /** Resolves when the condition holds after a step, or after `limitMs`. */
  async until(condition: () => boolean, limitMs: number): Promise<void> {
    const signal = AbortSignal.timeout(limitMs);
    while (!condition() && !signal.aborted)
      await once(this.#steps, "step", { signal }).catch(() => undefined);
  }

  /**
   * Fetches the records of host `from` if this host lacks `ref`. Returns whether it has `ref` or a newer state
   * afterwards.
   */
  async catchUp(from: NodeId, ref: RecordsRef | null): Promise<boolean> {
    const has = () => compareRecordsRefs(this.ref, ref) >= 0;
    // A fetch in progress may have been sent before `ref` was written, so a second one may be needed.
    if (!has()) await this.#fetching.get(from);
    if (!has()) await this.#fetch(from);
    return has();
  }

  async sync(sync: RecordsSync): Promise<RecordsStatus | null> {
    await this.catchUp(sync.from, sync.ref);
    const id = this.#nextId++;
    return await new Promise((resolve) => {
      this.#replies.set(id, resolve);
      this.#input({ kind: "sync", id, sync });
    });
  }

  propose(writes: readonly RecordWrite[], isOptional: boolean): Promise<WriteOutcome> {
    const id = this.#nextId++;
    return new Promise((resolve) => {
      this.#answers.set(id, resolve);
      this.#input({ kind: "propose", id, writes, isOptional });
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#clock.stop();
    for (const timer of this.#timers) clearInterval(timer);
    this.#file.close();
  }

  #input(input: RecordsInput): void {
    if (this.#isClosed) return;
    const nowUs = monotonicUs();
    const { state, effects, wakeAtUs } = stepRecords(this.#state, input, nowUs, this.#file);
    this.#state = state;
    this.#clock.wakeAfter(Math.min(wakeAtUs - nowUs, WAKE_LIMIT_US), this.#tick);
    for (const effect of effects) this.#perform(effect);
    this.#steps.emit("step");
  }

  readonly #tick = () => this.#input({ kind: "tick" });

  #perform(effect: RecordsEffect): void {
    switch (effect.kind) {
      case "ask": {
        const { to: node, ask, sync } = effect;
        const asked = orNull(this.#bus.request(SERVICE, "records-sync", node, sync, REQUEST_TIMEOUT_MS));
        void asked.then((answer) =>
          this.#input({
            kind: "status",
            node,
            ask,
            status: answer?.status ?? null,
            isRefusal: answer?.status === null,
          }),
        );
        return;
      }
      case "reply":
        this.#replies.get(effect.id)?.(effect.status);
        this.#replies.delete(effect.id);
        return;
      case "answer":
        this.#answers.get(effect.id)?.(effect.outcome);
        this.#answers.delete(effect.id);
        return;
      case "fetch":
        void this.#fetch(effect.from).then(() => this.#input({ kind: "fetch-ended" }));
        return;
      case "barrier":
        void this.#barrier().then((term) => this.#input({ kind: "barrier-ended", ref: effect.ref, term }));
        return;
      case "committed":
        return this.#notify();
      default:
        assertNever(effect);
    }
  }

  #fetch(from: NodeId): Promise<void> {
    const running =
      this.#fetching.get(from) ?? orNull(this.#transfer(from)).then(() => void this.#fetching.delete(from));
    this.#fetching.set(from, running);
    return running;
  }

  async #transfer(from: NodeId): Promise<void> {
    const { delta } = await this.#bus.request(
      SERVICE,
      "records-get",
      from,
      { since: this.ref },
      REQUEST_TIMEOUT_MS,
    );
    if (delta === null) return;
    let digests = [...new Set(delta.entries.flatMap(({ documents }) => documents))];
    for (;;) {
      if (this.#isClosed) return;
      digests = digests.filter((digest) => this.#file.readText(digest) === null);
      if (digests.length === 0) break;
      const { texts } = await this.#bus.request(
        SERVICE,
        "records-documents",
        from,
        { digests },
        REQUEST_TIMEOUT_MS,
      );
      // A text that the source has lost must not keep this host from getting all other records, or the configuration.
      if (texts.length === 0) break;
      if (this.#isClosed || !this.#file.addTexts(texts)) return;
    }
    this.#input({ kind: "delta", delta });
  }

  #notify(): void {
    const table = this.#state.leading?.committed;
    if (table == null) return;
    const notice = { ref: table.ref, maintenance: table.entries.get(MAINTENANCE_KEY)?.version };
    const { clusterName, nodeId } = this.#bus;
    this.#bus.publish(vmSubject(clusterName, nodeId, "records"), RecordsNoticeSchema, notice);
  }

  #sweep(): void {
    const { stored, leading } = this.#state;
    const entries = [stored.table, leading?.committed].flatMap((table) => [
      ...(table?.entries.values() ?? []),
    ]);
    this.#file.sweep(new Set(entries.flatMap(({ documents }) => documents)));
  }
}

async function orNull<Answer>(asked: Promise<Answer>): Promise<Answer | null> {
  try {
    return await asked;
  } catch (error) {
    if (error instanceof QuorateError) return null;
    throw error;
  }
}
