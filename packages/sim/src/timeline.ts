import { EventQueue } from "./event-queue.ts";
import { type Noise, QUIET } from "./schedule.ts";

const TRACE_LIMIT = 200_000;

/**
 * Before every instant. Not 0: V8 takes a field that begins so for a small integer, and throws away all code that has read it
 * when the first real instant comes.
 */
export const LONG_AGO_US = Number.NEGATIVE_INFINITY;

export type TimelineOptions = {
  tokenUs: number;
  noiseSeed: number;
  /** Until the faults are over, at `faultUs`. */
  noise: Noise;
  faultUs: number;
  trace: boolean;
  /** Hears every line of the story as it is told, without its time. */
  listen?: (line: string) => void;
};

/** What every part of the world needs of it. */
export type Time = Pick<Timeline, "at" | "after"> & { readonly nowUs: number };

/** Real time: one event after the other, first with faults and then without, and the story that is told of them. */
export class Timeline {
  nowUs = 0;
  events = 0;
  /** Until the faults are over. */
  faulty = true;
  readonly tokenUs: number;
  readonly noiseSeed: number;
  readonly faultsEndUs: number;
  /** What truly struck, by kind. */
  readonly faults = new Map<string, number>();
  readonly trace: string[] = [];
  private readonly options: TimelineOptions;
  private readonly queue = new EventQueue<() => void>();
  private hash = 0x811c9dc5;
  private microtasks = false;

  constructor(options: TimelineOptions) {
    this.options = options;
    this.tokenUs = options.tokenUs;
    this.noiseSeed = options.noiseSeed;
    this.faultsEndUs = options.faultUs;
  }

  at(atUs: number, run: () => void): void {
    this.queue.push(Math.max(atUs, this.nowUs), run);
  }

  after(delayUs: number, run: () => void): void {
    this.at(this.nowUs + delayUs, run);
  }

  noise(): Noise {
    return this.faulty ? this.options.noise : QUIET;
  }

  /** The real gate is made of promises: what it does at this instant is waited for before time goes on. */
  drainMicrotasks(): void {
    this.microtasks = true;
  }

  struck(kind: string): void {
    this.faults.set(kind, (this.faults.get(kind) ?? 0) + 1);
  }

  /** A line of the story. Costs nothing while nobody reads it: a run that went wrong is run again. */
  tell(text: () => string): void {
    const { trace, listen } = this.options;
    if (!trace && listen === undefined) return;
    const line = text();
    listen?.(line);
    if (!trace) return;
    if (this.trace.length >= TRACE_LIMIT) this.trace.splice(0, TRACE_LIMIT / 2);
    this.trace.push(`${(this.nowUs / 1e6).toFixed(6)} ${line}`);
  }

  /** Equal for equal runs. */
  get digest(): string {
    return `${this.events}-${(this.hash >>> 0).toString(16)}`;
  }

  /** Lets time go on until `endUs`, or until it is over before. */
  protected async pass(
    endUs: number,
    isOver: () => boolean,
    crashed: (stack: string) => void,
  ): Promise<void> {
    // The last turn of the event loop until the end: whoever runs many seeds answers between them.
    await new Promise((resolve) => setImmediate(resolve));
    while (!isOver()) {
      const event = this.queue.pop();
      if (event === undefined || event.atUs > endUs) break;
      this.nowUs = event.atUs;
      this.events += 1;
      this.mix(event.atUs);
      try {
        event.payload();
      } catch (error) {
        const { stack } = error as Error;
        crashed(stack ?? String(error));
      }
      while (this.microtasks) {
        this.microtasks = false;
        // Comes when no microtask is left, and costs no turn of the event loop.
        await new Promise<void>((resolve) => process.nextTick(resolve));
      }
    }
    if (!isOver()) this.nowUs = endUs;
  }

  private mix(value: number): void {
    this.hash = Math.imul(this.hash ^ (value | 0), 0x01000193);
    this.hash ^= this.hash >>> 15;
  }
}
