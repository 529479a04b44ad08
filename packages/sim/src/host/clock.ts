import { CLOCK_RATE_ERROR } from "@quorate/contracts";
import type { Random } from "../random.ts";

/**
 * Each clock deviates by slightly less than half of `CLOCK_RATE_ERROR` (rho), so any two clocks differ by at most rho.
 */
const RATE_SPREAD = (CLOCK_RATE_ERROR / 2) * 0.99;

/** Maps real time to one host's CLOCK_MONOTONIC. The rate is constant within a boot. */
export class HostClock {
  readonly rate: number;
  private offsetUs: number;

  constructor(rate: number, offsetUs: number) {
    this.rate = rate;
    this.offsetUs = offsetUs;
  }

  /**
   * Draws a random clock. The fastest and slowest allowed rates are the most likely, because they expose margins that
   * are too thin.
   */
  static drawn(random: Random, nowUs: number, localUs: number): HostClock {
    const side = random.pick([-1, -1, 1, 1, 0, random.next() * 2 - 1]);
    const rate = 1 + side * RATE_SPREAD;
    return new HostClock(rate, localUs - Math.floor(nowUs * rate));
  }

  localUs(nowUs: number): number {
    return Math.floor(nowUs * this.rate) + this.offsetUs;
  }

  /** The first instant of real time at which this clock reads `localUs` or later. */
  realUs(localUs: number): number {
    return Math.ceil((localUs - this.offsetUs) / this.rate);
  }

  /** Converts a duration on this clock to real time. */
  realDurationUs(durationUs: number): number {
    return Math.ceil(durationUs / this.rate);
  }

  /** Accounts for a suspension of the host, during which the clock does not advance. */
  suspend(durationUs: number): void {
    this.offsetUs -= Math.floor(durationUs * this.rate);
  }
}
