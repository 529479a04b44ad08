import {
  type ClusterConfig,
  type ClusterIp,
  heartbeatUsOf,
  KERNEL_TICK_US,
  type NodeId,
  permitUsOf,
  staleUsOf,
} from "@quorate/contracts";

/** What the actuator needs of the cluster's configuration. */
export interface FailoverConfig {
  nodeId: NodeId;
  /** T, in microseconds. */
  tokenUs: number;
  /** Sorted by address. */
  clusterIps: ClusterIp[];
  ports: number[];
  /** Null: nothing is managed here. The identity differs whenever anything about the service does. */
  service: { identity: string; startTimeoutUs: number; stopTimeoutUs: number } | null;
  /** Where two hosts go on without each other by their power devices: the other one. */
  otherHost: NodeId | null;
  /** Whether automation was off when this was read; counts only until the first grant says it better. */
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

/** Every duration that follows from the token, in microseconds. */
export type Timing = ReturnType<typeof derive>;

/** The gate subtracts two kernel ticks, opens for less than one never, and needs time itself: another one. */
const OPENING_COST_US = 4 * KERNEL_TICK_US;
export const SECOND_US = 1_000_000;

/** Asked for in every turn, and nearly always of the same token. */
let last: Timing | null = null;

export function timingOf(tokenUs: number): Timing {
  if (last?.tokenUs !== tokenUs) last = derive(tokenUs);
  return last;
}

function derive(tokenUs: number) {
  const validSeconds = Math.max(10, Math.ceil((tokenUs * 5) / SECOND_US));
  return {
    tokenUs,
    /** M: how late a frozen command may open the gate at most; already subtracted from every opening. */
    permitUs: permitUsOf(tokenUs),
    /** A grant or any other local message older than this is dropped. */
    messageAgeLimitUs: staleUsOf(tokenUs),
    /**
     * A renewal is worth its cost when it moves the closing time by this much: T/6, so with every grant of a calm
     * master (T/4 apart). What is left then is what a killed process has to be back in (docs/adr/0015).
     */
    renewGainUs: Math.round(tokenUs / 6),
    /** With less than this left, even a small gain is taken: the evaluator may be restarting. */
    renewUrgentBelowUs: Math.round(tokenUs / 2),
    /** The most that the duplicate probe may delay taking the address. */
    // A neighbour answers within a millisecond or two; T/20 is what the protocol allows.
    probeWaitUs: Math.min(20_000, Math.max(5_000, Math.round(tokenUs / 100))),
    /** How often an address that another machine answers for is asked for again. */
    probeAgainUs: Math.round(tokenUs / 5),
    /** Announcements after the gate opened, counted from that moment. */
    announceAtUs: [0, heartbeatUsOf(tokenUs), Math.round(tokenUs / 4), SECOND_US, 3 * SECOND_US],
    /**
     * And from then on this often: a router that was on the wrong side of a split heard none of those, and keeps what it
     * knows for hours.
     */
    announceAgainUs: 8 * SECOND_US,
    /** `valid_lft`: whole seconds, so it can only be clean-up. */
    validSeconds,
    refreshBelowUs: Math.round((validSeconds * SECOND_US * 3) / 5),
    /** How often the tables are read back. That they were flushed shows with the next renewal already. */
    inspectGateUs: Math.max(5 * tokenUs, 5 * SECOND_US),
    /** Addresses are told of by the kernel; this is the fallback. */
    inspectLinkUs: Math.max(5 * tokenUs, 5 * SECOND_US),
    /** The kernel tells of a lost carrier up to a second late: while the address is ours every second grant asks. */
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
 * What a renewal goes by that leaves `leftUs` of the lease. Less than usual while a change of the token is in flight: the
 * token is the longer one already, and leases last by the shorter. Each of the `failures` in a row doubles the permit: on a busy
 * host an opening that ends sooner is better than none.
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
 * When what is said every T/2 is said again, counted from the last time: with a turn that comes anyway, as with every second
 * calm grant; without one a little later. All hosts then speak with the heartbeat, and one wake does for many messages.
 */
export function repeatUs(tokenUs: number): { ridingUs: number; aloneUs: number } {
  return { ridingUs: Math.round(tokenUs * 0.45), aloneUs: Math.round(tokenUs * 0.55) };
}

/** After this long without an answer, a service that once was ready is taken for hung and started anew. */
export function hungAfterUs(tokenUs: number): number {
  return Math.max(10 * SECOND_US, 10 * tokenUs);
}

/**
 * A start that has lasted so long is taken for hung and begun anew. Twice as long after each failure in a row, so that
 * whatever the service needs it gets in the end.
 */
export function hungStartUs(startTimeoutUs: number, streak: number): number {
  return startTimeoutUs * 4 * 2 ** Math.min(streak, 6);
}

/** A service that failed this often within the window cannot serve here: hand over if anybody else can. */
export const SERVICE_FAILURES_LIMIT = 3;
export const SERVICE_FAILURES_WINDOW_US = 60 * SECOND_US;

/** How long to wait before the start that follows the nth failure in a row. */
export function serviceBackOffUs(streak: number): number {
  return streak <= 1 ? 0 : backOffUs(SECOND_US / 2, 30 * SECOND_US, streak - 2);
}

/** A pause that has doubled so often, up to a limit. */
export function backOffUs(firstUs: number, mostUs: number, doublings: number): number {
  return Math.min(mostUs, firstUs * 2 ** Math.min(doublings, 12));
}

/** How long another machine's claim on the address is remembered. */
export const CLAIM_MEMORY_US = 10 * SECOND_US;
