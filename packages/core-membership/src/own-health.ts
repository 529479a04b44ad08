import type { Timing } from "./timing.ts";

/**
 * Local health awareness, as in Lifeguard. A node whose own loop ran late cannot tell a silent peer from its own stall,
 * so it suspects itself first. Time in which it was not listening does not count as a peer's silence (`blindUs`), and
 * for a while all timeouts are stretched by a factor of up to three (`timeoutMultiplier`). Safety does not depend on this,
 * because leases and promises expire by the clock whatever membership concludes.
 */
export interface OwnHealth {
  readonly lastTickUs: number;
  /** When the next tick is due. */
  readonly nextTickUs: number;
  /** The total time so far during which the loop should have run and did not. It never decreases. */
  readonly blindUs: number;
  /** The multiplier for the suspect and failure timeouts, from 1 (healthy) to `TIMEOUT_MULTIPLIER_MAX`. */
  readonly timeoutMultiplier: number;
  /** The worst lateness since the start, and how often the loop was late. */
  readonly worstLateUs: number;
  readonly lateCount: number;
}

export const TIMEOUT_MULTIPLIER_MAX = 3;

/** The time in which the timeout multiplier falls from its maximum back to 1, in tokens. */
const RECOVERY_TOKENS = 20;

/**
 * The arrival time to credit a datagram with. One that is read while the loop is overdue may have waited in the socket
 * since the stall began, so it proves nothing about later. Reporting it as fresh would hide from the sender a link that
 * failed meanwhile.
 */
export function earliestArrivalUs(health: OwnHealth, timing: Timing, receivedAtUs: number): number {
  return Math.min(receivedAtUs, health.nextTickUs + timing.tickUs);
}

export function healthyAt(nowUs: number): OwnHealth {
  return {
    lastTickUs: nowUs,
    nextTickUs: nowUs,
    blindUs: 0,
    timeoutMultiplier: 1,
    worstLateUs: 0,
    lateCount: 0,
  };
}

/** Updates the loop's health at a tick. `lateUs` is 0 when the tick came within `tickUs` of its due time. */
export function tickHealth(
  health: OwnHealth,
  nowUs: number,
  timing: Timing,
): { health: OwnHealth; lateUs: number } {
  const passedUs = Math.max(0, nowUs - health.lastTickUs);
  const excessUs = nowUs - health.nextTickUs;
  const lateUs = excessUs > timing.tickUs ? excessUs : 0;
  if (lateUs > 0) {
    return {
      lateUs,
      health: {
        ...health,
        lastTickUs: nowUs,
        blindUs: health.blindUs + lateUs,
        timeoutMultiplier: Math.min(
          TIMEOUT_MULTIPLIER_MAX,
          health.timeoutMultiplier + lateUs / timing.tokenUs,
        ),
        worstLateUs: Math.max(health.worstLateUs, lateUs),
        lateCount: health.lateCount + 1,
      },
    };
  }
  const recovered = ((TIMEOUT_MULTIPLIER_MAX - 1) * passedUs) / (RECOVERY_TOKENS * timing.tokenUs);
  return {
    lateUs,
    health: {
      ...health,
      lastTickUs: nowUs,
      timeoutMultiplier: Math.max(1, health.timeoutMultiplier - recovered),
    },
  };
}
