import {
  type ClusterConfig,
  type ClusterIp,
  heartbeatUsOf,
  KERNEL_TICK_US,
  type NodeId,
  permitUsOf,
  staleUsOf,
} from "@quorate/contracts";

/** The part of the cluster's configuration that the failover-actuator needs. */
export interface FailoverConfig {
  nodeId: NodeId;
  /** The token (T), in microseconds. */
  tokenUs: number;
  /** Sorted by address. */
  clusterIps: ClusterIp[];
  ports: number[];
  /** The managed service, or null if there is none. `identity` changes whenever any of its settings changes. */
  service: { identity: string; startTimeoutUs: number; stopTimeoutUs: number } | null;
  /** The peer in a two-node cluster that is fenced by power devices. Null in any other cluster. */
  otherHost: NodeId | null;
  /** Whether automatic failover was off when the configuration was read. The first grant overrides this. */
  disarmed: boolean;
}

export function failoverConfigOf(config: ClusterConfig, nodeId: NodeId, disarmed: boolean): FailoverConfig {
  const managed = config.managedService;
  return {
    nodeId,
    tokenUs: config.tokenMs * 1000,
    clusterIps: [...config.clusterIps].sort((left, right) => (left.address < right.address ? -1 : 1)),
    ports: [...config.ihttpdPorts],
    service:
      managed.kind === "none"
        ? null
        : {
            identity: JSON.stringify(managed),
            startTimeoutUs: managed.startTimeoutMs * 1000,
            stopTimeoutUs: managed.stopTimeoutMs * 1000,
          },
    otherHost:
      config.twoNode === undefined ? null : (config.nodes.find(({ id }) => id !== nodeId)?.id ?? null),
    disarmed,
  };
}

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

/** A service that was ready once and has not answered for this long counts as hung and is restarted. */
export function hungAfterUs(tokenUs: number): number {
  return Math.max(10 * SECOND_US, 10 * tokenUs);
}

/**
 * A start that takes this long counts as hung and is repeated. The limit doubles with each consecutive failure, so that
 * a slow service eventually gets enough time.
 */
export function hungStartUs(startTimeoutUs: number, streak: number): number {
  return startTimeoutUs * 4 * 2 ** Math.min(streak, 6);
}

/**
 * A service that fails this often within the window makes the node ineligible, so that it hands over if another node
 * can serve.
 */
export const SERVICE_FAILURES_LIMIT = 3;
export const SERVICE_FAILURES_WINDOW_US = 60 * SECOND_US;

/** Returns the delay before the next start after `streak` consecutive failures. */
export function serviceBackOffUs(streak: number): number {
  return streak <= 1 ? 0 : backOffUs(SECOND_US / 2, 30 * SECOND_US, streak - 2);
}

/** Exponential back-off: `firstUs` doubled `doublings` times, capped at `mostUs`. */
export function backOffUs(firstUs: number, mostUs: number, doublings: number): number {
  return Math.min(mostUs, firstUs * 2 ** Math.min(doublings, 12));
}

/** How long another computer's claim to the address is remembered. */
export const CLAIM_MEMORY_US = 10 * SECOND_US;
