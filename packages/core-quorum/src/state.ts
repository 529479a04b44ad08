import {
  type Problem,
  type ReceivedReason,
  type VoterState,
  type VoterStateName,
  type ClusterConfig,
  type ConfigRef,
  type EvaluatorState,
  type GrantMessage,
  type HeardMessage,
  type Issuer,
  memoized,
  type Network,
  type NodeId,
  type PeerState,
  type QuorumMessage,
  type Reason,
  type ReportMessage,
  type ShortVoterState,
  type Voters,
  votersOf,
} from "@quorate/contracts";
import { electorateNodes, type Electorates, withoutOther } from "./quorum.ts";
import { type Timing, timingOf } from "./timing.ts";

/** A problem of this host that makes it ineligible: its disk, memory or CPU, or a drain. */
export type HostProblem = (Problem | (Reason & { code: "NODE_DRAINED" })) & {
  /** The disk takes no writes, so this node gives no new vote, adopts no view and accepts no config revision. */
  readonly refusesWrites: boolean;
};

/** What this process knows about one other node. It is deliberately not persisted. */
export type PeerRecord = {
  ballot: VoterState;
  /** When this node first received that voter state, on its own clock. */
  receivedAtUs: number;
  /** The peer's `sinceUs` in membership at that time. A status with an earlier one is outdated. */
  stateSinceUs: number;
  /** Since when the peer has continuously reported itself eligible. Null while it is ineligible. */
  eligibleSinceUs: number | null;
  /** Since when the peer has continuously reported that its failover-actuator is silent. */
  silentActuatorSinceUs: number | null;
  /** When the peer last reported a slow disk. */
  slowDiskAtUs?: number;
};

/** A handover in progress. The gate is closed and read back first, and only then is the term released. */
export type Closing = {
  /** Null when no successor is named, as in a clean stop with no eligible peer. */
  successor: NodeId | null;
  reason: ReceivedReason;
};

export type Candidacy = {
  readonly term: number;
  readonly sinceUs: number;
  /** The time of the first step after the candidacy began, by which the vote was persisted and the request sent. */
  readonly askedAtUs?: number;
};

export type Fencing = {
  readonly reports: ReadonlyMap<NodeId, number>;
  readonly fencedAtUs: number | null;
  /** With `fencedAtUs`. It is earlier if the verdict came late, and may be later if it rests on the node's own report. */
  readonly leaseEndUs?: number;
  readonly ownReport: boolean;
};

/**
 * The state of the quorum core. Only `durable` survives a crash. A step works on a shallow copy, so the values of the
 * fields are shared with earlier states and must be replaced, never mutated.
 */
export type QuorumState = {
  durable: EvaluatorState;
  readonly bootId: string;
  readonly startedAtUs: number;
  /** No voter state or grant is sent before this instant, because forgotten promises may still be running. */
  silentUntilUs: number;
  /** A restarted master sends no voter state or grant until it knows whether its lease lapsed while it was down. */
  resuming: boolean;
  peers: ReadonlyMap<NodeId, PeerRecord>;
  /** The state of each peer according to the membership service, and since when it holds. */
  peerStates: ReadonlyMap<NodeId, { state: PeerState; sinceUs: number }>;
  peersStampUs: number;
  /** Which hosts reach each other on each network, according to the membership service. */
  networks: readonly Network[];
  /** The factor by which the membership service stretches failure timeouts. See `own-health.ts` in core-membership. */
  timeoutMultiplier: number;
  /** The newest voter state of each node for which this node granted a node lease, and when it was received. */
  lastGrants: ReadonlyMap<NodeId, { name: VoterStateName; atUs: number }>;
  /** When the promise to `durable.follows` ends, if that is another node. */
  promiseUntilUs: number;
  /** When this node's promise to itself ends. No master lease of this node is in force after that. */
  selfPromiseUntilUs: number;
  /** For each voter, the end of the master lease that its acknowledgement supports, on this node's clock. */
  receivedBy: ReadonlyMap<NodeId, number>;
  grantedBy: ReadonlyMap<NodeId, number>;
  /** Acknowledgements of voter states built before this instant do not count, because the host was suspended. */
  voidBeforeUs: number;
  /** The term in which this node is master. Null when it is not master. */
  wonTerm: number | null;
  masterLeaseEndUs: number;
  nodeLeaseEndUs: number;
  /** When this node built the newest voter state that a quorum has granted, or else when the process started. */
  quorateAtUs: number;
  outage?: QuorumMessage["outage"];
  /** Since when these have been the only quorums. Grants by earlier ones are not in the adopters' reports. */
  electorate: Pick<EvaluatorState, "voters" | "jointWith"> & { readonly sinceUs: number };
  preVote: Candidacy | null;
  preVoteFor: { node: NodeId; term: number } | null;
  candidacy: Candidacy | null;
  /** This node does not stand for election before this instant, unless it is the named successor. */
  standNotBeforeUs: number;
  /** Since when nothing has kept this node from standing. The delay for its rank counts from this instant. */
  mayStandSinceUs: number | null;
  closing: Closing | null;
  leaving: boolean;
  /**
   * With `two_node`, how long the second-ranked host waits before it cuts the other's power. Null without `two_node`.
   */
  headStartUs: number | null;
  /**
   * Set while the other of two hosts must be proved off: whether its power may be cut, since when, and the last check.
   */
  proveOff: { node: NodeId; cut: boolean; sinceUs: number; checkedAtUs: number; hasReturned?: true } | null;
  /**
   * When this process learnt that the other of two hosts had stopped. As master, that host held its node lease without
   * a grant from this one, so fencing it counts from this instant.
   */
  otherStoppedAtUs: number;
  /** The other host counts as `off` because its power device has told this process so. */
  isOtherPoweredOff?: boolean;
  report: ReportMessage | null;
  /** The revision that the config-distributor last reported on its disk. Null until the first report. */
  configStoreRef: ConfigRef | null;
  /** A stored revision that is held back until the master's voter state shows which electorates count with it. */
  heldRevision: StoredInput | null;
  /** Whether VMs are managed, so that their gates depend on the node lease. True until the configuration is known. */
  managesVms: boolean;
  /** On the master, for each node outside the view: when each adopter of the view last granted it, and the verdict. */
  fencing: ReadonlyMap<NodeId, Fencing>;
  flaps: ReadonlyMap<NodeId, { count: number; lastUs: number }>;
  /**
   * The nodes whose removal this process saw, with their boot id and last heartbeat at that time. `ownTerm` is set if
   * this node removed them.
   */
  removals: ReadonlyMap<NodeId, { bootId: string | null; heardAtUs: number | null; ownTerm: number | null }>;
  committed: ConfigRef | null;
  /** When this process first saw the current joint change committed. */
  jointCommittedAtUs: number | null;
  disarmedUntil: string | null;
  disarmed: boolean;
  /** The witness, while it reports an older state than it did before. Otherwise null. */
  rolledBackWitness: NodeId | null;
  /**
   * A peer with different content for the same (term, version), as when nodes were initialised from different files.
   */
  forkedWith: NodeId | null;
  /** The boot id of this start has not been persisted yet. */
  unsaved: boolean;
  /** The state that this process started from was written during this boot. */
  readonly isBootKnown: boolean;
  /** The current problem of this host, and since when it has continuously had one. */
  hostProblem: HostProblem | null;
  hostProblemSinceUs: number;
  lastNameUs: number;
  /** The voter state that this node had last granted itself when its node lease grew. */
  lastOwnGrantUs: number;
  /** When this process last sent a voter state, and when the next is due if nothing changes. */
  lastVoterStateUs: number;
  nextVoterStateUs: number;
  /** The token from which leases were derived when the last voter state was sent. */
  lastVoterStateTokenUs: number;
  /** Until this instant, voter states may be repeated four times per heartbeat interval. See `pace.ts`. */
  urgentUntilUs: number;
  /** Until this instant, voter states are sent every T/10 instead of every T/4, because one was missed. */
  fastPaceUntilUs: number;
  lastVoterState: VoterState | null;
  /** The last grant sent to the actuator, and whether the actuator may have missed it. */
  lastGrant: GrantMessage | null;
  isGrantLost: boolean;
  /** The `quorumKey` of the last published status. Null forces the status to be published again. */
  lastQuorumKey: readonly unknown[] | null;
  nextQuorumUs: number;
  random: number;
  /** Why this node cannot stand for election now. Null when it can. */
  standBlocker: ReceivedReason | null;
  /** The reason for the most recent transition. */
  reason: ReceivedReason;
  /**
   * The nodes that were master before this one and handed over as ineligible. This keeps handovers from going in a
   * circle.
   */
  handedTo: ReadonlySet<NodeId>;
  /** Since when this master has continuously been eligible. */
  eligibleSinceUs: number | null;
  /** When the current mastership was won. */
  wonAtUs: number;
  /** How long after the election the managed service was first reported to start slowly. Null if it was not. */
  slowAfterUs: number | null;
  /** The earlier boot ids of each peer. A late voter state from one of these boots is ignored. */
  retiredBoots: ReadonlyMap<NodeId, string[]>;
};

/** A revision that the config-distributor has made durable, and the node that it came from. */
export type StoredInput = {
  readonly kind: "stored";
  readonly ref: ConfigRef;
  readonly from: NodeId | null;
  readonly config: ClusterConfig;
};

export type Receipt = Pick<HeardMessage, "receivedAtUs" | "stateSinceUs">;

/** An input to the core, before the loop adds `drainedUs`. */
export type QuorumLoopInput =
  | { kind: "tick" }
  | ({ kind: "heard"; ballot: VoterState } & Receipt)
  | { kind: "heard-short"; heard: readonly ({ ballot: ShortVoterState } & Receipt)[] }
  | {
      kind: "peers";
      stampUs: number;
      peers: readonly { node: NodeId; state: PeerState; sinceUs: number }[];
      /** The factor by which membership stretches its timeouts because its own loop ran late. It is 1 when healthy. */
      patience?: number;
      networks?: readonly Network[] | undefined;
    }
  | { kind: "report"; report: ReportMessage }
  | StoredInput
  | { kind: "disarmed"; disarmed: boolean; until: string | null }
  | { kind: "move"; target: NodeId; by?: Issuer | undefined }
  | { kind: "drain" }
  /** The health of this host. If the previous step could not be persisted, `saved` is the last state that was. */
  | { kind: "health"; hostProblem: HostProblem | null; saved?: EvaluatorState }
  /** CLOCK_BOOTTIME jumped against CLOCK_MONOTONIC: the host was suspended, and leases may have lapsed unnoticed. */
  | { kind: "suspended-host"; jumpUs: number };

export type QuorumInput = QuorumLoopInput & {
  /**
   * All local messages published before this instant have been processed. A process that was frozen may still have
   * later ones waiting.
   */
  drainedUs: number;
};

/** Effects are carried out in the order persist, send, act. */
export type QuorumEffect =
  | { kind: "persist"; state: EvaluatorState }
  /** The nodes in `shortFor` may get the short form. */
  | { kind: "ballot"; ballot: VoterState; shortFor: readonly NodeId[] }
  | { kind: "grant"; grant: GrantMessage }
  | { kind: "quorum"; message: QuorumMessage }
  /** The operator's command in this step's input is refused. */
  | { kind: "refused"; reason: ReceivedReason };

/** More elections than any node can have missed. */
const TERMS_MISSED = 1000;

/**
 * The state that `quorate init` writes: every configured node is a member whose boot id is still unknown.
 *
 * A re-created cluster continues well above `knownTerm`, the newest term that this node knew, because lost hosts may
 * have known later ones. Otherwise gates, VM records and late messages of the old cluster would outrank the new one,
 * and a term could get a second master.
 */
export function initialState(
  config: ClusterConfig,
  ref: ConfigRef,
  node: NodeId,
  knownTerm = 0,
): EvaluatorState {
  return {
    format: 1,
    node,
    bootId: null,
    term: knownTerm === 0 ? 0 : knownTerm + TERMS_MISSED,
    follows: null,
    overTerm: 0,
    successor: null,
    tried: [],
    stickyVersion: null,
    view: { term: 0, number: 0, members: config.nodes.map(({ id }) => ({ node: id, bootId: null })) },
    out: false,
    amnesic: false,
    amnesicSinceVersion: null,
    stored: ref,
    voters: votersOf(config),
    electorateRef: ref,
    jointWith: [],
    generation: 0,
  };
}

/** The state of a node that has lost its stored votes. It neither votes nor grants until it is readmitted. */
export function amnesicState(config: ClusterConfig, ref: ConfigRef, node: NodeId): EvaluatorState {
  const state = initialState(config, ref, node);
  return { ...state, view: { term: 0, number: 0, members: [] }, out: true, amnesic: true };
}

/** Builds the state of a new process from the persisted state. `seed` makes its random waits differ from its peers'. */
export function startQuorum(
  persisted: EvaluatorState,
  start: { nowUs: number; bootId: string; seed: number },
): QuorumState {
  const newBoot = persisted.bootId !== start.bootId;
  // In a two-host cluster, the other host may have decided alone while this one was down.
  const durable = newBoot ? withoutTwoHostRights(persisted) : persisted;
  const timing = termsOf(durable).promises;
  const ownTerm = durable.follows === durable.node && durable.overTerm < durable.term;
  return {
    durable: {
      ...durable,
      bootId: start.bootId,
      // A reboot ends any mastership, because the gates were lost with the kernel.
      overTerm: newBoot && ownTerm ? durable.term : durable.overTerm,
    },
    bootId: start.bootId,
    startedAtUs: start.nowUs,
    quorateAtUs: start.nowUs,
    electorate: { voters: durable.voters, jointWith: durable.jointWith, sinceUs: start.nowUs },
    silentUntilUs: newBoot || durable.amnesic ? start.nowUs + timing.promiseUs : start.nowUs,
    resuming: !newBoot && ownTerm,
    peers: new Map(),
    peerStates: new Map(),
    peersStampUs: 0,
    networks: [],
    timeoutMultiplier: 1,
    lastGrants: new Map(),
    promiseUntilUs: start.nowUs + timing.promiseUs,
    selfPromiseUntilUs: start.nowUs + timing.promiseUs,
    receivedBy: new Map(),
    grantedBy: new Map(),
    voidBeforeUs: 0,
    wonTerm: null,
    masterLeaseEndUs: 0,
    nodeLeaseEndUs: 0,
    preVote: null,
    preVoteFor: null,
    candidacy: null,
    standNotBeforeUs: start.nowUs,
    mayStandSinceUs: null,
    closing: null,
    leaving: false,
    headStartUs: null,
    proveOff: null,
    otherStoppedAtUs: 0,
    report: null,
    managesVms: true,
    fencing: new Map(),
    flaps: new Map(),
    removals: new Map(),
    committed: null,
    // After a restart, a joint change waits for its full time again.
    jointCommittedAtUs: null,
    disarmedUntil: null,
    disarmed: false,
    rolledBackWitness: null,
    forkedWith: null,
    unsaved: true,
    isBootKnown: !newBoot,
    hostProblem: null,
    hostProblemSinceUs: start.nowUs,
    lastNameUs: 0,
    lastOwnGrantUs: 0,
    lastVoterStateUs: 0,
    lastVoterStateTokenUs: timing.tokenUs,
    nextVoterStateUs: 0,
    urgentUntilUs: 0,
    fastPaceUntilUs: 0,
    lastVoterState: null,
    lastGrant: null,
    isGrantLost: false,
    lastQuorumKey: null,
    nextQuorumUs: 0,
    random: start.seed | 0,
    standBlocker: null,
    configStoreRef: null,
    heldRevision: null,
    handedTo: new Set(),
    eligibleSinceUs: null,
    wonAtUs: start.nowUs,
    slowAfterUs: null,
    retiredBoots: new Map(),
    reason: {
      code: "STARTED",
      message: "The quorum-evaluator has just started and has not reached a quorum yet.",
    },
  };
}

export function withEntry<Value>(
  map: ReadonlyMap<NodeId, Value>,
  node: NodeId,
  value: Value,
): ReadonlyMap<NodeId, Value> {
  // This is twice as fast as `new Map(map)`, which allocates an array for each entry.
  const copy = new Map<NodeId, Value>();
  for (const [key, known] of map) copy.set(key, known);
  return copy.set(node, value);
}

/** Drops `other`, and with it what one of two hosts may do alone. See `two-hosts.ts`. */
export function withoutTwoHostRights({ other: _given, ...rest }: EvaluatorState): EvaluatorState {
  return rest;
}

/** Timing and electorates. They are memoized because a step needs them dozens of times, and they seldom change. */
const termsOf = memoized(({ node, voters, jointWith, other }: EvaluatorState) => {
  const all: Electorates = [voters, ...jointWith];
  const alone = other === undefined ? all : withoutOther(all, node, other.node);
  const tokensMs = all.map(({ tokenMs }) => tokenMs);
  return {
    promises: timingOf(Math.max(...tokensMs)),
    leases: timingOf(Math.min(...tokensMs)),
    electorates: other?.is === "off" ? alone : all,
    alone,
    nodes: electorateNodes(all),
  };
});

/** While the token is being changed, promises use the longest of the tokens and leases the shortest. */
export function promiseTiming({ durable }: QuorumState): Timing {
  return termsOf(durable).promises;
}

export function leaseTiming({ durable }: QuorumState): Timing {
  return termsOf(durable).leases;
}

/**
 * The electorates in which a quorum is needed. One of two hosts is a quorum alone while the other is off
 * (`two-hosts.ts`).
 */
export function electoratesOf({ durable }: QuorumState): Electorates {
  return termsOf(durable).electorates;
}

/**
 * The electorates whose acknowledgements the leases need. The master of two hosts needs only its own, because the other
 * host cannot be elected without its vote while this boot lasts. See `two-hosts.ts`.
 */
export function leaseElectoratesOf(state: QuorumState): Electorates {
  const isLeading = state.wonTerm !== null || state.resuming;
  return isLeading ? termsOf(state.durable).alone : electoratesOf(state);
}

/** The ids of all nodes in any electorate, sorted. */
export function listedNodes({ durable }: QuorumState): readonly NodeId[] {
  return termsOf(durable).nodes;
}

const absentOf = memoized((durable: EvaluatorState) =>
  termsOf(durable).nodes.filter((node) => !durable.view.members.some((member) => member.node === node)),
);

/** The listed nodes outside the view, sorted. A master needs them in every step. */
export function absentNodes({ durable }: QuorumState): readonly NodeId[] {
  return absentOf(durable);
}

export function votersEntry(
  voters: Voters,
  node: NodeId,
): { id: NodeId; prio: number; votes: number } | undefined {
  return voters.nodes.find((entry) => entry.id === node);
}

/** Changes the durable state. The step persists it before anything is sent. */
export function updateDurable(state: QuorumState, change: Partial<EvaluatorState>): void {
  state.durable = { ...state.durable, ...change };
}
