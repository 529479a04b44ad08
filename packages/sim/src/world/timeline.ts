import { EventQueue } from "./event-queue.ts";
import { type Noise, QUIET } from "../schedule.ts";

const TRACE_LIMIT = 200_000;

/**
 * A time before every instant. It is not 0 because V8 would then type the field as a small integer, and deoptimise all
 * code that reads it when the first large timestamp is stored.
 */
export const BEFORE_START_US = Number.NEGATIVE_INFINITY;

export type TimelineOptions = {
  tokenUs: number;
  noiseSeed: number;
  /** Applies until the fault phase ends at `faultUs`. */
  noise: Noise;
  faultUs: number;
  trace: boolean;
  /** Receives each trace line as it is logged, without its timestamp. */
  listen?: (line: string) => void;
};

/** The part of the timeline that every component needs. */
export type Time = Pick<Timeline, "at" | "after"> & { readonly nowUs: number };

/**
 * Simulated real time. It runs events in order, through the fault phase and then the healing phase, and collects the
 * trace.
 */
export class Timeline {
  nowUs = 0;
  events = 0;
  /** True during the fault phase. */
  inFaultPhase = true;
  /** False after the fault `no-grace`. */
  commitsGrace = true;
  readonly tokenUs: number;
  readonly noiseSeed: number;
  readonly faultsEndUs: number;
  /** The number of faults that took effect, by kind. */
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
    return this.inFaultPhase ? this.options.noise : QUIET;
  }

  /**
   * Makes pending microtasks run before time advances. The real gate needs this because it uses JavaScript promises.
   */
  drainMicrotasks(): void {
    this.microtasks = true;
  }

  countFault(kind: string): void {
    this.faults.set(kind, (this.faults.get(kind) ?? 0) + 1);
  }

  /**
   * Adds a line to the trace. The text is built only if something reads it; a failed run is repeated with tracing on.
   */
  log(text: () => string): void {
    const { trace, listen } = this.options;
    if (!trace && listen === undefined) return;
    const line = text();
    listen?.(line);
    if (!trace) return;
    if (this.trace.length >= TRACE_LIMIT) this.trace.splice(0, TRACE_LIMIT / 2);
    this.trace.push(`${(this.nowUs / 1e6).toFixed(6)} ${line}`);
  }

  /** A hash that is equal for identical runs. */
  get digest(): string {
    return `${this.events}-${(this.hash >>> 0).toString(16)}`;
  }

  /** Runs events until `endUs`, or until `isOver` returns true. */
  protected async pass(
    endUs: number,
    isOver: () => boolean,
    crashed: (stack: string) => void,
  ): Promise<void> {
    // This is the run's only yield to the event loop. It lets a caller that runs many seeds handle I/O between them.
    await new Promise((resolve) => setImmediate(resolve));
    while (!isOver()) {
      const event = this.queue.pop(endUs);
      if (event === undefined) break;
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
        // The callback runs once the microtask queue is empty, without an iteration of the event loop.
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
