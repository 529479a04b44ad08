import { seededRandom } from "@quorate/testing";
import { EventQueue } from "./event-queue.ts";

/** The clock, the random numbers and the findings of one run. */
export class Simulation {
  nowUs = 0;
  /** While this is set, operations are sometimes slow, fail or get lost. */
  hasFaults = false;
  readonly violations: string[] = [];
  /** Null unless it was asked for, because formatting it would take most of a run's time. */
  readonly log: string[] | null;
  readonly random: () => number;
  readonly #queue = new EventQueue();
  #lastNumber = 0;

  constructor(seed: number, hasLog: boolean) {
    this.random = seededRandom(seed);
    this.log = hasLog ? [] : null;
  }

  get time(): string {
    return (this.nowUs / 1e6).toFixed(3);
  }

  nextNumber(): number {
    this.#lastNumber += 1;
    return this.#lastNumber;
  }

  chance(probability: number): boolean {
    return this.random() < probability;
  }

  fault(probability: number): boolean {
    return this.hasFaults && this.chance(probability);
  }

  pick<Item>(items: readonly Item[]): Item | undefined {
    return items[Math.floor(this.random() * items.length)];
  }

  betweenUs(leastMs: number, mostMs: number): number {
    return Math.round(1000 * (leastMs + this.random() * (mostMs - leastMs)));
  }

  /** The time that a message or an operation takes. */
  delayUs(): number {
    if (this.fault(0.02)) return this.betweenUs(500, 5000);
    return this.fault(0.15) ? this.betweenUs(30, 500) : this.betweenUs(1, 30);
  }

  after(delayUs: number, act: () => void): void {
    this.#queue.add(this.nowUs + delayUs, act);
  }

  /** Stops at the first violation, so that the log ends with its cause. */
  runFor(durationUs: number): void {
    const endUs = this.nowUs + durationUs;
    while (this.violations.length === 0) {
      const event = this.#queue.takeUntil(endUs);
      if (event === null) break;
      this.nowUs = event.atUs;
      event.act();
    }
    if (this.violations.length === 0) this.nowUs = endUs;
  }
}
