/** An incarnation has 48 bits on the wire, which a millisecond clock fills in the year 10889. */
export const INCARNATION_MAX = 2 ** 48 - 1;

/**
 * An incarnation is raised by this much, plus up to as much again from the clock, so that two raises from one number
 * differ.
 */
const LEAP = 1_000_003;

/** A clock beyond this (the year 6429) is not trusted, because it would use up the numbers for good. */
const CLOCK_MAX_MS = 2 ** 47 - 1;

/**
 * The incarnation of a process that starts now: `max(persisted + 1, clock)`. The persisted number keeps it rising when
 * the clock was set back, and the clock keeps it rising when the state was lost. If both happen, peers refuse this node
 * as stale and report the incarnation that they know, and the node raises its own above that (`raisedIncarnation`).
 */
export function nextIncarnation(persisted: number | null, wallClockMs: number): number {
  const clock = Number.isFinite(wallClockMs) && wallClockMs > 0 ? Math.floor(wallClockMs) : 1;
  const believed = clock <= CLOCK_MAX_MS ? clock : 1;
  const counted = persisted === null || persisted >= INCARNATION_MAX ? 1 : persisted + 1;
  return Math.max(counted, believed);
}

/** An incarnation above `known`, which a peer knows for this node. Null when the numbers are used up. */
export function raisedIncarnation(known: number, nowUs: number): number | null {
  // `known + 1` is not enough: another peer may know exactly that number from an earlier process. It would refuse the
  // heartbeats, and would have no higher number to report.
  const leap = LEAP + (Math.floor(nowUs) % LEAP);
  return known < INCARNATION_MAX ? Math.min(known + leap, INCARNATION_MAX) : null;
}
