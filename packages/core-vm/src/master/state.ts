import type {
  DiskMove,
  ImageUse,
  Issuer,
  LeaseGrace,
  MoveMark,
  MovePurpose,
  NodeId,
  PlacementName,
  QuorumMessage,
  Reason,
  ReasonCode,
  ReportedRestarts,
  StorageFence,
  StoredProofs,
  UnchangedAssignment,
  ViewName,
  VmId,
  VmAssignment,
} from "@quorate/contracts";
import { type ClusterVms, createClusterVms } from "../cluster/cluster-vms.ts";
import type { VmIndex } from "../cluster/vm-index.ts";
import type { PlanPolicy } from "../planner/planner.ts";
import type { VmState, VmStateName } from "./vm-state.ts";
import { copyEach, StepContext } from "@quorate/core-step";
import type { HugepageNeed } from "../planner/inputs.ts";

export interface RelocatorConfig {
  node: NodeId;
  /** The node list, sorted, including this node. */
  nodes: NodeId[];
  tokenUs: number;
  /** How long after a host is fenced its earlier traffic may still reach the storage. */
  storageSettleUs: number;
  /** How long after its last heartbeat a lost host keeps those VMs that do not set their own `relocate_after`. */
  relocateAfterUs: number;
  storagePatienceUs: number;
  /** How long after this host's boot the master waits for hosts that it has not yet heard. */
  bootGraceUs: number;
  /** When this host's kernel started, on its CLOCK_MONOTONIC. */
  bootedAtUs: number;
  /** Hosts that a power device can switch off. */
  devices: readonly NodeId[];
  /** A string that changes whenever any setting of a power device changes. */
  devicesKey: string;
  policy: PlanPolicy;
}

export type Fence = QuorumMessage["fences"][number] & {
  /**
   * Set when heartbeats pass both ways again: since when, and the earliest time of the host's readmission. `blockedSinceUs`
   * confirms one of the master's `readmissionBlocks`.
   */
  returning?: { sinceUs: number; admissionUs: number; blockedSinceUs?: number };
};

/** The part of the quorum-evaluator's status that concerns VMs. */
export interface VmQuorumStatus {
  stampUs: number;
  term: number;
  master: boolean;
  masterLeaseEndUs: number;
  view: ViewName;
  /** The latest time at which the quorum-evaluator is known to have had this view. */
  viewHeldAtUs: number;
  members: NodeId[];
  /** The hosts outside the view. A fence's `atUs` stays the same until the host is a member again. */
  fences: Fence[];
  /** Automatic failover is off, so a VM is only started or moved if an operator asks for that. */
  disarmed: boolean;
  /** The votes that may be lost without losing the quorum. No more hosts than that may fail. */
  spareVotes?: number;
  /** The last long loss of quorum. Hosts return from a common outage one by one, so their time begins anew at its end. */
  outage?: QuorumMessage["outage"];
  /** Hosts that are short of disk, memory or CPU time. */
  unwell?: { node: NodeId; writes: boolean }[];
}

/**
 * What the master knows and intends for one VM. A VM gets an entry only once its owner, or that it has none, is
 * certain.
 */
export interface VmEntry {
  vm: VmId;
  /** Only `changeState` moves the VM to another state. The other fields outlast such a change. */
  readonly state: VmState;
  /** The newest placement that this master created or recognised. */
  placement: PlacementName;
  /**
   * The VM keeps running on its host during a brief stop of the node, because it cannot be migrated live. This is not a
   * state: it only marks the owner's order, and `clearStoppingHosts` decides it anew in each step.
   */
  staysBehind: boolean;
  /** Live migration has failed for this VM, so it is moved by a restart where that is allowed. */
  moveBroken: boolean;
  /** The hosts to which a live migration failed while the owner was being drained or stopped. */
  refusedBy: NodeId[];
  /** Why the last live migration failed. */
  moveFailure: { to: NodeId; why: string; hint?: string | undefined; atUs: number } | null;
  /** The mark of the move that is in progress, or of the last one. */
  mark?: MoveMark | undefined;
  /** A drain does not migrate the VM before this time. */
  drainPausedUntilUs: number;
  /** The backup for which a drain waits. It ensures that the wait is recorded only once. */
  backupWait?: string | undefined;
  /** Whether this master has seen the VM stopped since its last placement, so that its next start is an operator's. */
  wasStopped?: boolean;
  /** The VM was forgotten or released as of the last pass. */
  isForgotten?: boolean;
  /** It was entered without an owner while its last host was silent, and this master has not placed it since. */
  mayBeRecognised?: boolean;
  givenAtUs: number;
  /** The owner must not start the VM before this time, on the master's clock. */
  notBeforeUs: number;
  /** The hosts that the storage must refuse before the start under `placement`, if the VM is fenced by its storage. */
  fence?: StorageFence | undefined;
  /** The hosts to avoid for the next start, usually because the VM failed there, newest last. */
  tries: NodeId[];
  failures: number;
  /** How many of those failures were ends of a guest that had started. `endsOf` also knows those under earlier masters. */
  ends?: number;
  retryAtUs: number;
  /** When the VM began to wait for those in its `after`, and since when its time limit counts. */
  orderWait?: { firstUs: number; sinceUs: number } | undefined;
  /** The host on which its room is kept meanwhile. */
  plannedOn?: NodeId | undefined;
  /** Since when the VM is to be shut down, and whether that waits for VMs that start after it. */
  shutdownWait?: { sinceUs: number; isHeld: boolean } | undefined;
  /**
   * Set while the VM lacks its bridge or its storage: since when another host has had them, and whether none had them
   * before that.
   */
  unreachable?: Readonly<{ sinceUs: number | null; wasCommon: boolean }> | undefined;
  /** Since when this master has seen the VM's probe fail. */
  failingSinceUs?: number | undefined;
  /** Why that may not be the guest's fault. */
  sharedCause?: { text: string; untilUs: number };
  /** Why a failed guest with `on_failure: restart` is left as it is. */
  restartHold?: Reason | undefined;
}

/** `ReportedRestarts`, with times on this host's clock. */
export interface RestartHistory extends Omit<ReportedRestarts, "vm" | "agoMs" | "changedAgoMs"> {
  atUs: readonly number[];
  changedAtUs: number;
}

/** The entry of a VM in one of these states. */
export type EntryIn<Name extends VmStateName> = VmEntry & { readonly state: { name: Name } };

export type OwnedEntry = VmEntry & { readonly state: { owner: NodeId } };

export function isIn<Name extends VmStateName>(entry: VmEntry, ...names: Name[]): entry is EntryIn<Name> {
  return names.some((name) => name === entry.state.name);
}

export function isOwned(entry: VmEntry): entry is OwnedEntry {
  return entry.state.owner !== null;
}

/**
 * A placement that was sent to a host. The host may act on it until it is known to have accepted the assignment
 * `withdrawnBy`.
 */
export interface SentPlacement {
  placement: PlacementName;
  withdrawnBy: number | null;
  /** The host has been ordered to stop its instance. A later order may come too late to prevent that. */
  wasStopped: boolean;
}

/** The last assignment that was sent to a host. */
export interface SentAssignment {
  /** Every `waitUs` is 0 here, because it shrinks while the assignment stays the same. */
  body: Omit<VmAssignment, keyof UnchangedAssignment>;
  /** The host reports an instance that waits for the confirmation that a repetition brings. */
  isUnconfirmed: boolean;
  number: number;
  incarnation: number;
  view: ViewName;
  sentAtUs: number;
  given: Record<VmId, SentPlacement>;
}

/**
 * An operator's or a power device's assurance that a fenced host is off. It holds while the host stays out of the view
 * and is not heard.
 */
export interface OffProof {
  source: "operator" | "device";
  atUs: number;
  /** Identifies the removal. A host that came back and was removed again has a different fence time. */
  fencedAtUs: number;
  /** An earlier master has stored it, and `atUs` is when this one read it. */
  isInherited?: true;
}

/** The state of the requests to one host's power device. */
export interface OffAttempt {
  /** The id of the attempt in flight. Null between attempts. */
  id: number | null;
  failures: number;
  retryAtUs: number;
  /** The message of the device's last failure. */
  why: string | null;
  /** The device is only polled for the host's state, because a VM still waits for that host. */
  isStatusOnly?: true;
}

export interface Pace {
  /**
   * - `changed`: something has changed since the last pass.
   * - `active`: the last pass has decided something, so the next one may too.
   * - `settled`: a pass would decide nothing before `passAtUs`.
   */
  readonly status: "changed" | "active" | "settled";
  readonly passAtUs: number;
  /** How long changes are collected before a pass. */
  readonly batchUs: number;
  /** Set if the last pass has decided something: when that was. */
  readonly decidedAtUs?: number;
}

/**
 * The master's state within one term and one incarnation. None of it is stored; a new master rebuilds it from the
 * hosts' reports.
 */
export interface MasterState {
  term: number;
  /** A report counts as an answer once the host has accepted an assignment with this number or a higher one. */
  startNumber: number;
  counter: number;
  sinceUs: number;
  /**
   * Nothing was placed in this term before, either by an earlier incarnation or by this one before it dropped its
   * table.
   */
  isFirstOfTerm: boolean;
  pace: Pace;
  /** The hosts of the last pass, sorted. */
  nodes: readonly NodeId[];
  table: Record<VmId, VmEntry>;
  lastSent: Record<NodeId, SentAssignment>;
  /** The moves that were requested and have not begun. */
  moves: Record<
    VmId,
    {
      to: NodeId;
      askedAtUs: number;
      bandwidthMibPerS?: number | undefined;
      disks?: DiskMove | undefined;
      /** The VM is to be shut down and started again on `to`, which is its owner. */
      isRestart?: true | undefined;
      /** With `isRestart`: only this instance is restarted, and only if `whyNotRestarted` has no objection. */
      placement?: PlacementName | undefined;
      /** The request continues, by a restart, a move whose live migration has failed. */
      isFallback?: true;
      purpose?: MovePurpose | undefined;
      by?: Issuer | undefined;
    }
  >;
  /** Why the last requested move of each VM was refused or failed. */
  refusals: Record<VmId, { to: NodeId; why: string; isCancelled?: true }>;
  /** The hosts that are proven off, and so are fenced even for VMs that are not gated. */
  proofs: Record<NodeId, OffProof>;
  /** The hosts whose departure an earlier master has stored, each with the VMs that may still run there. */
  departed: Record<NodeId, readonly VmId[]>;
  /** The last attempt to change the stored proofs. */
  proofsCommit?: {
    readonly change: readonly [from: StoredProofs, to: StoredProofs];
    readonly retries: number;
    readonly retryAtUs: number;
  };
  /** When the lease of each lost host with a lease grace has ended. `view` is null once the host has left the node list. */
  leaseEnds: Readonly<Record<NodeId, { readonly atUs: number; readonly view: ViewName | null }>>;
  /** The returning hosts whose VMs are about to be placed elsewhere. */
  readmissionBlocks?: { node: NodeId; sinceUs: number }[];
  /** The last attempt to commit a lease grace. */
  graceCommit?: { readonly epoch: number; readonly atUs: number };
  isGraceExplained?: boolean;
  /** The stopping hosts, each with the time when this master learnt of it. */
  stoppingHosts: Record<NodeId, number>;
  /** The hosts whose disk takes no writes, and since when. */
  diskless: Record<NodeId, number>;
  attempts: Record<NodeId, OffAttempt>;
  /** It is replaced and never modified, so copies of the state can share it. */
  balancing?: Balancing;
  replica: "asked" | "here" | "none";
  /** When `placeAll` last made a plan. */
  plannedAtUs?: number;
  /** Since when starts have waited for disks to be read. */
  readingSinceUs?: number;
  /** The first placement pass of this mastership is complete. */
  relocated: boolean;
}

/** What failback and automatic rebalancing remember. */
export interface Balancing {
  /** The hosts that can take VMs, and since when. A new `key` starts that time again. */
  steady: Readonly<Record<NodeId, { key: string; sinceUs: number }>>;
  /** When a VM was last seen moving or waiting for a lost host, or `steady` last changed. */
  busyAtUs: number;
  plannedAtUs: number;
  /** The automatic moves that have begun and not arrived: how many in a row, and when the last one began. */
  attempts: Readonly<Record<VmId, { from: PlacementName; count: number; atUs: number }>>;
}

/** Something that a VM needs, and the hosts that report that they lack it. */
export interface VmLack {
  what: string;
  nodes: NodeId[];
  /** Set if the VM was redefined while running, and needs this only for its next start or only for a live migration. */
  only?: "start" | "live";
}

/** The hosts' free hugepages and the VMs' needs, both in KiB by pool. */
export interface HugepagePools {
  free: Record<NodeId, Record<string, number>>;
  needs: Record<VmId, HugepageNeed>;
}

export interface RelocatorState {
  config: RelocatorConfig;
  quorumStatus: VmQuorumStatus | null;
  cluster: ClusterVms;
  /** The sequence of each host's newest report, changed or not. */
  sequences: Record<NodeId, number>;
  /** The hosts that have been heard since this host's kernel started. */
  seen: NodeId[];
  /** When each host's newest report arrived, on this host's clock. */
  reportedAtUs: Record<NodeId, number>;
  /** When each host last reported each storage as unreachable, on this host's clock. */
  storageLostAtUs: Record<NodeId, Readonly<Record<string, number>>>;
  /** When each host was last heard, by heartbeat or by report, on this host's clock. */
  heardAtUs: Record<NodeId, number>;
  /** What hosts lack for each VM. A host that has made no offer counts as lacking nothing. */
  lacks?: Readonly<Record<VmId, readonly VmLack[]>>;
  /** The images of each definition that has been read, by its digest. Absent if the shell does not supply them. */
  images?: Readonly<Record<string, readonly ImageUse[]>>;
  hugepages?: HugepagePools;
  /** Every host keeps these, so they outlast a mastership. They are replaced and never modified. */
  restarts?: Readonly<Record<VmId, RestartHistory>>;
  masterState: MasterState | null;
  /** The newest term in which this host may have placed VMs. Null until the first quorum status. */
  usedTerm: number | null;
  /** After an exception, the master decides nothing until then. */
  pausedUntilUs?: number;
  /** Since when this node's own host has been stopping. */
  ownLeavingSinceUs: number | null;
  /** For each VM that should run or move and cannot, the reason why. */
  blocked: Record<VmId, Reason>;
}

export type RelocatorEffect =
  | { kind: "statement"; assignment: VmAssignment }
  | { kind: "statement-unchanged"; assignment: UnchangedAssignment }
  /** Fetches the newest replica of all hosts' records. The `replica` input answers it. */
  | { kind: "load-replica"; term: number }
  /**
   * Has the host's power device switch it off, provided that `isOffWanted` still holds. The `power-off` input answers
   * it.
   */
  | { kind: "power-off"; node: NodeId; attempt: number }
  /** Asks the host's power device whether it is off, without switching anything. The `power-off` input answers it. */
  | { kind: "power-status"; node: NodeId; attempt: number }
  /** Stores the record if the committed one has the epoch before it. It comes back with the `desired` input. */
  | { kind: "commit-grace"; grace: LeaseGrace }
  /** Stores the proofs, unless the committed ones have changed since this step. They come back with the `desired` input. */
  | { kind: "commit-proofs"; proofs: StoredProofs; isOptional: boolean }
  /** The new master has ordered all relocations that it can, so the `relocated` marker may be written. */
  | { kind: "relocated"; term: number };

export class RelocatorContext extends StepContext<RelocatorState, RelocatorEffect> {
  readonly known: VmIndex;
  readonly masterState: MasterState;
  readonly quorumStatus: VmQuorumStatus;
  /**
   * All hosts that may have an instance, sorted: the node list, and those that the quorum-evaluator counts while the
   * list changes.
   */
  readonly nodes: readonly NodeId[];
  /** The blocks that this pass needs, and since when. */
  readonly readmissionBlocks = new Map<NodeId, number>();

  constructor(state: ActiveMasterState, known: VmIndex, nodes: readonly NodeId[], nowUs: number) {
    super(state, nowUs);
    this.known = known;
    this.masterState = state.masterState;
    this.quorumStatus = state.quorumStatus;
    this.nodes = nodes;
  }
}

/** The relocator's state on a node that is master. */
export type ActiveMasterState = RelocatorState & { masterState: MasterState; quorumStatus: VmQuorumStatus };

export function createRelocatorState(config: RelocatorConfig): RelocatorState {
  return {
    config,
    quorumStatus: null,
    cluster: createClusterVms(),
    sequences: {},
    seen: [],
    reportedAtUs: {},
    storageLostAtUs: {},
    heardAtUs: {},
    masterState: null,
    usedTerm: null,
    ownLeavingSinceUs: null,
    blocked: {},
  };
}

/** Copies the parts that a step modifies in place. */
export function copyMasterState(masterState: MasterState): MasterState {
  return {
    ...masterState,
    table: copyEach(masterState.table),
    lastSent: { ...masterState.lastSent },
    moves: { ...masterState.moves },
    refusals: { ...masterState.refusals },
    proofs: { ...masterState.proofs },
    attempts: { ...masterState.attempts },
  };
}

/** Notes why a VM waits. The reason is recorded once, and again whenever it changes. */
export function block(
  context: RelocatorContext,
  vm: VmId,
  code: ReasonCode,
  message: string,
  node?: NodeId,
): void {
  const known = context.state.blocked[vm];
  const reason = { code, message, facts: node === undefined ? { vm } : { vm, node } };
  context.state.blocked[vm] = reason;
  if (known?.code !== code || known.message !== message) context.reasons.push(reason);
}
