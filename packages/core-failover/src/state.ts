import {
  memoized,
  type ClusterIp,
  type EventData,
  type EventName,
  type GrantMessage,
  type ReceivedReason,
  type ReportMessage,
} from "@quorate/contracts";
import type { FailoverConfig } from "./config.ts";
import { type PingTargetFacts, pingTargetsOf } from "./ping-target.ts";
import { type RouteFacts, unknownRoutes } from "./routes.ts";
import type { Carrier, FileState, GrantName, Step } from "./step.ts";
import {
  clearFailure,
  copyEach,
  StepContext,
  emptyStepLedger,
  type Operation,
  type StepLedger,
  type OrderedStep,
  wakeAt,
} from "@quorate/core-step";

/** What is known of the kernel's packet filter. Outdated knowledge becomes `unknown`, never a guess. */
export interface GateFacts {
  tables: "unknown" | "intact" | "missing";
  /** The addresses that the tables were loaded for, as `ipsKey` joins them. */
  loadedFor: string;
  open: "unknown" | "shut" | "open";
  /** The kernel closes the gate by this time, whatever happens to this process, unless it is extended. */
  openUntilUs: number;
  /** The latest end that the extension thread has announced. The gate may be open until then. */
  extendedUntilUs: number;
  openAddresses: string[];
  inspectedAtUs: number | null;
  /** A renewal found nothing to renew, so the tables must be inspected: they are gone, or its permit expired. */
  suspect: boolean;
  holdsRawFrames: boolean;
  /** The newest close for which the gate was read back from the kernel as closed. */
  readBackFor: GrantName | null;
}

export interface AddressFacts {
  ip: ClusterIp;
  seen: "unknown" | "absent" | "present" | "wrong";
  devices: string[];
  validUntilUs: number | null;
  inspectedAtUs: number | null;
  stale: boolean;
  /** Something else removed the address while this node was master. */
  lost: boolean;
  /**
   * No other computer answered for the address since this node became a candidate, so as master it may add it and open
   * its gate.
   */
  taken: boolean;
  probedAtUs: number | null;
  /** The other computer that last answered for the address or claimed it. */
  foreign: { mac: string; atUs: number; onProbe: boolean } | null;
  /** When a claim to the address was last reported, while this node held it. */
  claimReportedAtUs?: number;
  /** The start of the current series of announcements and the number of the next one. Null when none is due. */
  announce: { fromUs: number; next: number } | null;
}

export interface CarrierFacts {
  seen: "unknown" | Carrier;
  /** When the link was last seen to come up again. */
  returnedAtUs?: number;
  inspectedAtUs: number | null;
  stale: boolean;
}

export interface FileFacts {
  seen: FileState | null;
  inspectedAtUs: number | null;
  /** Something else removed or replaced the file that this node wrote. */
  lost: boolean;
}

export interface ServiceFacts {
  seen: "unknown" | "stopped" | "running" | "failed";
  inspectedAtUs: number | null;
  stale: boolean;
  /** When the service was last started or adopted. Null if it should not run or has ended. */
  startedAtUs: number | null;
  ready: boolean;
  lastReadyAtUs: number | null;
  checkedAtUs: number | null;
  /** The times of the failures within SERVICE_FAILURES_WINDOW_US, oldest first. */
  failures: readonly number[];
  streak: number;
  /** The service does not work on this node (see SERVICE_FAILURES_LIMIT). */
  unable: boolean;
  /** The start has exceeded `start_timeout` and is still going on. */
  slow: boolean;
  restartAtUs: number;
  /** The service was stopped and not started since, so none of its processes can be left. */
  cleanedUp: boolean;
  message: string;
}

/** What is known of the other host's power in a two-node cluster. */
export interface PowerFacts {
  askedAtUs: number | null;
  answered: boolean;
  /** The start time of the last poll, if it answered "off". Null otherwise, and while no proof is wanted. */
  offAskedAtUs: number | null;
  cutAtUs: number | null;
}

/** The core's whole state between two calls. It is plain data, safe to clone, and opaque outside this package. */
export interface FailoverState extends StepLedger<Step> {
  config: FailoverConfig;
  startedAtUs: number;
  /** An orderly shutdown was requested, so everything that this node holds is taken down. */
  stopping: boolean;
  /** The newest grant accepted. */
  grant: GrantMessage | null;
  /** The newest close ever accepted. */
  closed: GrantName | null;
  closedPersisted: GrantName | null;
  shutConfirmed: GrantName | null;
  /** Grants stamped up to this time are void, because they predate the process's start or a clock jump. */
  voidUntilUs: number;
  /**
   * Since when, and in which term, this node has been a candidate or master; null when it is neither. By `sinceUs` the
   * promise to the previous master had expired and its gate was closed, so a computer that answers for an address after
   * that is not a node of the cluster.
   */
  claim: { term: number; sinceUs: number; prepared: boolean } | null;
  /** The term in which this node acts as master. Null when it does not. */
  holding: { term: number; relocated: boolean } | null;
  gate: GateFacts;
  /** Keyed by address. It holds every configured address, and those of an older configuration until they are gone. */
  addresses: Record<string, AddressFacts>;
  routes: RouteFacts;
  /** Keyed by device. */
  carriers: Record<string, CarrierFacts>;
  /** Keyed by address and device. */
  pingTargets: Record<string, PingTargetFacts>;
  files: { lock: FileFacts; marker: FileFacts };
  service: ServiceFacts;
  power: PowerFacts;
  /** The addresses that are watched for foreign claims, as `ipsKey` joins them. */
  watching: string;
  /** The last grant that was refused as outdated. It reveals a quorum-evaluator that is stuck. */
  refusedGrant: { name: GrantName; atUs: number } | null;
  /** The result of the last full step. Until `piggybackAtUs`, a grant that changes nothing needs no full step. */
  last: { report: ReportMessage; wakeAtUs: number; piggybackAtUs: number } | null;
  /** What the last report contained, so that changes can be emitted as events. */
  reported: { able: boolean | null; problems: Record<string, ReceivedReason> };
}

type Name = EventName<"failover">;

/** An event from the registry in `contracts`. It is published on the bus and logged. */
export type FailoverEvent = {
  [Each in Name]: {
    name: Each;
    old: EventData<"failover", Each> extends { old: infer Old } ? Old : never;
    new: EventData<"failover", Each> extends { new: infer New } ? New : never;
    /** The reason also carries the event's facts. */
    reason: ReceivedReason;
  };
}[Name];

function unknownService(): ServiceFacts {
  return {
    seen: "unknown",
    inspectedAtUs: null,
    stale: false,
    startedAtUs: null,
    ready: false,
    lastReadyAtUs: null,
    checkedAtUs: null,
    failures: [],
    streak: 0,
    unable: false,
    slow: false,
    restartAtUs: 0,
    cleanedUp: false,
    message: "",
  };
}

export function createFailoverState(
  config: FailoverConfig,
  nowUs: number,
  closed: GrantName | null,
): FailoverState {
  const state: FailoverState = {
    config,
    startedAtUs: nowUs,
    stopping: false,
    ...emptyStepLedger(),
    grant: null,
    closed,
    closedPersisted: closed,
    shutConfirmed: null,
    voidUntilUs: nowUs,
    claim: null,
    holding: null,
    gate: {
      tables: "unknown",
      loadedFor: "",
      open: "unknown",
      openUntilUs: 0,
      extendedUntilUs: 0,
      openAddresses: [],
      inspectedAtUs: null,
      suspect: false,
      holdsRawFrames: false,
      readBackFor: null,
    },
    addresses: {},
    routes: unknownRoutes(),
    carriers: {},
    pingTargets: {},
    files: {
      lock: { seen: null, inspectedAtUs: null, lost: false },
      marker: { seen: null, inspectedAtUs: null, lost: false },
    },
    service: unknownService(),
    power: { askedAtUs: null, answered: true, offAskedAtUs: null, cutAtUs: null },
    watching: "",
    refusedGrant: null,
    last: null,
    reported: { able: null, problems: {} },
  };
  adoptConfig(state, config, nowUs);
  return state;
}

/**
 * Applies a new configuration. Addresses that it no longer lists are tracked until they are gone. A changed service
 * starts with no failures, because the operator has most likely just fixed their cause.
 */
export function adoptConfig(state: FailoverState, config: FailoverConfig, nowUs: number): void {
  if (state.config.service?.identity !== config.service?.identity) {
    // An inspection in flight may still describe the previous service, so another one is requested.
    state.service = { ...unknownService(), stale: true };
    clearFailure(state, "service", "start-service");
    clearFailure(state, "service", "stop-service");
    clearFailure(state, "service", "inspect-service");
  }
  state.config = config;
  state.routes.retryAtUs = 0;
  state.pingTargets = pingTargetsOf(state.pingTargets, config, nowUs);
  for (const ip of config.clusterIps) {
    const known = state.addresses[ip.address];
    if (known === undefined) {
      state.addresses[ip.address] = {
        ip,
        seen: "unknown",
        devices: [],
        validUntilUs: null,
        inspectedAtUs: null,
        stale: false,
        lost: false,
        taken: false,
        probedAtUs: null,
        foreign: null,
        announce: null,
      };
    } else if (known.ip.device !== ip.device || known.ip.prefixLength !== ip.prefixLength) {
      known.ip = ip;
      if (known.seen === "present") known.seen = "wrong";
      known.stale = true;
      known.taken = false;
    }
    state.carriers[ip.device] ??= { seen: "unknown", inspectedAtUs: null, stale: false };
  }
}

export function areAddressesGone(state: FailoverState): boolean {
  return Object.values(state.addresses).every(({ seen }) => seen === "absent");
}

export function isConfigured(state: FailoverState, address: string): boolean {
  return state.config.clusterIps.some((ip) => ip.address === address);
}

export function sortedAddresses(state: FailoverState): AddressFacts[] {
  const all = Object.values(state.addresses);
  return all.length < 2 ? all : all.sort((left, right) => (left.ip.address < right.ip.address ? -1 : 1));
}

/** Returns the addresses that the tables must cover: the configured ones and those that are not yet gone. */
export function guardedIps(state: FailoverState): ClusterIp[] {
  return sortedAddresses(state).map(({ ip }) => ip);
}

/** The operation key that serialises all changes to one address on its interface. */
export function addressKey(address: string): string {
  return `address:${address}`;
}

export function ipsKey(ips: readonly ClusterIp[]): string {
  return ips.reduce((key, ip) => (key === "" ? ipKey(ip) : `${key} ${ipKey(ip)}`), "");
}

const ipKey = memoized((ip: ClusterIp) => `${ip.address}/${ip.prefixLength}@${ip.device}`);

export type FailoverOperation = Operation<Step>;

export type FailoverEffect = OrderedStep<Step> | { kind: "event"; event: FailoverEvent };

export class FailoverContext extends StepContext<FailoverState, FailoverEffect> {
  /** The earliest time at which periodic work may piggyback on a call that happens anyway. */
  piggybackAtUs = Number.MAX_SAFE_INTEGER;
}

/**
 * Copies the parts that a step modifies in place. Values that are only ever replaced (grants, steps, lists) are shared.
 * This costs a tenth of structuredClone, which would take a fifth of the service's CPU time.
 */
export function copyState(state: FailoverState): FailoverState {
  const addresses = copyEach(state.addresses);
  for (const facts of Object.values(addresses))
    if (facts.announce !== null) facts.announce = { ...facts.announce };
  return {
    ...state,
    holding: state.holding === null ? null : { ...state.holding },
    claim: state.claim === null ? null : { ...state.claim },
    gate: { ...state.gate },
    addresses,
    routes: { ...state.routes },
    carriers: copyEach(state.carriers),
    pingTargets: copyEach(state.pingTargets),
    files: { lock: { ...state.files.lock }, marker: { ...state.files.marker } },
    service: { ...state.service },
    power: { ...state.power },
    reported: { ...state.reported },
    operations: copyEach(state.operations),
    failedSteps: { ...state.failedSteps },
  };
}

export function emitEvent(context: FailoverContext, event: FailoverEvent): void {
  context.effects.push({ kind: "event", event });
}

/** Like `recordReason`, for a reason that is already built. */
export function pushReason(context: FailoverContext, reason: ReceivedReason): void {
  context.reasons.push(reason);
}

/**
 * Whether a poll that was last made at `atUs` is due again; if not, schedules a wake-up for it. A poll may run up to
 * T/2 early, so that it coincides with a grant: wake-ups are most of the cost of an idle process.
 */
export function isPollDue(context: FailoverContext, atUs: number | null, periodUs: number): boolean {
  const earlyUs = Math.min(context.timing.tokenUs / 2, periodUs / 4);
  if (atUs === null || atUs + periodUs - earlyUs <= context.nowUs) return true;
  wakeAt(context, atUs + periodUs);
  context.piggybackAtUs = Math.min(context.piggybackAtUs, atUs + periodUs - earlyUs);
  return false;
}
