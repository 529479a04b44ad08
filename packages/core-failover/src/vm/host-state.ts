import type {
  InstanceFailure,
  InstanceReport,
  InstanceState,
  NodeId,
  PlacementName,
  UnprotectedMark,
  ViewName,
  VmId,
  VmInventory,
  VmOrder,
  VmRecord,
  VmReport,
} from "@quorate/contracts";
import type { StepError } from "../step.ts";
import { samePlacement } from "./words.ts";
import {
  copyEach,
  type CoreTurn,
  emptyOrderBook,
  type Flight,
  type OrderBook,
  type OrderedStep,
} from "../turn.ts";
import type { ProgressHistory } from "./migration-progress.ts";

/** What passes for one machine; a part not named is shut. */
export interface GateOpening {
  vm: VmId;
  network: boolean;
  storage: boolean;
  /** Not only until the lease's end, but until a later renewal or a shut says otherwise. */
  endless?: true;
}

/** One thing for the shell to do. It answers each with one outcome, in any order. */
export type VmStep =
  /** All copies on this host, whoever made them. Answered only when nothing that a predecessor ordered is under way. */
  | { kind: "inspect-copies"; vms: VmId[] }
  | { kind: "inspect-gates" }
  /** Leaves open exactly these, until the lease's end (the permit rule); all others shut with it. */
  | { kind: "renew-gates"; open: GateOpening[]; leaseEndUs: number; permitUs: number }
  /** Shuts and reads the kernel back. A shut storage gate resets the connections that pass by it. */
  | { kind: "shut-gates"; vms: VmId[] }
  /** Done: no connection of the machine that existed before is left on this host, nor bytes queued in one. */
  | { kind: "reset-storage"; vm: VmId }
  /** All records of this host, written durably as one. */
  | ({ kind: "save-records" } & VmInventory)
  | { kind: "start-copy"; vm: VmId; record: VmRecord }
  | { kind: "pause-copy"; vm: VmId }
  | { kind: "resume-copy"; vm: VmId }
  /** Done also when there was none. */
  | { kind: "destroy-copy"; vm: VmId }
  /** Asks the guest, and destroys it after the grace. Done: it has ended. */
  | { kind: "shutdown-copy"; vm: VmId; graceUs: number }
  /** Done: a paused target waits for the migration. */
  | { kind: "receive-copy"; vm: VmId; record: VmRecord; from: NodeId }
  /** Done: the source has stopped for good and the target is complete. Failed: the source runs on. */
  | { kind: "migrate-copy"; vm: VmId; to: NodeId; bandwidthMibPerS?: number | undefined }
  | { kind: "cancel-migration"; vm: VmId }
  /** Sends a frame from each of the VM's MAC addresses, so that the switches learn its port. */
  | { kind: "announce-copy"; vm: VmId }
  /** Takes over what an earlier life left armed, and feeds it; done: nothing was. */
  | { kind: "adopt-watchdog" }
  /** Answered with what it really takes, never more than asked for. It is fed by that. */
  | { kind: "arm-watchdog"; timeoutUs: number }
  | { kind: "feed-watchdog" }
  | { kind: "disarm-watchdog" };

export type VmOutcome =
  /** `forced`: the guest had not shut down in time, and was ended. */
  | { kind: "done"; forced?: boolean }
  | { kind: "failed"; error: StepError }
  /** `ends`: how those came to their end that are not there any more, as far as it is known. */
  | { kind: "copies-seen"; copies: SeenInstance[]; ends?: Readonly<Record<VmId, InstanceEnd>> }
  | { kind: "gates-seen"; open: (GateOpening & { remainingUs: number })[] }
  | { kind: "renewed"; leaseEndUs: number }
  | { kind: "armed"; timeoutUs: number };

export type InstanceEnd = "shut-down" | "destroyed" | "saved" | "died" | "panicked";

export interface SeenInstance {
  vm: VmId;
  state: "running" | "paused" | "incoming" | "incoming-complete" | "migrating" | "moved-out";
  /** Paused on purpose, and not by us as far as the shell knows. */
  held?: true;
  /** The guest has panicked, or its watchdog has paused it. */
  pausedBy?: GuestFault;
}

type GuestFault = NonNullable<InstanceReport["pausedBy"]>;

/** What the evaluator of this host says of its lease. */
export interface VmGrant {
  stampUs: number;
  term: number;
  view: ViewName;
  nodeLeaseEndUs: number;
  /** This host was removed from the view and is not back, or lost its state. Every such time must be handed in. */
  out: boolean;
  /** With `out`: the evaluator's term when it said so. `term` comes by another message and may be older. */
  outInTerm?: number;
}

export interface VmHostConfig {
  node: NodeId;
  tokenUs: number;
  /** Of the host, for the planner. */
  memoryMib: number;
  vcpus: number;
  /** For how long a guest may take to shut down. */
  shutdownGraceUs: number;
  /** For so long what was sent before a gate was shut may still reach the storage. */
  storageSettleUs: number;
  /** Unfed for so long, the host's watchdog resets it; null: none is configured. */
  watchdogUs: number | null;
  /** For so long a machine waits here for a storage that does not serve it; null: however long that takes. */
  storagePatienceUs: number | null;
}

export type VmOperation = Flight<VmStep>;

export const WATCHDOG_KEY = "watchdog";
/** Running for so long, a machine has recovered from whatever paused it. */
export const RELAPSE_FORGIVEN_US = 60_000_000;
/** As the end of an opening: it has none. */
export const ENDLESS_US = Number.MAX_SAFE_INTEGER;
export const LOOK_KEY = "copies-look";
const LOOK_AT_LEAST_US = 5_000_000;
const FORGOTTEN_AFTER_US = 30_000_000;

export interface HeldOrder {
  order: VmOrder;
  /** A start waits for it. */
  notBeforeUs: number;
}

/** All that is known of one machine here. */
export interface VmFacts {
  vm: VmId;
  record: VmRecord | null;
  /** As it is on disk. */
  saved: VmRecord | null;
  copy: {
    state: InstanceState;
    placement: PlacementName | null;
    sinceUs: number;
    held?: boolean;
    pausedBy?: GuestFault;
  } | null;
  /** The placement on which a master gave its word while the lease ran; null as soon as the lease lapses. */
  confirmed: PlacementName | null;
  wasOut: boolean;
  /** The term in which `wasOut` became true. Null: it is false, or that is not known. */
  outInTerm: number | null;
  /** Its gate may be open until then at the latest: 0 when it was read back as shut. */
  openUntilUs: number;
  /** Until then an endless opening that was ordered may still be carried out. */
  endlessDueUs: number;
  /** When an operator asked this life to leave it unprotected. */
  unprotectAtUs: number | null;
  /** What the last renewal left open, and until when it surely stays so. */
  open: { network: boolean; storage: boolean };
  keptUntilUs: number;
  /** That opening has no end. */
  isEndless: boolean;
  /** Since when nothing passes: what was sent before that is over `storageSettleUs` later. */
  quietSinceUs: number;
  /** Connections to its storage: `dirty` ones may hold bytes from before the gate was shut. */
  storage: "dirty" | "clean" | "in-use";
  /** The placement claimed in this life, and whether its one start was ordered. */
  begun: { placement: PlacementName; started: boolean } | null;
  /** The live migrations that were tried in this life, by the target's name: each once. */
  migrationTried: PlacementName | null;
  receiveTried: PlacementName | null;
  /** The outgoing live migration in progress. `cancelled` says why this host is cancelling it. */
  migration: {
    to: NodeId;
    target: PlacementName;
    history: ProgressHistory;
    cancelled: StepError | null;
  } | null;
  /** It was started or resumed, and the switches have not been told its port since. */
  unannounced: boolean;
  failure: InstanceFailure | null;
  /** How often in a row it was found paused though nobody here had paused it, and when last. */
  relapses: { times: number; atUs: number; isExpected?: boolean } | null;
  /** Until then QEMU may still be reconnecting to its storage, because the gate was closed while it ran. */
  reconnectsUntilUs?: number;
  /** The copy was destroyed; what is left of it is its connections. */
  destroyed: boolean;
  /** A live migration took it to this placement. */
  movedTo: PlacementName | null;
}

/** This host is being stopped for good, on a person's order. */
interface Leaving {
  sinceUs: number;
  /** By then the last guest has ended. */
  endUs: number;
  /** Unless it is said again until then, the host stays. */
  saidUntilUs: number;
  /** When a master last showed that he knows of it. */
  heededAtUs: number;
  /** What cannot be moved live runs on: the host's node comes back. */
  keepsLocal: boolean;
  /** The time for moves is over: that holds for all that is still here. */
  leavesRest?: boolean;
}

/** All that is remembered between two turns. Opaque outside of this package; plain data. */
export interface VmHostState extends OrderBook<VmStep> {
  config: VmHostConfig;
  incarnation: number;
  startedAtUs: number;
  grant: VmGrant | null;
  /** Grants stamped up to here are void. */
  voidUntilUs: number;
  adopted: PlacementName;
  adoptedView: ViewName;
  orders: Record<VmId, HeldOrder>;
  vms: Record<VmId, VmFacts>;
  /** Of all hosts' unprotected machines, sorted: as masters have said, and as they are on disk. */
  marks: readonly UnprotectedMark[];
  savedMarks: readonly UnprotectedMark[];
  instancesSeenAtUs: number | null;
  gatesSeen: boolean;
  instancesStale: boolean;
  storageGone: string[];
  /** Since when each machine is not served by a storage that is gone. */
  unserved: Readonly<Record<VmId, number>>;
  /**
   * Devices on which others reach each other and not this host, those of them that each machine's NICs are on, and all that
   * any machine's are on.
   */
  network: {
    gone: readonly string[];
    cutOff: Readonly<Record<VmId, readonly string[]>>;
    cutOffAs?: Readonly<Record<VmId, InstanceReport["cutOffAs"]>> | undefined;
    used: readonly string[];
  };
  leaving: Leaving | null;
  /** Whether this life knows what an earlier one left armed. */
  watchdogLooked: boolean;
  /** Held by this life. */
  watchdog: { timeoutUs: number; fedAtUs: number } | null;
  /** Nobody feeds it: said once. */
  starving: boolean;
  sequence: number;
  lastReport: { content: string; atUs: number } | null;
  /**
   * The term under which this host, being out of the view, holds nothing that the placement does not give it; null: it is
   * not clean. For the report to the evaluator, together with what the rest of the actuator says.
   */
  cleanUnderTerm: number | null;
}

export type VmHostEffect =
  | OrderedStep<VmStep>
  /** To the master, and to whoever else asks. */
  | { kind: "report"; report: VmReport };

/**
 * Starts a life of the process on the records that were saved. `incarnation` is higher than that of every earlier
 * life of this host, and is on disk before the first step.
 */
export function createVmHostState(
  config: VmHostConfig,
  { records, marks = [] }: Readonly<VmInventory>,
  incarnation: number,
  nowUs: number,
): VmHostState {
  const state: VmHostState = {
    config,
    incarnation,
    startedAtUs: nowUs,
    grant: null,
    voidUntilUs: nowUs,
    adopted: { term: 0, number: 0 },
    adoptedView: { term: 0, number: 0 },
    orders: {},
    vms: {},
    marks,
    savedMarks: marks,
    instancesSeenAtUs: null,
    gatesSeen: false,
    instancesStale: false,
    storageGone: [],
    unserved: {},
    network: { gone: [], cutOff: {}, used: [] },
    leaving: null,
    watchdogLooked: false,
    watchdog: null,
    starving: false,
    ...emptyOrderBook(),
    sequence: 0,
    lastReport: null,
    cleanUnderTerm: null,
  };
  for (const record of records) {
    const facts = Object.assign(factsFor(state, record.vm), { record, saved: record });
    if (record.unprotected !== undefined && record.unprotected.stage !== "asked")
      facts.openUntilUs = ENDLESS_US;
  }
  return state;
}

/** What is known of a machine here; from now on something is. */
export function factsFor(state: VmHostState, vm: VmId): VmFacts {
  state.vms[vm] ??= {
    vm,
    record: null,
    saved: null,
    copy: null,
    confirmed: null,
    wasOut: false,
    outInTerm: null,
    // A predecessor may have opened it; no lease is longer than a token.
    openUntilUs: state.startedAtUs + state.config.tokenUs,
    endlessDueUs: state.startedAtUs + state.config.tokenUs,
    unprotectAtUs: null,
    quietSinceUs: state.startedAtUs,
    open: { network: false, storage: false },
    keptUntilUs: 0,
    isEndless: false,
    storage: "dirty",
    begun: null,
    migrationTried: null,
    receiveTried: null,
    migration: null,
    unannounced: false,
    failure: null,
    relapses: null,
    destroyed: false,
    movedTo: null,
  };
  return state.vms[vm];
}

export type VmTurn = CoreTurn<VmHostState, VmHostEffect>;

/** Copies what a turn changes in place. */
export function copyHostState(state: VmHostState): VmHostState {
  return {
    ...state,
    operations: copyEach(state.operations),
    troubles: { ...state.troubles },
    vms: copyEach(state.vms),
    orders: { ...state.orders },
    watchdog: state.watchdog === null ? null : { ...state.watchdog },
  };
}

/** Whether this host's lease runs. `pending`: nothing was heard since the start, the last life's may still run. */
export function leaseVerdict(state: VmHostState, nowUs: number): "yes" | "no" | "pending" {
  const { grant } = state;
  if (grant === null) {
    const settling = nowUs < state.startedAtUs + state.config.tokenUs;
    return settling && state.voidUntilUs <= state.startedAtUs ? "pending" : "no";
  }
  return leaseEndUs(state) > nowUs ? "yes" : "no";
}

/** The end of the lease; 0 when there is none. */
export function leaseEndUs(state: VmHostState): number {
  const { grant } = state;
  if (grant === null || grant.out || grant.stampUs <= state.voidUntilUs) return 0;
  return grant.nodeLeaseEndUs;
}

/** What was not tried again when it could have been is not wanted any more. The watchdog's last until it is not needed. */
export function forgetTroubles({ state, nowUs }: VmTurn): void {
  for (const [name, { retryAtUs }] of Object.entries(state.troubles)) {
    const key = name.slice(0, name.lastIndexOf("/"));
    const isOver = state.operations[key] === undefined && nowUs > retryAtUs + FORGOTTEN_AFTER_US;
    if (isOver && key !== WATCHDOG_KEY) delete state.troubles[name];
  }
}

/** Whose pause it is, for the next life of this process. */
export function setSuspended(facts: VmFacts, suspended: boolean): void {
  const { record } = facts;
  if (record !== null && record.released === null && record.suspended !== suspended)
    facts.record = { ...record, suspended };
}

/** Claimed under this placement in this life, and its one start is still to come. */
export function isToBegin({ begun }: VmFacts, placement: PlacementName): boolean {
  return begun !== null && !begun.started && samePlacement(begun.placement, placement);
}

/** A domain that Quorate did not start, that no master speaks of, and that has no record here which is in force. */
export function isUnmanaged({ orders }: VmHostState, { vm, record, copy }: VmFacts): boolean {
  const isWanted = record !== null && (record.released === null || record.wanted === "running");
  return !isWanted && copy?.placement === null && orders[vm] === undefined;
}

export function isGateClosed(facts: VmFacts, nowUs: number): boolean {
  return nowUs >= facts.openUntilUs;
}

/** It needs no lease: every host knows that, and so will the next life of this one. */
export function isUnprotected({ record, saved }: VmFacts): boolean {
  return record?.unprotected?.stage === "open" && saved?.unprotected?.stage === "open";
}

/** Quorate may go, and it would not notice. */
export function runsUnprotected(facts: VmFacts): boolean {
  return facts.isEndless && isUnprotected(facts);
}

/** Changes of the VMs are told to a host; if one is missed, it finds it after so long. */
export function lookEveryUs(tokenUs: number): number {
  return Math.max(LOOK_AT_LEAST_US, 5 * tokenUs);
}
