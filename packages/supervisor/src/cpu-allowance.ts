/** Decides when a real-time process has used too much CPU time to keep its priority. */

/** What a process may use beyond its share. A start or a failover needs less. */
const BURST_MS = 2000;

export interface CpuAllowance {
  readonly leftMs: number;
  /** True from the moment that nothing is left until the allowance is full again. */
  readonly isExceeded: boolean;
}

export const FULL_ALLOWANCE: CpuAllowance = { leftMs: BURST_MS, isExceeded: false };

/**
 * Returns the part of one core that a process may use for any length of time. It is a half, and less on a small host,
 * so that the four real-time processes together leave half of the host to others.
 */
export function shareOf(cores: number): number {
  return Math.min(0.5, cores / 8);
}

export function allowanceAfter(before: CpuAllowance, earnedMs: number, usedMs: number): CpuAllowance {
  const leftMs = Math.max(0, Math.min(BURST_MS, before.leftMs + earnedMs - usedMs));
  return { leftMs, isExceeded: leftMs === 0 || (before.isExceeded && leftMs < BURST_MS) };
}
