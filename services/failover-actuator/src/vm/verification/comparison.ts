import { setTimeout as delay } from "node:timers/promises";
import { type CopyQuestion, QuorateError, type Span, type VerificationProgress } from "@quorate/contracts";
import {
  bytesOf,
  type CompareAnswer,
  compareCopies,
  type Comparison,
  type DifferingBlock,
  remainingMsOf,
  type Sample,
  withSample,
} from "@quorate/core-vm";

const POLL_MS = 500;
/** A service that restarts, or a host whose absence is not noticed yet, fails a request. */
const ATTEMPTS = 10;
const RETRY_MS = 3000;

/** This host's copy, and the other one. */
export interface CopyPair {
  /** Whether both are current and connected. Throws QuorateError if they will never be again. */
  isComparable(): boolean;
  askOwn(question: CopyQuestion): Promise<string[]>;
  askOther(question: CopyQuestion, timeoutMs?: number): Promise<string[]>;
}

/** Carries out the requests of the core's comparison. It pauses while the copies cannot be compared. */
export class ComparisonRun {
  readonly #pair: CopyPair;
  readonly #signal: AbortSignal;
  #samples: readonly Sample[] = [];
  #percent = 0;
  #isWaiting = false;

  constructor(pair: CopyPair, signal: AbortSignal) {
    this.#pair = pair;
    this.#signal = signal;
  }

  get progress(): Omit<VerificationProgress, "isRepair"> {
    const remainingMs = this.#isWaiting ? undefined : remainingMsOf(this.#samples);
    return { percent: this.#percent, remainingMs, isWaiting: this.#isWaiting };
  }

  async compare(
    spans: readonly Span[],
    onFound?: (blocks: readonly DifferingBlock[]) => Promise<void>,
  ): Promise<Comparison> {
    const steps = compareCopies(spans);
    let step = steps.next();
    while (step.done !== true) {
      const request = step.value;
      let answer: CompareAnswer;
      if (request.kind === "progress") this.#advance(request.doneBytes, bytesOf(spans));
      else if (request.kind === "found") await onFound?.(request.blocks);
      else answer = await this.whileComparable(() => this.#askBoth(request));
      step = steps.next(answer);
    }
    return step.value;
  }

  /** Repeats `work` until it succeeds with copies that are comparable before and after it. */
  async whileComparable<Result>(work: () => Promise<Result>): Promise<Result> {
    for (let failures = 0; ;) {
      await this.untilComparable();
      try {
        const result = await work();
        if (this.#pair.isComparable()) return result;
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        await delay(RETRY_MS, null, { signal: this.#signal });
        if (this.#pair.isComparable()) failures += 1;
        if (failures === ATTEMPTS) throw error;
      }
    }
  }

  /** Asks DRBD itself, because the hosts' reports may not show a disconnect yet. */
  async untilConnected(): Promise<void> {
    await this.whileComparable(() => this.#askBoth({ kind: "settle" }));
  }

  async untilComparable(): Promise<void> {
    this.#signal.throwIfAborted();
    while (!this.#pair.isComparable()) {
      [this.#isWaiting, this.#samples] = [true, []];
      await delay(POLL_MS, null, { signal: this.#signal });
    }
    this.#isWaiting = false;
  }

  #askBoth(question: CopyQuestion): Promise<[string[], string[]]> {
    return Promise.all([this.#pair.askOwn(question), this.#pair.askOther(question)]);
  }

  #advance(doneBytes: number, totalBytes: number): void {
    this.#percent = Math.floor((100 * doneBytes) / totalBytes);
    this.#samples = withSample(this.#samples, {
      atMs: performance.now(),
      missingBytes: totalBytes - doneBytes,
    });
  }
}
