import {
  type VoterState,
  type VoterStateName,
  type ClusterConfig,
  type ConfigRef,
  type EvaluatorState,
  type GrantMessage,
  type Issuer,
  memoized,
  type Network,
  type NodeId,
  type PeerState,
  type QuorumMessage,
  type Reason,
  type ReportMessage,
  type Voters,
  votersOf,
} from "@quorate/contracts";
import { electorateNodes, type Electorates, withoutOther } from "./quorum.ts";
import { type Timing, timingOf } from "./timing.ts";

/** What this host cannot do as it should. */
export type HostTrouble = Reason & {
  /** Nothing new can be written down, so nothing new is promised: no vote, no view, no configuration. */
  readonly refusesWrites: boolean;
};

/** What this process knows of one other node. Lost at a restart, on purpose. */
export type PeerRecord = {
  ballot: VoterState;
  /** First receipt of that ballot, own clock. */
  receivedAtUs: number;
  /** Since when it has said without a break that it could serve; null when it says that it cannot. */
  ableSinceUs: number | null;
  /** Since when it has said without a break that its failover-actuator is silent. */
  silentActuatorSinceUs: number | null;
};

/** An order to give the mastership away: first the gate is shut and read back, then the term is released. */
export type Closing = {
  /** Null when nobody is named (a clean stop with no able successor). */
  successor: NodeId | null;
  reason: Reason;
};

export type Candidacy = {
  readonly term: number;
  readonly sinceUs: number;
  /** The first step after the one that began it: what that one wrote and sent is out. */
  readonly askedAtUs?: number;
};

export type Fencing = {
  readonly reports: ReadonlyMap<NodeId, number>;
  readonly fencedAtUs: number | null;
  readonly ownReport: boolean;
};

/**
 * Volatile knowledge; everything that must survive a crash is in `durable`. A step changes a shallow copy: what the fields
 * hold is shared with the states before, and is replaced, never changed.
 */
export type QuorumState = {
  durable: EvaluatorState;
  readonly bootId: string;
  readonly startedAtUs: number;
  /** Until then nothing is sent: the promises of the last boot may still run. */
  silentUntilUs: number;
  /** A restarted master sends nothing until it knows whether its lease lapsed while it was away. */
  resuming: boolean;
  peers: ReadonlyMap<NodeId, PeerRecord>;
  /** Membership's word on each peer, and since when. */
  peerStates: ReadonlyMap<NodeId, { state: PeerState; sinceUs: number }>;
  peersStampUs: number;
  /** Membership's word on who reaches whom where. */
  networks: readonly Network[];
  /** Membership's, see `own-health.ts` there. */
  patience: number;
  /** The last grant given to each node, own clock. */
  lastGrants: ReadonlyMap<NodeId, { name: VoterStateName; atUs: number }>;
  /** End of the promise to `durable.follows` when that is another node. */
  promiseUntilUs: number;
  /** End of the promise to oneself: no lease of ours can be in force after it. */
  selfPromiseUntilUs: number;
  /** Lease end that each voter's acknowledgement carries, own clock. */
  receivedBy: ReadonlyMap<NodeId, number>;
  grantedBy: ReadonlyMap<NodeId, number>;
  /** Acknowledgements of ballots built before this do not count (the host's clock was suspended). */
  voidBeforeUs: number;
  /** The term of which this node is master, while it is. */
  wonTerm: number | null;
  masterLeaseEndUs: number;
  nodeLeaseEndUs: number;
  preVote: Candidacy | null;
  preVoteFor: { node: NodeId; term: number } | null;
  candidacy: Candidacy | null;
  /** No standing before this. */
  standNotBeforeUs: number;
  /** When the conditions to stand came true; the rank's delay counts from it. */
  eligibleSinceUs: number | null;
  closing: Closing | null;
  leaving: boolean;
  /** Two hosts that go on without each other by their power devices: how long the second to act holds back; null: they don't. */
  headStartUs: number | null;
  /** The other one of them, while it must be proved off, since when, and when that was last looked at. */
  proveOff: { node: NodeId; cut: boolean; sinceUs: number; lookedAtUs: number } | null;
  /** When this process learnt that the other one had stopped. As master that one needed nobody's grant for its lease. */
  otherStoppedAtUs: number;
  report: ReportMessage | null;
  /** What the config-distributor last said it has on its disk; null until it has said anything. */
  register: ConfigRef | null;
  /** A document that lies on this disk, while its master has not said yet whose quorum counts beside. */
  storedAhead: StoredInput | null;
  /** Virtual machines are under care: their gates follow the node lease. True until the configuration has been heard. */
  hasMachines: boolean;
  /** At the master: each absent node, when every adopter's last grant to it was, and the verdict. */
  fencing: ReadonlyMap<NodeId, Fencing>;
  flaps: ReadonlyMap<NodeId, { count: number; lastUs: number }>;
  /** Nodes whose removal this process saw: their boot and last heartbeat then, and the term if this node removed them. */
  removals: ReadonlyMap<NodeId, { bootId: string | null; heardAtUs: number | null; ownTerm: number | null }>;
  committed: ConfigRef | null;
  /** When the change in flight was seen committed. */
  jointCommittedAtUs: number | null;
  disarmedUntil: string | null;
  disarmed: boolean;
  /** The witness, while it says less than it has said; null: it does not. */
  setBack: NodeId | null;
  /** Two documents under one (term, version): somebody initialised nodes from different files. */
  forkedWith: NodeId | null;
  /** The boot id of this start is not on disk yet. */
  unsaved: boolean;
  /** The state that this process began with was written in this boot. */
  readonly isBootKnown: boolean;
  /** What is wrong with this host itself, and since when anything is. */
  trouble: HostTrouble | null;
  troubleSinceUs: number;
  lastNameUs: number;
  /** When the newest ballot of this process left, and when the next unchanged one is due. */
  lastVoterStateUs: number;
  nextVoterStateUs: number;
  /** By which token leases lasted when the newest ballot left. */
  lastVoterStateTokenUs: number;
  /** Ballots go out at the quarter of a heartbeat until then: see `pace.ts`. */
  urgentUntilUs: number;
  /** Ballots go out at the double pace until then. */
  restlessUntilUs: number;
  lastVoterState: VoterState | null;
  /** What the actuator was told last, and whether it may not know that. */
  lastGrant: GrantMessage | null;
  isGrantLost: boolean;
  /** Of the judgement that was published last; null: it is to be said again. */
  lastQuorumKey: readonly unknown[] | null;
  nextQuorumUs: number;
  random: number;
  /** Why this node does not stand for master now; null when it may or is. */
  hindrance: Reason | null;
  /** The newest transition. */
  reason: Reason;
  /** Nodes to which the mastership was handed for inability, in this inability: once to each in turn. */
  handedTo: ReadonlySet<NodeId>;
  /** Since when this master could serve without a break. */
  ableSinceUs: number | null;
  /** When the present mastership was won. */
  wonAtUs: number;
  /** How long after that its service was found to start slowly; null: it was not. */
  slowAfterUs: number | null;
  /** Boots of each peer that are over: a late ballot of one is not heard. */
  retiredBoots: ReadonlyMap<NodeId, string[]>;
};

/** A document that config-distributor has made durable, and the node it came from. */
export type StoredInput = {
  readonly kind: "stored";
  readonly ref: ConfigRef;
  readonly from: NodeId | null;
  readonly config: ClusterConfig;
};

/** What came. */
export type QuorumLoopInput =
  | { kind: "tick" }
  | { kind: "heard"; ballot: VoterState; receivedAtUs: number }
  | {
      kind: "peers";
      stampUs: number;
      peers: readonly { node: NodeId; state: PeerState; sinceUs: number }[];
      /** How far membership stretches its limits because the node's own loop was late; 1 is healthy. */
      patience?: number;
      networks?: readonly Network[] | undefined;
    }
  | { kind: "report"; report: ReportMessage }
  | StoredInput
  | { kind: "disarmed"; disarmed: boolean; until: string | null }
  | { kind: "move"; target: NodeId; by?: Issuer | undefined }
  | { kind: "drain" }
  /** How this host is; `saved` when the step before could not be written down: what was, last. */
  | { kind: "health"; trouble: HostTrouble | null; saved?: EvaluatorState }
  /** CLOCK_BOOTTIME jumped against CLOCK_MONOTONIC: the host was suspended, leases may have lapsed unseen. */
  | { kind: "suspended-host"; jumpUs: number };

export type QuorumInput = QuorumLoopInput & {
  /** All local messages published before this instant have been handed in; a thawed process has not seen them yet. */
  drainedUs: number;
};

/** In this order: persist, then send, then act. */
export type QuorumEffect =
  | { kind: "persist"; state: EvaluatorState }
  | { kind: "ballot"; ballot: VoterState }
  | { kind: "grant"; grant: GrantMessage }
  | { kind: "quorum"; message: QuorumMessage }
  /** The operator's order that was just given is not obeyed. */
  | { kind: "refused"; reason: Reason };

/** More elections than anybody can have missed. */
const TERMS_MISSED = 1000;

/**
 * The state that `quorate init` writes: all nodes of the file, none of them ever seen. Made anew, it goes on above the
 * newest term that this node has known, and above what hosts that are gone may have known beyond it: gates, records of
 * machines and late messages of the old cluster would outrank the new one, and a term could get a second master.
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

/** The state of a node that lost its own: it may listen, and nothing else, until it is re-admitted. */
export function amnesicState(config: ClusterConfig, ref: ConfigRef, node: NodeId): EvaluatorState {
  const state = initialState(config, ref, node);
  return { ...state, view: { term: 0, number: 0, members: [] }, out: true, amnesic: true };
}

/** Starts a process on what it remembers. `seed` makes its random waits differ from its peers'. */
export function startQuorum(
  remembered: EvaluatorState,
  world: { nowUs: number; bootId: string; seed: number },
): QuorumState {
  const newBoot = remembered.bootId !== world.bootId;
  // While this host was away the other one of two may have decided alone.
  const durable = newBoot ? withoutRights(remembered) : remembered;
  const timing = termsOf(durable).promises;
  const ownTerm = durable.follows === durable.node && durable.overTerm < durable.term;
  return {
    durable: {
      ...durable,
      bootId: world.bootId,
      // A reboot ends every mastership: its gates went with the kernel.
      overTerm: newBoot && ownTerm ? durable.term : durable.overTerm,
    },
    bootId: world.bootId,
    startedAtUs: world.nowUs,
    silentUntilUs: newBoot || durable.amnesic ? world.nowUs + timing.promiseUs : world.nowUs,
    resuming: !newBoot && ownTerm,
    peers: new Map(),
    peerStates: new Map(),
    peersStampUs: 0,
    networks: [],
    patience: 1,
    lastGrants: new Map(),
    promiseUntilUs: world.nowUs + timing.promiseUs,
    selfPromiseUntilUs: world.nowUs + timing.promiseUs,
    receivedBy: new Map(),
    grantedBy: new Map(),
    voidBeforeUs: 0,
    wonTerm: null,
    masterLeaseEndUs: 0,
    nodeLeaseEndUs: 0,
    preVote: null,
    preVoteFor: null,
    candidacy: null,
    standNotBeforeUs: world.nowUs,
    eligibleSinceUs: null,
    closing: null,
    leaving: false,
    headStartUs: null,
    proveOff: null,
    otherStoppedAtUs: 0,
    report: null,
    hasMachines: true,
    fencing: new Map(),
    flaps: new Map(),
    removals: new Map(),
    committed: null,
    // A change in flight waits its full time again after a restart.
    jointCommittedAtUs: null,
    disarmedUntil: null,
    disarmed: false,
    setBack: null,
    forkedWith: null,
    unsaved: true,
    isBootKnown: !newBoot,
    trouble: null,
    troubleSinceUs: world.nowUs,
    lastNameUs: 0,
    lastVoterStateUs: 0,
    lastVoterStateTokenUs: timing.tokenUs,
    nextVoterStateUs: 0,
    urgentUntilUs: 0,
    restlessUntilUs: 0,
    lastVoterState: null,
    lastGrant: null,
    isGrantLost: false,
    lastQuorumKey: null,
    nextQuorumUs: 0,
    random: world.seed | 0,
    hindrance: null,
    register: null,
    storedAhead: null,
    handedTo: new Set(),
    ableSinceUs: null,
    wonAtUs: world.nowUs,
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
  // Twice as fast as `new Map(map)`, which makes a list of each entry.
  const copy = new Map<NodeId, Value>();
  for (const [key, known] of map) copy.set(key, known);
  return copy.set(node, value);
}

/** Of two hosts one without what it may do alone: `two-hosts.ts`. */
export function withoutRights({ other: _given, ...rest }: EvaluatorState): EvaluatorState {
  return rest;
}

/** What follows from the voters. It is asked for dozens of times in a step, and what is durable seldom changes. */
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

/** While a change of the token is in flight, promises last by the longest and leases by the shortest of them. */
export function promiseTiming({ durable }: QuorumState): Timing {
  return termsOf(durable).promises;
}

export function leaseTiming({ durable }: QuorumState): Timing {
  return termsOf(durable).leases;
}

/** Whose quorums count: of two hosts one alone while the other is known to be off (two-hosts.ts). */
export function electoratesOf({ durable }: QuorumState): Electorates {
  return termsOf(durable).electorates;
}

/**
 * Whose acknowledgements a master's leases need. Where nobody can be elected without this node's own vote, while this boot
 * lasts, nobody else's: two-hosts.ts.
 */
export function leaseElectoratesOf(state: QuorumState): Electorates {
  const isLeading = state.wonTerm !== null || state.resuming;
  return isLeading ? termsOf(state.durable).alone : electoratesOf(state);
}

/** Every node that any electorate names, sorted. */
export function listedNodes({ durable }: QuorumState): readonly NodeId[] {
  return termsOf(durable).nodes;
}

export function votersEntry(
  voters: Voters,
  node: NodeId,
): { id: NodeId; prio: number; votes: number } | undefined {
  return voters.nodes.find((entry) => entry.id === node);
}

/** Changes what is durable; the step persists it before anything else leaves. */
export function remember(state: QuorumState, change: Partial<EvaluatorState>): void {
  state.durable = { ...state.durable, ...change };
}
