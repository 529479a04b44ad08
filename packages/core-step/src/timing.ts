import { heartbeatUsOf, KERNEL_TICK_US, permitUsOf, staleUsOf } from "@quorate/contracts";

/** All durations that derive from the token, in microseconds. */
export type Timing = ReturnType<typeof derive>;

/**
 * The part of a lease that an opening uses up: the gate subtracts two kernel ticks, never opens for less than one, and
 * needs one more to run.
 */
const OPENING_COST_US = 4 * KERNEL_TICK_US;
export const SECOND_US = 1_000_000;

/** Caches the last result, because every call of a core asks for it and the token rarely changes. */
let last: Timing | null = null;

export function timingOf(tokenUs: number): Timing {
  if (last?.tokenUs !== tokenUs) last = derive(tokenUs);
  return last;
}

function derive(tokenUs: number) {
  const validSeconds = Math.max(10, Math.ceil((tokenUs * 5) / SECOND_US));
  return {
    tokenUs,
    /**
     * The lifetime of a permit (M): the longest delay after which a stalled command can still open the gate. It is
     * subtracted from every opening.
     */
    permitUs: permitUsOf(tokenUs),
    /** A grant or any other local message that is older than this is dropped. */
    messageAgeLimitUs: staleUsOf(tokenUs),
    /**
     * A renewal is worth its cost when it postpones the gate's closing by this much. With T/6, every grant of a steady
     * master (T/4 apart) causes one. A killed process must be back within the time that then remains (ADR 15).
     */
    renewGainUs: Math.round(tokenUs / 6),
    /**
     * When the gate closes sooner than this, even a small extension is made, because the quorum-evaluator may be
     * restarting.
     */
    renewUrgentBelowUs: Math.round(tokenUs / 2),
    /** How long the extension thread leaves a renewal to the main thread. A follower's gates have about 0.4 T left then. */
    extendAfterUs: Math.round(tokenUs / 10),
    /** The longest time by which the duplicate address probe may delay a takeover. */
    // A neighbour answers within a millisecond or two. The protocol allows T/20.
    probeWaitUs: Math.min(20_000, Math.max(5_000, Math.round(tokenUs / 100))),
    /** The interval between probes for an address that another computer answers for. */
    probeAgainUs: Math.round(tokenUs / 5),
    /** The times of the initial announcements, counted from the opening of the gate. */
    announceAtUs: [0, heartbeatUsOf(tokenUs), Math.round(tokenUs / 4), SECOND_US, 3 * SECOND_US],
    /**
     * The interval between later announcements. A router on the other side of a partition misses the initial ones and
     * keeps its cache entry for hours.
     */
    announceAgainUs: 8 * SECOND_US,
    /** The address's `valid_lft`. It counts whole seconds, so it serves only for clean-up, not for safety. */
    validSeconds,
    refreshBelowUs: Math.round((validSeconds * SECOND_US * 3) / 5),
    /** The interval at which the tables are read back. A flush is noticed sooner, by the next renewal. */
    inspectGateUs: Math.max(5 * tokenUs, 5 * SECOND_US),
    /** The kernel reports address changes itself. Polling at this interval is the fallback. */
    inspectLinkUs: Math.max(5 * tokenUs, 5 * SECOND_US),
    /** The kernel reports a lost carrier up to a second late, so a master polls it with every second grant. */
    inspectCarrierHeldUs: Math.round(tokenUs * 0.6),
    /** Routes are polled, because a host with a routing daemon would report thousands of changes. */
    inspectRoutesHeldUs: Math.max(tokenUs, SECOND_US),
    inspectFileUs: Math.max(3 * tokenUs, 3 * SECOND_US),
    inspectServiceUs: Math.max(3 * tokenUs, 3 * SECOND_US),
    readinessHeldUs: Math.max(tokenUs, SECOND_US),
    readinessTimeoutUs: Math.max(tokenUs, SECOND_US),
    retryFirstUs: Math.round(tokenUs / 50),
    retryMostUs: SECOND_US,
  };
}

/**
 * Returns the parameters of a renewal when `leftUs` of the lease remains. They are smaller than usual while the token
 * is being changed, because the token is already the longer one and leases still follow the shorter one. Each of the
 * first two consecutive `failures` doubles the permit, up to a third of `leftUs`: on a busy host, an opening that ends
 * sooner is better than none.
 */
export function renewalOf(
  timing: Timing,
  leftUs: number,
  failures = 0,
): { permitUs: number; gainUs: number; minimumUs: number } {
  const usualUs = Math.min(timing.permitUs, permitUsOf(leftUs * 2));
  const longerUs = Math.min(usualUs * 2 ** Math.min(failures, 2), Math.floor(leftUs / 3));
  const permitUs = Math.max(usualUs, longerUs);
  return {
    permitUs,
    gainUs: Math.min(timing.renewGainUs, leftUs / 5),
    minimumUs: permitUs + OPENING_COST_US,
  };
}

/**
 * Returns when a message with a period of T/2 is repeated, counted from the last send. From `piggybackUs` on, it goes
 * out with any call of the core, typically every second grant. At `timerUs` a timer sends it. All hosts therefore send
 * in step with the heartbeat, and one wake-up handles many messages.
 */
export function repeatUs(tokenUs: number): { piggybackUs: number; timerUs: number } {
  return { piggybackUs: Math.round(tokenUs * 0.45), timerUs: Math.round(tokenUs * 0.55) };
}

/** Exponential back-off: `firstUs` doubled `doublings` times, capped at `mostUs`. */
export function backOffUs(firstUs: number, mostUs: number, doublings: number): number {
  return Math.min(mostUs, firstUs * 2 ** Math.min(doublings, 12));
}
