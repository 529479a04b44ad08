import {
  memoized,
  type ClusterIp,
  type EventData,
  type EventName,
  type GrantMessage,
  type Reason,
  type ReportMessage,
} from "@quorate/contracts";
import type { FailoverConfig } from "./config.ts";
import { type WitnessFacts, witnessesOf } from "./witness.ts";
import type { Carrier, FileState, GrantName, Step } from "./step.ts";
import {
  clearTrouble,
  copyEach,
  CoreTurn,
  emptyOrderBook,
  type Flight,
  type OrderBook,
  type OrderedStep,
  wakeAt,
} from "./turn.ts";

/** What is known of the kernel's filter. Old knowledge is `unknown`, never a guess. */
export interface GateFacts {
  tables: "unknown" | "intact" | "missing";
  /** The addresses the tables hold, as one string. */
  loadedFor: string;
  open: "unknown" | "shut" | "open";
  /** The kernel has shut by then, whatever happens to us. */
  openUntilUs: number;
  openAddresses: string[];
  inspectedAtUs: number | null;
  /** A renewal found nothing to renew: either the tables are gone or its permit expired. Look. */
  suspect: boolean;
  holdsRawFrames: boolean;
  /** The newest close for which the kernel was read back as shut. */
  readBackFor: GrantName | null;
}

export interface AddressFacts {
  ip: ClusterIp;
  seen: "unknown" | "absent" | "present" | "wrong";
  devices: string[];
  validUntilUs: number | null;
  inspectedAtUs: number | null;
  stale: boolean;
  /** Somebody else removed it while this node was master. */
  lost: boolean;
  /** Nobody else answered for it since this node stood for master: as master it may put it on and open it. */
  taken: boolean;
  probedAtUs: number | null;
  /** Who else answered or claimed it last. */
  foreign: { mac: string; atUs: number; onProbe: boolean } | null;
  /** Announcements run from here; null when none are due. */
  announce: { fromUs: number; next: number } | null;
}

export interface CarrierFacts {
  seen: "unknown" | Carrier;
  inspectedAtUs: number | null;
  stale: boolean;
}

export interface FileFacts {
  seen: FileState | null;
  inspectedAtUs: number | null;
  /** Somebody else removed ours. */
  lost: boolean;
}

export interface ServiceFacts {
  seen: "unknown" | "stopped" | "running" | "failed";
  inspectedAtUs: number | null;
  stale: boolean;
  /** When it was last started or found running while it should run; null when it should not, or has ended. */
  startedAtUs: number | null;
  ready: boolean;
  lastReadyAtUs: number | null;
  checkedAtUs: number | null;
  /** Within the window, oldest first. */
  failures: readonly number[];
  streak: number;
  /** It cannot serve here (see SERVICE_FAILURES_LIMIT). */
  unable: boolean;
  /** Its start lasts longer than start_timeout allows, and goes on. */
  slow: boolean;
  restartAtUs: number;
  /** Nothing of it can be left: it was stopped and not started since. */
  sweptUp: boolean;
  message: string;
}

/** What is known of the power of the other one of two hosts. */
export interface PowerFacts {
  askedAtUs: number | null;
  answered: boolean;
  /** When the question was put to which its device said off; null: it has not, since this was asked for. */
  offAskedAtUs: number | null;
  cutAtUs: number | null;
}

/** All that is remembered between two turns. Opaque outside of this package; plain data, safe to clone. */
export interface FailoverState extends OrderBook<Step> {
  config: FailoverConfig;
  startedAtUs: number;
  /** Asked to end in good order: whatever is held is taken down. */
  stopping: boolean;
  /** The newest grant accepted. */
  grant: GrantMessage | null;
  /** The newest close ever accepted. */
  closed: GrantName | null;
  closedPersisted: GrantName | null;
  shutConfirmed: GrantName | null;
  /** Grants stamped up to here are void: before our start, or before the clocks jumped. */
  voidUntilUs: number;
  /**
   * Since when, and in which term, this node stands for master or is it; null when neither. By then the promise to the
   * master before it was over, and his gate shut: whoever answers for an address now is no node of the cluster.
   */
  claim: { term: number; sinceUs: number; prepared: boolean } | null;
  /** In which term this node acts as master; null when it does not. */
  holding: { term: number; relocated: boolean } | null;
  gate: GateFacts;
  /** By address: every configured one, and those of an older configuration until they are gone. */
  addresses: Record<string, AddressFacts>;
  /** By device. */
  carriers: Record<string, CarrierFacts>;
  /** By address and device. */
  witnesses: Record<string, WitnessFacts>;
  files: { lock: FileFacts; marker: FileFacts };
  service: ServiceFacts;
  power: PowerFacts;
  /** The addresses whose claims are listened for, as one string. */
  watching: string;
  /** The newest grant that was refused as older than what is known; a stuck evaluator shows here. */
  refusedGrant: { name: GrantName; atUs: number } | null;
  /** The last whole turn: until `rideAtUs` a grant that says nothing new needs none. */
  last: { report: ReportMessage; wakeAtUs: number; rideAtUs: number } | null;
  /** What the last report said, to tell what is new in the next. */
  reported: { able: boolean | null; problems: Record<string, Reason> };
}

type Name = EventName<"failover">;

/** Something happened that the registry of events knows: for the bus, the log and people. */
export type FailoverEvent = {
  [Each in Name]: {
    name: Each;
    old: EventData<"failover", Each> extends { old: infer Old } ? Old : never;
    new: EventData<"failover", Each> extends { new: infer New } ? New : never;
    /** Holds the event's facts too. */
    reason: Reason;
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
    sweptUp: false,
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
    ...emptyOrderBook(),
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
      openAddresses: [],
      inspectedAtUs: null,
      suspect: false,
      holdsRawFrames: false,
      readBackFor: null,
    },
    addresses: {},
    carriers: {},
    witnesses: {},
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
 * Takes a new configuration; addresses no longer in it stay known until they are gone. Another service answers for
 * nothing that the one before did: what failed was most likely what the operator has just put right.
 */
export function adoptConfig(state: FailoverState, config: FailoverConfig, nowUs: number): void {
  if (state.config.service?.identity !== config.service?.identity) {
    // What is under way may still tell of the one before: then look once more.
    state.service = { ...unknownService(), stale: true };
    clearTrouble(state, "service", "start-service");
    clearTrouble(state, "service", "stop-service");
    clearTrouble(state, "service", "inspect-service");
  }
  state.config = config;
  state.witnesses = witnessesOf(state.witnesses, config, nowUs);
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

/** What the tables must hold: the configured addresses and those not yet gone. */
export function guardedIps(state: FailoverState): ClusterIp[] {
  return sortedAddresses(state).map(({ ip }) => ip);
}

/** What is done to an address on its interface goes one after the other under this key. */
export function addressKey(address: string): string {
  return `address:${address}`;
}

export function ipsKey(ips: readonly ClusterIp[]): string {
  return ips.reduce((key, ip) => (key === "" ? ipKey(ip) : `${key} ${ipKey(ip)}`), "");
}

const ipKey = memoized((ip: ClusterIp) => `${ip.address}/${ip.prefixLength}@${ip.device}`);

export type FailoverOperation = Flight<Step>;

export type FailoverEffect = OrderedStep<Step> | { kind: "event"; event: FailoverEvent };

export class Turn extends CoreTurn<FailoverState, FailoverEffect> {
  /** From then on something may be done with a turn that comes anyway. */
  rideAtUs = Number.MAX_SAFE_INTEGER;
}

/**
 * Copies what a turn changes in place; what is only ever replaced (grants, steps, lists) is shared.
 * A tenth of the cost of structuredClone, which was a fifth of this service's CPU.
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
    carriers: copyEach(state.carriers),
    witnesses: copyEach(state.witnesses),
    files: { lock: { ...state.files.lock }, marker: { ...state.files.marker } },
    service: { ...state.service },
    power: { ...state.power },
    reported: { ...state.reported },
    operations: copyEach(state.operations),
    troubles: { ...state.troubles },
  };
}

export function tell(turn: Turn, event: FailoverEvent): void {
  turn.effects.push({ kind: "event", event });
}

/** As `say`, of a reason that is whole already. */
export function note(turn: Turn, reason: Reason): void {
  turn.reasons.push(reason);
}

/**
 * Whether a look taken at `atUs` is older than `periodUs`; arranges to be called when it will be. Up to T/2 early,
 * so that looks fall on turns that a grant brings anyway: waking up is most of what an idle process costs.
 */
export function lookDue(turn: Turn, atUs: number | null, periodUs: number): boolean {
  const earlyUs = Math.min(turn.timing.tokenUs / 2, periodUs / 4);
  if (atUs === null || atUs + periodUs - earlyUs <= turn.nowUs) return true;
  wakeAt(turn, atUs + periodUs);
  turn.rideAtUs = Math.min(turn.rideAtUs, atUs + periodUs - earlyUs);
  return false;
}
