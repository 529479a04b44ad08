/**
 * Durations that several packages must derive from the token T in the same way, in microseconds. See docs/protocol.md,
 * "Timing".
 */

/** The protocol's rho: the fraction by which a host's clock rate may be wrong. */
export const CLOCK_RATE_ERROR = 0.01;

/** The fast heartbeat interval is T/10. Each heartbeat carries one voter state. */
export const HEARTBEATS_PER_TOKEN = 10;

/**
 * The longest kernel tick that is supported (CONFIG_HZ=100; Debian uses 250). A kernel timeout may start one tick late
 * and end one tick late, so the gate subtracts two.
 */
export const KERNEL_TICK_US = 10_000;

const PERMIT_MINIMUM_US = 20_000;

export function heartbeatUsOf(tokenUs: number): number {
  return Math.round(tokenUs / HEARTBEATS_PER_TOKEN);
}

/** The heartbeat interval while all nodes hear each other and nothing is in progress: T/4. See docs/adr/0010. */
export function idleHeartbeatUsOf(tokenUs: number): number {
  return Math.round(tokenUs / 4);
}

/** A local message older than this is dropped: T/5. */
export function staleUsOf(tokenUs: number): number {
  return Math.round(tokenUs / 5);
}

/**
 * The permit's lifetime M. It bounds how late a delayed command can open the gate, and is subtracted from every
 * opening.
 */
export function permitUsOf(tokenUs: number): number {
  return Math.max(PERMIT_MINIMUM_US, Math.round(tokenUs / 20));
}
