/** What a host knows about one managed VM, and the questions that need nothing else. */
import type {
  DiskArrival,
  DiskMove,
  FullDisk,
  InstanceCondition,
  InstanceFailure,
  InstanceState,
  Issuer,
  NodeId,
  PlacementName,
  StorageFence,
  VmId,
  VmRecord,
} from "@quorate/contracts";
import type { StepError } from "@quorate/core-step";
import { samePlacement } from "../placement.ts";
import type { HealthFacts } from "./guest-facts.ts";
import type { ProgressHistory } from "./migration-progress.ts";
import type { GuestFault } from "./operations.ts";

/** A guest that is being asked to shut down. */
export interface GuestStop {
  readonly placement: PlacementName;
  /** When the guest's time began. */
  readonly sinceUs: number;
  readonly askAtUs: number;
  /** libvirt has accepted a request. */
  readonly wasAsked: boolean;
  /** It is restarted by `on_failure: restart`. */
  readonly hasFailed: boolean;
  /** The node's brief stop no longer waits for it. */
  readonly staysBehind?: true;
}

export interface VmFacts {
  vm: VmId;
  record: VmRecord | null;
  /** The record as it is on disk. */
  saved: VmRecord | null;
  instance: {
    state: InstanceState;
    /** Null for a second instance, which is being destroyed. */
    placement: PlacementName | null;
    sinceUs: number;
    held?: boolean;
    /** With `ended`: libvirt is known to have no process of it. */
    isGone?: boolean;
    /** A tool has ended it and tried in vain to start it again, so its end is no stop. */
    isToRestart?: boolean;
    pausedBy?: GuestFault;
    condition?: InstanceCondition | undefined;
  } | null;
  /** The placement that a master confirmed during the current lease. It becomes null as soon as the lease lapses. */
  confirmed: PlacementName | null;
  /** The placement that was confirmed when the lease lapsed, for as long as the gate stays open under its lease grace. */
  runsOnUnder: PlacementName | null;
  /** The host was, or may have been, out of the view since the instance was last confirmed. */
  wasOut: boolean;
  /** The instance was adopted under the name of an earlier VM, and no master has given an order for it yet. */
  isNewSuccessor?: boolean;
  /** The term in which `wasOut` became true. Null if `wasOut` is false or the term is unknown. */
  outInTerm: number | null;
  /** The latest time until which the gate may be open. It is 0 once the gate was read back as closed. */
  openUntilUs: number;
  /** Until this time, an endless opening that was ordered may still take effect. */
  endlessDueUs: number;
  /** When an operator asked this incarnation to make the VM unprotected. */
  unprotectAtUs: number | null;
  /** What the last renewal opened. The gate is certain to stay so until `graceUs` after `renewedUntilUs`. */
  open: { network: boolean; storage: boolean };
  renewedUntilUs: number;
  graceUs: number;
  /** The last opening has no end. */
  isEndless: boolean;
  /** Since when the gate has passed nothing. Earlier traffic has settled `storageSettleUs` later. */
  quietSinceUs: number;
  /** The state of the storage connections. `dirty` ones may hold bytes from before the gate closed. */
  storage: "dirty" | "clean" | "in-use";
  /**
   * The kernel may hold writes of an instance. They outlive its process, and pass whenever the storage gate is open, until
   * a reset after its end.
   */
  hasLeftovers: boolean;
  /** An earlier incarnation left the storage gate open, and the leftovers have not been discarded since. */
  wasFoundOpen: boolean;
  /** The definition for whose disks this host has registered during the current lease, if its storage fences. */
  joinedFor: string | null;
  /** This host cannot register with the VM's storage, because a VM here may write to it. */
  awaitsRegistration: boolean;
  /** The placement that this incarnation claimed, and whether its one start was ordered. */
  begun: {
    placement: PlacementName;
    started: boolean;
    claimedAtUs?: number;
    /** The start has had to wait for its turn. The flag ensures that this is recorded only once. */
    hasQueued?: true;
    /** It is kept from the order, because a new master that finds the VM starting does not repeat it. */
    fence?: StorageFence | undefined;
    /** When the fence was complete, and for the disks of which definition. */
    fenced?: { definition: string; atUs: number };
  } | null;
  /**
   * The target placements of the last outgoing and incoming migrations that this incarnation tried. Each is tried only
   * once.
   */
  migrationTried: PlacementName | null;
  receiveTried: PlacementName | null;
  /** The disks that go along with the outgoing migration that was tried last, and its target. */
  sentDisks?: { to: NodeId; move: DiskMove } | undefined;
  diskArrival?: DiskArrival | undefined;
  /** The outgoing live migration in progress. `cancelled` says why this host is cancelling it. */
  migration: {
    to: NodeId;
    target: PlacementName;
    history: ProgressHistory;
    cancelled: StepError | null;
  } | null;
  /** The VM was started or resumed, and its MAC addresses have not been announced to the switches since. */
  unannounced: boolean;
  failure: InstanceFailure | null;
  /** A libvirt tool's start of the VM waits in the start guard, or is being carried out. */
  toolStart?: { readonly hasRun: boolean } | undefined;
  /** How many times in a row QEMU was found to have paused the VM by itself, and when it last did. */
  relapses: { times: number; atUs: number; isExpected?: boolean } | null;
  stop?: GuestStop | undefined;
  /** When the last stop of this instance was withdrawn. */
  withdrawnAtUs?: number | undefined;
  /** An operator's request to force the instance of this placement off, once it is to stop. */
  force?: { placement: PlacementName; by: Issuer | undefined; untilUs: number };
  /** The instance of this placement was paused for lack of space, and has since run only to try again. */
  full?: { disk: FullDisk; placement: PlacementName; sinceUs: number; lastAtUs: number } | undefined;
  /** Until this time QEMU may still be reconnecting to its storage, because the gate was closed while it ran. */
  reconnectsUntilUs?: number;
  /** When the instance was last killed to end a step that hung behind its closed gate. */
  killedAtUs?: number;
  /** The instance was destroyed, and only its connections may remain. */
  destroyed: boolean;
  /** The mark of the move that this host is ordered to make. */
  mark?: VmRecord["moved"];
  /** The placement to which a live migration took the VM, until the source has been released and removed. */
  movedTo: PlacementName | null;
  /** The placement that is reported as over, although its release could not be saved. */
  releasedUnsaved?: PlacementName;
  /** The most memory that this host's VMs have had together while the placement's guest ran. */
  ranWithMib?: number | undefined;
  /** Only `starts_per_node` holds the start back. */
  isQueued?: boolean;
  /** Set while the instance has a guest with a probe or a `ready_after`. */
  health?: HealthFacts | undefined;
  /** The last probe that any instance of the VM has passed in this incarnation. */
  passedProbe?: string | null;
  /** The first placement whose guest has failed here without any answer, while its probe had never passed on this host. */
  unansweredUnder?: PlacementName | undefined;
  /** The last look for a backup, while a move waits for one or has just been ordered. */
  backup?: { sign: string | null; atUs: number } | undefined;
  /** The placement whose instance is known not to end when its guest reboots. */
  rebootsInPlace?: PlacementName;
  /** How long the instance has been paused since its guest's clock was last set. */
  clockLagUs?: number | undefined;
  /** The last attempt to set that clock has failed, which is not reported yet. */
  clockFailure?: { cause: string; startedAtUs: number; endedAtUs: number } | undefined;
  /** When libvirt reset the guest after a panic or a hang. */
  resetsAtUs?: readonly number[];
}

export function newFacts(vm: VmId, startedAtUs: number, tokenUs: number): VmFacts {
  return {
    vm,
    record: null,
    saved: null,
    instance: null,
    confirmed: null,
    runsOnUnder: null,
    wasOut: false,
    outInTerm: null,
    // An earlier incarnation may have opened the gate, but only one under a stored placement has a lease grace.
    openUntilUs: startedAtUs + tokenUs,
    endlessDueUs: startedAtUs + tokenUs,
    unprotectAtUs: null,
    quietSinceUs: startedAtUs,
    open: { network: false, storage: false },
    renewedUntilUs: 0,
    graceUs: 0,
    isEndless: false,
    storage: "dirty",
    hasLeftovers: true,
    wasFoundOpen: false,
    joinedFor: null,
    awaitsRegistration: false,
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
}

export function setMigratesPaused(facts: VmFacts, isPaused: boolean): void {
  if (facts.record === null || isPaused === (facts.record.migratesPaused === true)) return;
  const { migratesPaused: _before, ...record } = facts.record;
  facts.record = isPaused ? { ...record, migratesPaused: true } : record;
}

/** Notes in the record whether Quorate paused the VM, so that the next incarnation knows. */
export function setSuspended(facts: VmFacts, suspended: boolean): void {
  const { record } = facts;
  if (record !== null && record.released === null && record.suspended !== suspended)
    facts.record = { ...record, suspended };
}

/** Whether this incarnation has claimed the placement and has not yet ordered its one start. */
export function isToBegin({ begun }: VmFacts, placement: PlacementName): boolean {
  return begun !== null && !begun.started && samePlacement(begun.placement, placement);
}

/** A placement allows one start, so a VM is never started again under a released placement. */
export function isOver({ record }: VmFacts, placement: PlacementName): boolean {
  return record !== null && record.released !== null && samePlacement(record.placement, placement);
}

/** Whether the placement's instance has no guest, and only gives a command the VM's disks. */
export function isHold({ record }: VmFacts): boolean {
  return record?.started?.hold !== undefined;
}

/** Whether the storage gate must stay closed until the next reset. */
export function needsReset({ storage, instance, hasLeftovers }: VmFacts): boolean {
  return storage === "dirty" || (instance === null && hasLeftovers);
}

export function isGateClosed(facts: VmFacts, nowUs: number): boolean {
  return nowUs >= facts.openUntilUs;
}

/** Whether the VM needs no lease. Its mark is committed, and the stage is on disk for the next incarnation. */
export function isUnprotected({ record, saved }: VmFacts): boolean {
  return record?.unprotected?.stage === "open" && saved?.unprotected?.stage === "open";
}

/** Whether the VM's gates are open without an end, so that it would not notice if Quorate stopped. */
export function runsUnprotected(facts: VmFacts): boolean {
  return facts.isEndless && isUnprotected(facts);
}
