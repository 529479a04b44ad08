import {
  CLOCK_RATE_ERROR,
  HEARTBEATS_PER_TOKEN,
  idleHeartbeatUsOf,
  KERNEL_TICK_US,
  permitUsOf,
} from "@quorate/contracts";

/** The durations that derive from the token, in milliseconds. */
export interface Timing {
  readonly tokenMs: number;
  /** The interval between heartbeats, each of which carries a voter state. */
  readonly heartbeatMs: number;
  /** How long a lease lasts from the moment its heartbeat was sent, minus the clock error. */
  readonly leaseMs: number;
  /** How late a command to the gate may take effect. This is subtracted from the gate's timeout. */
  readonly permitMs: number;
  /** How much of the lease a renewal may use up in the worst allowed case; see `TIMING_INEQUALITY`. */
  readonly leaseNeedMs: number;
}

/** The margin that the gate subtracts for the kernel's timer ticks. */
const KERNEL_TICKS_MS = (2 * KERNEL_TICK_US) / 1000;
/** The number of consecutive heartbeats that may be lost without losing the lease. */
const LOST_HEARTBEATS = 2;
/** A renewal takes one interval until the next heartbeat is sent, and one until it is acknowledged. */
const RENEWAL_HEARTBEATS = 2;
/**
 * The time from the crash of a Quorate process to its successor's first decision. It covers the longest restart that was
 * measured on a slow, busy computer (docs/evidence/figures.md), where a fast one needs less than half of it.
 */
export const RESTART_MS = 650;

/** The safety condition on the token T, as the error message states it. */
export const TIMING_INEQUALITY =
  "T * (1 - 0.01) >= 2 * T/10 (two lost heartbeats) + 2 * T/10 (the next voter state and its answer)" +
  " + M (the gate's renewal) + M (its permit) + 20 ms (two kernel ticks), where M = max(20 ms, T/20)";

export function timingOf(tokenMs: number): Timing {
  const heartbeatMs = tokenMs / HEARTBEATS_PER_TOKEN;
  const permitMs = permitUsOf(tokenMs * 1000) / 1000;
  return {
    tokenMs,
    heartbeatMs,
    permitMs,
    leaseMs: tokenMs * (1 - CLOCK_RATE_ERROR),
    leaseNeedMs: (LOST_HEARTBEATS + RENEWAL_HEARTBEATS) * heartbeatMs + 2 * permitMs + KERNEL_TICKS_MS,
  };
}

/** Whether a lease outlives two lost heartbeats and the renewal that follows: `TIMING_INEQUALITY`. */
export function isSafeToken(tokenMs: number): boolean {
  const { leaseMs, leaseNeedMs } = timingOf(tokenMs);
  return leaseMs >= leaseNeedMs;
}

/**
 * Whether the master's gate stays open over the crash and restart of a Quorate process. The worst moment for the crash is
 * just before a renewal, one idle heartbeat interval after the last. Heartbeats are not assumed to be lost as well.
 */
export function outlivesRestart(tokenMs: number): boolean {
  const { leaseMs, permitMs } = timingOf(tokenMs);
  const idleHeartbeatMs = idleHeartbeatUsOf(tokenMs * 1000) / 1000;
  return leaseMs - idleHeartbeatMs - permitMs - KERNEL_TICKS_MS >= RESTART_MS;
}

/** The smallest token that satisfies `holds`, which must be monotonic. */
function smallest(holds: (tokenMs: number) => boolean): number {
  let tokenMs = 1;
  while (!holds(tokenMs)) tokenMs += 1;
  return tokenMs;
}

/** The smallest `totem.token` that is accepted: 102. */
export const TOKEN_MINIMUM_MS = smallest(isSafeToken);
/** The smallest token with which a Quorate process can restart without losing a lease: 972. */
export const TOKEN_RESTART_MS = smallest(outlivesRestart);
/** A larger token is more likely a mistake than a deliberate choice. */
export const TOKEN_MAXIMUM_MS = 600_000;
