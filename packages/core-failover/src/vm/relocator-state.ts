import type {
  InstanceReport,
  Issuer,
  NodeId,
  PlacementName,
  QuorumMessage,
  Reason,
  UnprotectedMark,
  ViewName,
  VmId,
  VmOrder,
  VmRecord,
  VmReport,
  VmAssignment,
} from "@quorate/contracts";
import type { DesiredVms } from "./desired.ts";
import type { PlanPolicy } from "./planner.ts";
import { copyEach, CoreTurn } from "../turn.ts";

export interface RelocatorConfig {
  node: NodeId;
  /** The node list, sorted; this node too. */
  nodes: NodeId[];
  tokenUs: number;
  /** After a fence: for as long what the fenced host sent may still reach the storage. */
  storageSettleUs: number;
  /** How long after its last heartbeat a lost host keeps the VMs that have no value of their own. */
  relocateAfterUs: number;
  /** After a cold start: so long the hosts not yet seen are waited for. */
  bootGraceUs: number;
  /** When this host's kernel started, on its CLOCK_MONOTONIC. */
  bootedAtUs: number;
  /** Hosts that a power device can switch off. */
  devices: readonly NodeId[];
  /** Changes whenever anything of a device does. */
  devicesKey: string;
  policy: PlanPolicy;
}

export type Fence = QuorumMessage["fences"][number] & {
  /** Heartbeats pass both ways again: since when, and when it may be readmitted at the earliest. */
  returning?: { sinceUs: number; admissionUs: number };
};

/** The evaluator's judgement, as far as it concerns machines. */
export interface Judgement {
  stampUs: number;
  term: number;
  master: boolean;
  masterLeaseEndUs: number;
  view: ViewName;
  members: NodeId[];
  /** Hosts outside the view. `atUs` stays the same until the host is a member again. */
  fences: Fence[];
  /** Automation is off: nothing is given to anybody anew. */
  disarmed: boolean;
  /** Hosts that are short of disk, memory or CPU time. */
  unwell?: { node: NodeId; writes: boolean }[];
}

export interface Moving {
  to: NodeId;
  target: PlacementName;
  sinceUs: number;
  /** Since when the source says that it is over there; null: it does not yet. */
  leftAtUs: number | null;
  /** Its source is told to keep it: the target is being stopped. Over when the source says that it does, or that it is late. */
  calledOff: boolean;
  /** An operator called it off. */
  byOperator?: boolean;
  /** It was taken over from an earlier master, and its target has not answered this one yet. */
  awaitsTarget?: boolean;
  /** An operator's limit for this migration. */
  bandwidthMibPerS?: number | undefined;
  /** The elapsed time in the source's latest progress report. `sinceUs` is when that came in. */
  reportedMs?: number;
}

/** What this reign knows and wants of one machine. Absent until it is sure whose it is. */
export interface Entry {
  vm: VmId;
  owner: NodeId | null;
  /** The newest placement given or recognised. */
  placement: PlacementName;
  moving: Moving | null;
  /** Shut down where it is, to be started there if it still can be. */
  leavingFor: NodeId | null;
  /** An operator chose `leavingFor`. */
  isMovedByHand?: boolean;
  /** No other host can take it while its own is stopped for a moment: it runs on there. */
  staysBehind: boolean;
  /** Nor asked to shut down first: its disk stands still there. */
  isStranded: boolean;
  /** Its last live move was broken off: one that may is moved by a restart. */
  moveBroken: boolean;
  /** Hosts that did not take it live when its own was being drained or stopped. */
  refusedBy: NodeId[];
  /** Why its last live migration did not take place. */
  moveFailure: { to: NodeId; why: string; hint?: string | undefined; atUs: number } | null;
  /** A drain does not migrate it before this time. */
  drainPausedUntilUs: number;
  givenAtUs: number;
  /** The owner's start waits until then, on this clock. */
  notBeforeUs: number;
  /** Where it came to nothing, newest last. */
  tries: NodeId[];
  failures: number;
  /** How many of those failures were ends of a guest that had started; missing: none. */
  ends?: number;
  retryAtUs: number;
}

export type Owned = Entry & { owner: NodeId };

export function isOwned(entry: Entry): entry is Owned {
  return entry.owner !== null;
}

/** What a host was told of one machine: until it is known to have taken the withdrawal, it may act on it. */
export interface Given {
  placement: PlacementName;
  withdrawnBy: number | null;
}

export interface Told {
  key: string;
  number: number;
  incarnation: number;
  view: ViewName;
  sentAtUs: number;
  orders: VmOrder[];
  given: Record<VmId, Given>;
}

/** Somebody vouches for it that a fenced host is off: good for this mastership, while the host is out and unheard. */
export interface OffProof {
  witness: "operator" | "device";
  atUs: number;
  /** Names the removal: a host that came back and was removed again has another fence. */
  fencedAtUs: number;
}

/** What was asked of a host's power device so far. */
export interface OffAttempt {
  /** Names the attempt that is under way; null between two. */
  id: number | null;
  failures: number;
  retryAtUs: number;
  /** What the device said when it failed last. */
  why: string | null;
  /** The device is only asked for the host's state, because a VM still waits for that host. */
  isStatusOnly?: true;
}

/** One mastership, as long as the process lives. Nothing of it is durable: it is asked together anew. */
export interface MasterState {
  term: number;
  /** An answer counts when the host has adopted this number or a higher one. */
  startNumber: number;
  counter: number;
  sinceUs: number;
  /** Nothing was placed in this term before: neither by an earlier process, nor by this one before it dropped its table. */
  isFirstOfTerm: boolean;
  table: Record<VmId, Entry>;
  told: Record<NodeId, Told>;
  /** Moves asked for and not begun. */
  moves: Record<
    VmId,
    { to: NodeId; askedAtUs: number; bandwidthMibPerS?: number | undefined; by?: Issuer | undefined }
  >;
  /** Why the newest move that was asked for came to nothing. */
  refusals: Record<VmId, { to: NodeId; why: string }>;
  /** Hosts that are off: what no gate holds is over there too. */
  proofs: Record<NodeId, OffProof>;
  /** Hosts that are being stopped, since this master knows it. */
  stoppingHosts: Record<NodeId, number>;
  /** Hosts whose disk takes no writes, and since when. */
  diskless: Record<NodeId, number>;
  attempts: Record<NodeId, OffAttempt>;
  replica: "asked" | "here" | "none";
  /** The first placing of this mastership is over. */
  relocated: boolean;
}

/** Something that a VM needs, and the hosts that report that they lack it. */
export interface VmLack {
  what: string;
  nodes: NodeId[];
  /** The VM was defined again while it runs, and needs it only for its next start, or only for a live migration. */
  only?: "start" | "live";
}

export interface RelocatorState {
  config: RelocatorConfig;
  judgement: Judgement | null;
  /** The newest of each host, of whatever term. */
  reports: Record<NodeId, VmReport>;
  /** Each host's inventory as the replica has it. */
  replica: Kept[];
  /** The cluster's committed records, as the master of `term` gave them. Missing: nobody reads them for this core. */
  desired?: { vms: DesiredVms; term: number };
  /** Heard since this host's kernel started. */
  seen: NodeId[];
  /** When the newest report of each came in, on this clock. */
  reportedAtUs: Record<NodeId, number>;
  /** When each host said last that a storage does not answer it, on this clock. */
  storageLostAtUs: Record<NodeId, Readonly<Record<string, number>>>;
  /** When each host was heard last, by heartbeat or by report, on this clock. */
  heardAtUs: Record<NodeId, number>;
  /** What hosts lack for each VM. A host that has not said lacks nothing here. */
  lacks?: Readonly<Record<VmId, readonly VmLack[]>>;
  masterState: MasterState | null;
  /** The newest term in which this host may have placed VMs. Null until the first judgement. */
  usedTerm: number | null;
  /** Since when this node's own host is being stopped. */
  ownLeavingSinceUs: number | null;
  /** Why each machine that should run does not. */
  blocked: Record<VmId, Reason>;
}

export type RelocatorEffect =
  | { kind: "statement"; statement: VmAssignment }
  /** Fetch the newest replica of all inventories, or say that none can be reached. */
  | { kind: "load-replica"; term: number }
  /** Have the host's device switch it off, while `isOffWanted` says so; answered by `power-off`. */
  | { kind: "power-off"; node: NodeId; attempt: number }
  /** Ask the host's device whether it is off, and switch nothing; answered by `power-off`. */
  | { kind: "power-status"; node: NodeId; attempt: number }
  /** Everything that the move of the mastership asked for was ordered: write the marker. */
  | { kind: "relocated"; term: number };

/** Whose a record is. */
export interface Kept {
  node: NodeId;
  record: VmRecord;
}

/** What hosts and replica say, by machine: each turn asks for every one of thousands. */
export interface Known {
  /** The newest record of each, the living's and the replica's. */
  newest: ReadonlyMap<VmId, Kept>;
  /** Sorted. */
  names: readonly VmId[];
  at: ReadonlyMap<NodeId, KnownHost>;
  /** Of those that may run without a lease. */
  marks: ReadonlyMap<VmId, UnprotectedMark>;
}

export interface KnownHost {
  records: ReadonlyMap<VmId, VmRecord>;
  copies: ReadonlyMap<VmId, InstanceReport>;
  marks: ReadonlyMap<VmId, UnprotectedMark>;
}

export class RelocatorTurn extends CoreTurn<RelocatorState, RelocatorEffect> {
  readonly known: Known;
  readonly masterState: MasterState;
  readonly judgement: Judgement;
  /** Everybody who may have a copy: the node list, and whom the evaluator counts while it changes. Sorted. */
  readonly nodes: NodeId[];

  constructor(state: Reigning, known: Known, nodes: NodeId[], nowUs: number) {
    super(state, nowUs);
    this.known = known;
    this.masterState = state.masterState;
    this.judgement = state.judgement;
    this.nodes = nodes;
  }
}

/** The state of a master. */
export type Reigning = RelocatorState & { masterState: MasterState; judgement: Judgement };

export function createRelocatorState(config: RelocatorConfig): RelocatorState {
  return {
    config,
    judgement: null,
    reports: {},
    replica: [],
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

/** A private copy of what one turn may change. */
export function copyMasterState(masterState: MasterState): MasterState {
  return {
    ...masterState,
    table: copyEach(masterState.table),
    told: { ...masterState.told },
    moves: { ...masterState.moves },
    refusals: { ...masterState.refusals },
    proofs: { ...masterState.proofs },
    attempts: { ...masterState.attempts },
  };
}

/** Says once why a machine waits, and again when the reason changes. */
export function block(turn: RelocatorTurn, vm: VmId, code: string, message: string, node?: NodeId): void {
  const known = turn.state.blocked[vm];
  const reason = { code, message, facts: node === undefined ? { vm } : { vm, node } };
  turn.state.blocked[vm] = reason;
  if (known?.code !== code || known.message !== message) turn.reasons.push(reason);
}
