import { LONGEST_VM_LEASE_US } from "@quorate/contracts";
import type {
  HostGrace,
  InstanceCondition,
  InstanceFailure,
  InstanceReport,
  InstanceState,
  NodeId,
  PlacementName,
  StorageFence,
  UnmanagedDisks,
  UnprotectedMark,
  ViewName,
  VmId,
  VmInventory,
  VmOrder,
  VmRecord,
  VmReport,
  VmsConfig,
  VmAssignment,
} from "@quorate/contracts";
import {
  copyEach,
  emptyStepLedger,
  type OrderedStep,
  type StepContext,
  type StepError,
  type StepLedger,
} from "@quorate/core-step";
import { samePlacement } from "../placement.ts";
import type { HealthFacts } from "./guest-facts.ts";
import type { ProgressHistory } from "./migration-progress.ts";
import type { GuestFault, SeenInstance, VmStep } from "./operations.ts";

/** The node lease, as this host's quorum-evaluator reports it. */
export interface VmGrant {
  stampUs: number;
  term: number;
  view: ViewName;
  nodeLeaseEndUs: number;
  /**
   * This host was removed from the view and is not yet readmitted, or is amnesic. The caller must pass on every such
   * period.
   */
  out: boolean;
  /**
   * With `out`: the quorum-evaluator's term when it reported that. `term` comes from another message and may be older.
   */
  outInTerm?: number;
}

export interface VmHostConfig
  extends Pick<VmsConfig, "rules" | "startsPerNode" | "readyAfterMs" | "relocateAfterMs"> {
  node: NodeId;
  tokenUs: number;
  /** The host's capacity, for the planner. */
  memoryMib: number;
  vcpus: number;
  /** How long a guest may take to shut down. */
  shutdownGraceUs: number;
  /** How long traffic that was sent before a gate closed may still take to reach the storage. */
  storageSettleUs: number;
  /** The watchdog resets the host when it has not been fed for this long. Null if none is configured. */
  watchdogUs: number | null;
  /** How long a VM waits on this host for a storage that does not serve it. Null means no limit. */
  storageTimeoutUs: number | null;
  /** The configuration names storage that fences, so this host stays registered with it even without a VM there. */
  joinsStorage?: boolean;
  /** `libvirt_tools: follow`. */
  followsTools?: boolean;
}

export const WATCHDOG_KEY = "watchdog";
/** A VM that has run for this long counts as recovered from whatever paused it. */
export const RELAPSE_RESET_US = 60_000_000;
/** The end time of an opening that has no end. */
export const ENDLESS_US = Number.MAX_SAFE_INTEGER;
export const INSPECT_KEY = "copies-look";
const INSPECT_MIN_US = 5_000_000;

export interface HeldOrder {
  order: VmOrder;
  /** The earliest time at which the VM may be started. */
  notBeforeUs: number;
}

/** A domain that has no placement here. It is only reported: steps are made from `VmFacts` (ADR 89). */
export interface UnmanagedDomain extends Readonly<Pick<SeenInstance, "identity" | "condition">> {
  readonly name: string;
  readonly state: InstanceState;
}

/** Everything that this host knows about one managed VM. */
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
  hasToolStart?: boolean;
  /** How many times in a row QEMU was found to have paused the VM by itself, and when it last did. */
  relapses: { times: number; atUs: number; isExpected?: boolean } | null;
  /** Until this time QEMU may still be reconnecting to its storage, because the gate was closed while it ran. */
  reconnectsUntilUs?: number;
  /** When the instance was last killed to end a step that hung behind its closed gate. */
  killedAtUs?: number;
  /** The instance was destroyed, and only its connections may remain. */
  destroyed: boolean;
  /** The mark of the move that this host is ordered to make. */
  mark?: VmRecord["moved"];
  /** The placement to which a live migration took the VM. */
  movedTo: PlacementName | null;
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

/** The state of a host that an operator is stopping. */
interface Leaving {
  sinceUs: number;
  /** The deadline by which the last guest must have ended. */
  endUs: number;
  /** The stop is abandoned unless the request is repeated by this time. */
  expiresAtUs: number;
  /** When a master last acknowledged the stop. */
  acknowledgedAtUs: number;
  /** The node will come back, so VMs that cannot be migrated live keep running. */
  keepsLocal: boolean;
  /** All hosts are being stopped, by `quorate shutdown`. */
  stopsCluster?: boolean;
  /** The time for migrations is over, and the VMs that still run here stay behind. */
  leavesRest?: boolean;
}

/** The core's whole state between two calls. It is plain data, and opaque outside this package. */
export interface VmHostState extends StepLedger<VmStep> {
  config: VmHostConfig;
  incarnation: number;
  startedAtUs: number;
  grant: VmGrant | null;
  /** When the host was last found to have no lease. */
  withoutLeaseAtUs?: number;
  /** Grants stamped up to this time are void. */
  voidUntilUs: number;
  /** The lease grace that a master has given, and since when. It is confirmed once no gate exceeds it. */
  grace: { readonly times: HostGrace | null; readonly sinceUs: number; readonly isConfirmed: boolean };
  adopted: PlacementName;
  adoptedView: ViewName;
  /** The assignment that `adopted` names. The master repeats it without its body. */
  assignment: VmAssignment | null;
  orders: Record<VmId, HeldOrder>;
  vms: Record<VmId, VmFacts>;
  /** The VMs whose facts a step looks at and may modify, sorted (idle.ts). */
  active: readonly VmId[];
  /** The `saved` of all VMs, sorted. It stays the same list until the next save. */
  savedRecords: VmRecord[];
  unmanagedDomains: Record<string, UnmanagedDomain>;
  /**
   * The marks of all hosts' unprotected VMs, sorted: `marks` as masters sent them, and `savedMarks` as they are on
   * disk.
   */
  marks: readonly UnprotectedMark[];
  savedMarks: readonly UnprotectedMark[];
  savedArrivals: NonNullable<VmInventory["arrivals"]>;
  instancesSeenAtUs: number | null;
  gatesSeen: boolean;
  tablesCheckedAtUs?: number;
  instancesStale: boolean;
  /** Until this time, an inspection may be waiting behind another tool's start. */
  toolStartUntilUs?: number;
  storageGone: string[];
  /** For each VM that an unreachable storage does not serve, the time when that began. */
  unserved: Readonly<Record<VmId, number>>;
  /**
   * `gone` lists the devices on which other hosts reach each other but not this one. `cutOff` lists those of them that
   * each VM's NICs are on, and `used` all devices that any VM is on.
   */
  network: {
    gone: readonly string[];
    cutOff: Readonly<Record<VmId, readonly string[]>>;
    cutOffAs?: Readonly<Record<VmId, InstanceReport["cutOffAs"]>> | undefined;
    used: readonly string[];
    /** Since when this host has owed its quorum to further rings. */
    withoutRingZeroSinceUs?: number;
  };
  /** The disks of the domains that run here without Quorate. */
  unmanaged?: readonly UnmanagedDisks[];
  /** When the next periodic `join-storage` is due. */
  joinDueUs: number;
  /** Whether the last `join-storage` concerned any storage. If so another follows, by which the driver forgets unused ones. */
  hasJoinedAny?: boolean;
  leaving: Leaving | null;
  /** Whether this incarnation has checked for a watchdog that an earlier one left armed. */
  watchdogChecked: boolean;
  /** The armed watchdog that this incarnation holds. */
  watchdog: { timeoutUs: number; fedAtUs: number } | null;
  /** No record has been lost since the watchdog was armed. This is stored with the records, and so is lost with them. */
  coversWatchdog: boolean;
  /** The watchdog is armed and not being fed. The flag ensures that this is recorded only once. */
  starving: boolean;
  sequence: number;
  lastReport: { content: Omit<VmReport, "sequence">; atUs: number } | null;
  /**
   * The term under which this host, while out of the view, holds nothing that the placements do not give it; otherwise
   * null. It is combined with the address core's value in the report to the quorum-evaluator.
   */
  cleanUnderTerm: number | null;
}

export type VmHostEffect =
  | OrderedStep<VmStep>
  /**
   * The report is published for the master and any other listener, with the new state's `savedRecords`. They are not part
   * of the effect, because every effect is recorded.
   */
  | { kind: "report"; report: Omit<VmReport, "records"> };

/**
 * Creates the state of a new incarnation from the stored records. `incarnation` must be higher than all earlier ones on
 * this host, and must be on disk before the first step.
 */
export function createVmHostState(
  config: VmHostConfig,
  { records, marks = [], arrivals = [], coversWatchdog = false }: Readonly<VmInventory>,
  incarnation: number,
  nowUs: number,
): VmHostState {
  const state: VmHostState = {
    config,
    incarnation,
    startedAtUs: nowUs,
    grant: null,
    voidUntilUs: nowUs,
    grace: { times: null, sinceUs: nowUs, isConfirmed: false },
    adopted: { term: 0, number: 0 },
    adoptedView: { term: 0, number: 0 },
    assignment: null,
    orders: {},
    vms: {},
    active: records.map(({ vm }) => vm).sort(),
    savedRecords: records.toSorted((left, right) => (left.vm < right.vm ? -1 : 1)),
    unmanagedDomains: {},
    marks,
    savedMarks: marks,
    savedArrivals: arrivals,
    instancesSeenAtUs: null,
    gatesSeen: false,
    instancesStale: false,
    storageGone: [],
    unserved: {},
    network: { gone: [], cutOff: {}, used: [] },
    joinDueUs: 0,
    leaving: null,
    watchdogChecked: false,
    watchdog: null,
    coversWatchdog,
    starving: false,
    ...emptyStepLedger(),
    sequence: 0,
    lastReport: null,
    cleanUnderTerm: null,
  };
  for (const record of records) {
    const facts = Object.assign(newFacts(state, record.vm), { record, saved: record });
    state.vms[record.vm] = facts;
    if (record.released === null) facts.openUntilUs = nowUs + LONGEST_VM_LEASE_US;
    if (record.unprotected !== undefined && record.unprotected.stage !== "asked")
      facts.openUntilUs = ENDLESS_US;
  }
  for (const { vm, placement } of arrivals)
    factsFor(state, vm).instance = { state: "incoming", placement, sinceUs: nowUs };
  return state;
}

/** Returns the facts about a VM for modification, and creates them if there are none yet. */
export function factsFor(state: VmHostState, vm: VmId): VmFacts {
  const known = state.vms[vm];
  if (known !== undefined && state.active.includes(vm)) return known;
  state.active = [...state.active, vm].sort();
  return (state.vms[vm] = known === undefined ? newFacts(state, vm) : { ...known });
}

function newFacts(state: VmHostState, vm: VmId): VmFacts {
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
    openUntilUs: state.startedAtUs + state.config.tokenUs,
    endlessDueUs: state.startedAtUs + state.config.tokenUs,
    unprotectAtUs: null,
    quietSinceUs: state.startedAtUs,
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

export type VmContext = StepContext<VmHostState, VmHostEffect>;

/** Copies the parts that a step modifies in place. */
export function cloneHostState(state: VmHostState, active: readonly VmId[]): VmHostState {
  const vms = { ...state.vms };
  for (const vm of active) vms[vm] = { ...(vms[vm] as VmFacts) };
  return {
    ...state,
    operations: copyEach(state.operations),
    failedSteps: { ...state.failedSteps },
    vms,
    active,
    unmanagedDomains: { ...state.unmanagedDomains },
    orders: { ...state.orders },
    watchdog: state.watchdog === null ? null : { ...state.watchdog },
  };
}

/**
 * Whether the node lease is valid. `pending` means that no grant has arrived since the start, so the previous
 * incarnation's lease may still be valid.
 */
export function leaseVerdict(state: VmHostState, nowUs: number): "yes" | "no" | "pending" {
  const { grant } = state;
  if (grant === null) {
    const settling = nowUs < state.startedAtUs + state.config.tokenUs;
    return settling && state.voidUntilUs <= state.startedAtUs ? "pending" : "no";
  }
  return leaseEndUs(state) > nowUs ? "yes" : "no";
}

/** Returns the end of the node lease, or 0 if there is none. */
export function leaseEndUs(state: VmHostState): number {
  const { grant } = state;
  if (grant === null || grant.out || grant.stampUs <= state.voidUntilUs) return 0;
  return grant.nodeLeaseEndUs;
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

/** Whether a domain of this name would be the instance of a placement. */
export function isPlacedHere({ vms }: Readonly<VmHostState>, name: string): boolean {
  const facts = Object.hasOwn(vms, name) ? vms[name] : undefined;
  if (facts?.instance != null) return facts.instance.placement !== null;
  return facts?.record?.released === null;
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

/** Whether the VM needs no lease. All hosts have stored its mark, and the stage is on disk for the next incarnation. */
export function isUnprotected({ record, saved }: VmFacts): boolean {
  return record?.unprotected?.stage === "open" && saved?.unprotected?.stage === "open";
}

/** Whether the VM's gates are open without an end, so that it would not notice if Quorate stopped. */
export function runsUnprotected(facts: VmFacts): boolean {
  return facts.isEndless && isUnprotected(facts);
}

/** The interval between inspections of the instances. It is the fallback for a missed change notification. */
export function inspectEveryUs(tokenUs: number): number {
  return Math.max(INSPECT_MIN_US, 5 * tokenUs);
}
