/** Summarizes one guest's answers over a window of time. */
import { type Silence, SilenceMeter } from "./silence.ts";

export type GuestAnswer = { guest: string; run: string; number: number; sentMs: number; atMs: number };

type RunReport = {
  run: string;
  firstMs: number;
  /** When the last request that this run answered was sent, and when its last answer arrived. */
  lastSentMs: number;
  lastMs: number;
};

export type GuestReport = {
  guest: string;
  answers: number;
  /** The number of answers which reported that the write had failed. */
  refusals: number;
  silence: Pick<Silence, "longestMs" | "fromMs" | "open">;
  /** In the order of their first answers. */
  runs: RunReport[];
  /** Pairs of runs that were active at once: one answered a request that was sent after the other's first answer. */
  overlaps: { runs: [string, string]; fromMs: number; toMs: number }[];
  /** Numbers that were returned more than once, by any run. */
  repeated: number[];
};

export class GuestTally {
  readonly #guest: string;
  readonly #fromMs: number;
  readonly #runs = new Map<string, RunReport>();
  readonly #numbers = new Set<number>();
  readonly #repeated: number[] = [];
  readonly #silence: SilenceMeter;
  #refusals = 0;

  constructor(guest: string, fromMs: number) {
    this.#guest = guest;
    this.#fromMs = fromMs;
    this.#silence = new SilenceMeter(fromMs);
  }

  take({ run, number, sentMs, atMs }: GuestAnswer): void {
    if (atMs < this.#fromMs) return;
    this.#silence.mark(atMs);
    if (this.#numbers.has(number)) this.#repeated.push(number);
    this.#numbers.add(number);
    const { firstMs = atMs, lastSentMs = sentMs, lastMs = atMs } = this.#runs.get(run) ?? {};
    this.#runs.set(run, {
      run,
      firstMs,
      lastSentMs: Math.max(lastSentMs, sentMs),
      lastMs: Math.max(lastMs, atMs),
    });
  }

  refused(): void {
    this.#refusals += 1;
  }

  report(toMs: number): GuestReport {
    const silence = this.#silence.report(toMs);
    const runs = [...this.#runs.values()];
    return {
      guest: this.#guest,
      answers: silence.answers,
      refusals: this.#refusals,
      silence,
      runs,
      overlaps: overlapsOf(runs),
      repeated: [...this.#repeated],
    };
  }
}

function overlapsOf(runs: readonly RunReport[]): GuestReport["overlaps"] {
  return runs.flatMap((earlier, index) =>
    runs
      .slice(index + 1)
      // A request sent before the later run's first answer proves nothing, because its answer may have been delayed.
      .filter((later) => earlier.lastSentMs > later.firstMs)
      .map((later) => ({
        runs: [earlier.run, later.run] as [string, string],
        fromMs: later.firstMs,
        toMs: Math.min(earlier.lastMs, later.lastMs),
      })),
  );
}
