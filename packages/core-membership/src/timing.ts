import { idleHeartbeatUsOf, heartbeatUsOf, staleUsOf } from "@quorate/contracts";

/** The durations of failure detection in microseconds, all derived from the token. */
export interface Timing {
  /** T. */
  readonly tokenUs: number;
  /** The heartbeat interval: T/10. */
  readonly heartbeatUs: number;
  /** The interval between the evaluator's voter states while the cluster is at rest: T/4. */
  readonly calmUs: number;
  /**
   * The age up to which a heartbeat or voter state is on time: 0.35 T. With `suspectUs` it stays below `deadUs`, so an
   * age that a joined peer reports as on time never counts as a failure.
   */
  readonly onTimeUs: number;
  /** The longest time for which a voter state waits in a batch: T/100. */
  readonly batchUs: number;
  /** The minimum interval between scheduled ticks, and the delay beyond which a tick counts as late: T/20. */
  readonly tickUs: number;
  /**
   * The interval between ticks when no timeout is near: 0.3 T, so that they coincide with heartbeats. See `nextTickUs`.
   */
  readonly idleTickUs: number;
  /** The silence after which a peer is suspect: 0.6 T, or six heartbeats. A restarting process is back sooner. */
  readonly suspectUs: number;
  /** The silence after which a peer has failed: T. */
  readonly deadUs: number;
  /** How long a partition of a network must last before it counts: 0.3 T, more than the heartbeat interval at rest. */
  readonly partitionDelayUs: number;
  /** A local message older than this is dropped: T/5. */
  readonly staleUs: number;
  /** The interval at which an unchanged membership status is published: T. */
  readonly publishUs: number;
  /**
   * The time in which the send budget (`SEND_BURST`) regains one heartbeat: T/40. It is at most 25 ms, because the
   * evaluator may be using a shorter token.
   */
  readonly refillUs: number;
  /** How long flapping and raised incarnations are remembered: 60 T. */
  readonly memoryUs: number;
}

/** The most heartbeats in one burst. It limits what a misbehaving local service can make this one send. */
export const SEND_BURST = 10;

const REFILL_MOST_US = 25_000;

export function timingOf(tokenMs: number): Timing {
  const tokenUs = tokenMs * 1000;
  return {
    tokenUs,
    heartbeatUs: heartbeatUsOf(tokenUs),
    calmUs: idleHeartbeatUsOf(tokenUs),
    onTimeUs: Math.round(tokenUs * 0.35),
    batchUs: Math.round(tokenUs / 100),
    tickUs: Math.round(tokenUs / 20),
    idleTickUs: Math.round(tokenUs * 0.3),
    suspectUs: Math.round(tokenUs * 0.6),
    deadUs: tokenUs,
    partitionDelayUs: Math.round(tokenUs * 0.3),
    staleUs: staleUsOf(tokenUs),
    publishUs: tokenUs,
    refillUs: Math.min(REFILL_MOST_US, Math.round(tokenUs / 40)),
    memoryUs: tokenUs * 60,
  };
}
