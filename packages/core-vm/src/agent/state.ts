import { LONGEST_VM_LEASE_US } from "@quorate/contracts";
import type {
  DiskArrival,
  ForcedStop,
  HostGrace,
  InstanceReport,
  InstanceState,
  NodeId,
  PlacementName,
  UnmanagedDisks,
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
  type StepLedger,
} from "@quorate/core-step";
import { newFacts, type VmFacts } from "./facts.ts";
import type { SeenInstance, VmStep } from "./operations.ts";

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
  /** How long a guest may take to shut down before it is forced off. Null means no limit. */
  shutdownGraceUs: number | null;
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
export const INSPECT_KEY = "inspection";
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
  /** The stop can be given up, so it forces no guest off. */
  canWait?: boolean;
  /** An operator has set the deadline, so a guest may take all the time until then. */
  usesAllTime?: boolean;
  /** Only Quorate stops, so the VMs that need no lease and cannot move keep running. */
  hostStaysUp?: boolean;
  /** The hosts that stay will have no quorum. */
  takesQuorum?: boolean;
  /** Since when this host has waited for nothing but the marks of their VMs. */
  awaitsMarksSinceUs?: number | undefined;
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
  /** When a master last said that the stop of another host takes the quorum away. */
  departureAtUs?: number;
  savedArrivals: NonNullable<VmInventory["arrivals"]>;
  savedDiskArrivals: readonly DiskArrival[];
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
  /** The guests that were forced off recently. The list is replaced and never modified. */
  forcedOff: readonly { stop: ForcedStop; atUs: number }[];
  /** Whether this incarnation has checked for a watchdog that an earlier one left armed. */
  watchdogChecked: boolean;
  /** The armed watchdog that this incarnation holds. */
  watchdog: { timeoutUs: number; isOnTime: boolean; fedAtUs: number } | null;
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
  { records, arrivals = [], diskArrivals = [], coversWatchdog = false }: Readonly<VmInventory>,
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
    savedArrivals: arrivals,
    savedDiskArrivals: diskArrivals,
    instancesSeenAtUs: null,
    gatesSeen: false,
    instancesStale: false,
    storageGone: [],
    unserved: {},
    network: { gone: [], cutOff: {}, used: [] },
    joinDueUs: 0,
    leaving: null,
    forcedOff: [],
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
    const facts = Object.assign(newFacts(record.vm, nowUs, config.tokenUs), { record, saved: record });
    state.vms[record.vm] = facts;
    if (record.released === null) facts.openUntilUs = nowUs + LONGEST_VM_LEASE_US;
    if (record.unprotected !== undefined && record.unprotected.stage !== "asked")
      facts.openUntilUs = ENDLESS_US;
  }
  for (const { vm, placement } of arrivals)
    factsFor(state, vm).instance = { state: "incoming", placement, sinceUs: nowUs };
  for (const diskArrival of diskArrivals) {
    const { vm, placement } = diskArrival;
    // An earlier instance may still write to these files, so they are never prepared a second time.
    const facts = Object.assign(factsFor(state, vm), { diskArrival });
    facts.receiveTried = placement;
  }
  return state;
}

/** Returns the facts about a VM for modification, and creates them if there are none yet. */
export function factsFor(state: VmHostState, vm: VmId): VmFacts {
  const known = state.vms[vm];
  if (known !== undefined && state.active.includes(vm)) return known;
  state.active = [...state.active, vm].sort();
  return (state.vms[vm] =
    known === undefined ? newFacts(vm, state.startedAtUs, state.config.tokenUs) : { ...known });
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

/** Whether a domain of this name would be the instance of a placement. */
export function isPlacedHere({ vms }: Readonly<VmHostState>, name: string): boolean {
  const facts = Object.hasOwn(vms, name) ? vms[name] : undefined;
  if (facts?.instance != null) return facts.instance.placement !== null;
  return facts?.record?.released === null;
}

/** The interval between inspections of the instances. It is the fallback for a missed change notification. */
export function inspectEveryUs(tokenUs: number): number {
  return Math.max(INSPECT_MIN_US, 5 * tokenUs);
}
