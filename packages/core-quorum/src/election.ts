import {
  type ReasonCode,
  type ReceivedReason,
  type VoterState,
  compareConfigRefs,
  type NodeId,
  type Reason,
} from "@quorate/contracts";
import { DRAINED, mayPromise } from "./health.ts";
import { isMember } from "./lease.ts";
import { activePromise, extendPromise, isFreeFor } from "./promise.ts";
import { compareRank, countVotes, isQuorum } from "./quorum.ts";
import { apartFrom, notReached } from "./reach.ts";
import {
  electoratesOf,
  listedNodes,
  type PeerRecord,
  promiseTiming,
  type QuorumState,
  updateDurable,
  votersEntry,
} from "./state.ts";
import { whyNotAlone } from "./two-hosts.ts";
import { publishFirstView } from "./view.ts";

/** A peer that has been silent for this many heartbeats does not count as present in an election. */
const FRESH_HEARTBEATS = 5;
const CANDIDACY_HEARTBEATS = 3;
/** A candidacy is extended by at most this long for the time that the disk takes to persist the vote. */
const SLOW_DISK_HEARTBEATS = 5;
/** An ineligible node stands this much later than an eligible one, as a last resort. */
const LAST_RESORT_HEARTBEATS = 10;
/** Other nodes give a named successor this head start. */
const SUCCESSOR_HEARTBEATS = 3;

export function freshPeer(state: QuorumState, node: NodeId, nowUs: number): PeerRecord | null {
  const peer = state.peers.get(node);
  if (peer === undefined || peer.ballot.amnesic) return null;
  return nowUs - peer.receivedAtUs <= FRESH_HEARTBEATS * promiseTiming(state).heartbeatUs ? peer : null;
}

/** Whether this node may vote for any candidate now. */
export function mayVote(state: QuorumState, nowUs: number): boolean {
  return !state.durable.amnesic && nowUs >= state.silentUntilUs && !state.resuming;
}

/** Whether this node is eligible to be master, as it reports in its voter state. */
export function ownEligibility(state: QuorumState, nowUs: number): VoterState["able"] {
  const { report, hostProblem } = state;
  if (hostProblem !== null) return { ok: false, code: hostProblem.code, message: hostProblem.message };
  if (report === null)
    return { ok: false, code: "NO_ACTUATOR", message: "The failover-actuator has not reported yet." };
  if (nowUs - report.stampUs > promiseTiming(state).tokenUs) {
    return {
      ok: false,
      code: "NO_ACTUATOR",
      message: "The failover-actuator has not reported within the token timeout.",
    };
  }
  if (report.able.ok && isConfigStoreBehind(state)) {
    const message = `The disk of this node has lost version ${state.durable.stored.version} of the configuration. Until the node has fetched it again, it cannot change the configuration.`;
    return { ok: false, code: "REGISTER_BEHIND", message };
  }
  const apart = report.able.ok ? apartFrom(state) : null;
  return apart === null ? report.able : notReached(apart);
}

/** Whether the disk has lost a revision that this node reported as stored. As master it could then commit no change. */
export function isConfigStoreBehind({ configStoreRef, durable }: QuorumState): boolean {
  return configStoreRef !== null && compareConfigRefs(configStoreRef, durable.stored) < 0;
}

/** Causes of ineligibility that probably affect every node, so no node is tried twice for them. */
const SHARED_FAULTS: readonly string[] = [
  "SERVICE_FAILED",
  "SERVICE_SLOW",
  "ADDRESS_IN_USE",
  "REGISTER_BEHIND",
  "DISK_FULL",
  "MEMORY_LOW",
  "CPU_SHORT",
];

/**
 * Faults of the cluster address's network. A host detects these whether or not it is master, so a host that reports
 * none has none.
 */
const NETWORK_FAULTS: readonly string[] = [
  "INTERFACE_MISSING",
  "NO_CARRIER",
  "NOT_REACHED",
  "WITNESS_SILENT",
];

/** Further causes that do not bar a node: when no node is eligible, one with such a cause may still become master. */
const LAST_RESORTS = [...NETWORK_FAULTS, "SERVICE_STOPPING", "NODE_STOPPING", DRAINED];

export function isNetworkFault(code: string): boolean {
  return NETWORK_FAULTS.includes(code);
}

export function isSharedFault(code: string): boolean {
  return SHARED_FAULTS.includes(code);
}

/**
 * Whether a node that is ineligible for this cause may still stand. A degraded master is better than none: one that
 * cannot hold the address still manages VMs, and can commit a corrected configuration when no host has the configured
 * interface. That risks nothing, because it makes no use of its gate. Eligible nodes have a head start of one token,
 * and the master hands over as soon as one appears.
 */
function isLastResort(code: string): boolean {
  return isSharedFault(code) || LAST_RESORTS.includes(code);
}

/** Why this node may not stand now, or null when it may. The delay for its rank is not considered here. */
function findStandBlocker(state: QuorumState, nowUs: number): ReceivedReason | null {
  const { durable } = state;
  const own = votersEntry(durable.voters, durable.node);
  const blockedBy = (code: ReasonCode, message: string): Reason => ({ code, message });
  if (!mayVote(state, nowUs))
    return blockedBy(
      "SILENT",
      durable.amnesic
        ? "This node may not vote yet: it has lost its stored votes."
        : "This node may not vote yet: it has just started.",
    );
  if (own === undefined) return blockedBy("NOT_LISTED", "This node is not in the node list.");
  if (own.prio === 0) return blockedBy("PRIO_ZERO", "A node with prio 0 votes, but never becomes master.");
  if (state.wonTerm !== null || state.candidacy !== null)
    return blockedBy(
      "BUSY",
      state.wonTerm === null ? "This node is standing for election." : "This node is master.",
    );
  if (state.leaving || state.closing !== null)
    return blockedBy("LEAVING", "This node is giving up its role.");
  const isLastMaster = () => durable.voters.nodes.toSorted(compareRank)[0]?.id === durable.node;
  if (state.disarmed && !isLastMaster() && namedSuccessor(state) !== durable.node) {
    return blockedBy(
      "DISARMED",
      "Automatic failover is off: only the last master, or a node that it names, may become master.",
    );
  }
  const eligibility = ownEligibility(state, nowUs);
  if (!eligibility.ok && !isLastResort(eligibility.code))
    return { code: eligibility.code, message: eligibility.message };
  const promised = activePromise(state, nowUs);
  if (promised !== null)
    return blockedBy(
      "PROMISED",
      `This node has voted for node ${promised.to} and cannot vote for another one yet.`,
    );
  if (nowUs < state.standNotBeforeUs && namedSuccessor(state) !== durable.node)
    return blockedBy(
      "WAITING",
      "This node delays its candidacy, because it has just lost an election or given up the master role.",
    );
  const present = (node: NodeId) => node === durable.node || freshPeer(state, node, nowUs) !== null;
  const joined = (node: NodeId) =>
    node === durable.node || (present(node) && state.peerStates.get(node)?.state === "joined");
  const lacking = electoratesOf(state).find((voters) => !isQuorum([voters], joined));
  if (lacking !== undefined) {
    const { present: votes, quorum } = countVotes([lacking], joined);
    const isAnyAmnesic = [...state.peers.values()].some((peer) => peer.ballot.amnesic);
    const lost = isAnyAmnesic ? " A node that has lost its stored votes has none." : "";
    return blockedBy(
      "NO_QUORUM",
      `Reachable votes: ${votes}, needed: ${quorum}.${lost}${whyNotAlone(state)}`,
    );
  }
  const notNewer = (node: NodeId) => {
    if (node === durable.node) return true;
    const peer = freshPeer(state, node, nowUs);
    return peer !== null && compareConfigRefs(peer.ballot.stored, durable.stored) <= 0;
  };
  if (!isQuorum(electoratesOf(state), notNewer))
    return blockedBy("CONFIG_OLD", "Other nodes have a newer configuration than this one.");
  return null;
}

/** The successor that the followed master named when it released its term. */
function namedSuccessor(state: QuorumState): NodeId | null {
  const { follows, term } = state.durable;
  const released = follows === null ? null : state.peers.get(follows)?.ballot.released;
  return released != null && released.term >= term ? released.successor : null;
}

/** The `releasedBy` fact for a reason, if the previous master released its term in favour of `successor`. */
function releasedFor(state: QuorumState, successor: NodeId): { releasedBy?: NodeId } {
  const { follows } = state.durable;
  return follows !== null && namedSuccessor(state) === successor ? { releasedBy: follows } : {};
}

/**
 * The present nodes that rank before this one: eligible nodes first, then members of the view, then by priority and id.
 */
function nodesAhead(state: QuorumState, nowUs: number): NodeId[] {
  const { durable } = state;
  const rankOf = (node: NodeId, bootId: string | undefined, eligible: boolean) => {
    const entry = votersEntry(durable.voters, node);
    return {
      id: node,
      prio: entry?.prio ?? 0,
      absent: bootId === undefined || !isMember(state, node, bootId) ? 1 : 0,
      ineligible: eligible ? 0 : 1,
    };
  };
  const own = rankOf(durable.node, state.bootId, ownEligibility(state, nowUs).ok);
  const ahead: NodeId[] = [];
  for (const entry of durable.voters.nodes) {
    const peer = entry.id === durable.node || entry.prio === 0 ? null : freshPeer(state, entry.id, nowUs);
    if (peer === null || peer.ballot.leaving) continue;
    const other = rankOf(entry.id, peer.ballot.name.bootId, peer.ballot.able.ok);
    if ((own.ineligible - other.ineligible || own.absent - other.absent || compareRank(other, own) * -1) > 0)
      ahead.push(entry.id);
  }
  return ahead;
}

/**
 * How long this node waits once it may stand: one heartbeat for each present node that ranks higher, and more if it is
 * ineligible or another node is the named successor. Rank only delays a node and never bars it, so some node always
 * stands.
 */
function standDelayUs(state: QuorumState, nowUs: number): number {
  const named = namedSuccessor(state);
  if (named === state.durable.node) return 0;
  const lastResort = ownEligibility(state, nowUs).ok ? 0 : LAST_RESORT_HEARTBEATS;
  const extra = (named === null ? 0 : SUCCESSOR_HEARTBEATS) + lastResort;
  return (nodesAhead(state, nowUs).length + extra) * promiseTiming(state).heartbeatUs;
}

/**
 * Whether this node is about to stand and `rival` does not rank before it. It then refuses the rival's pre-vote, or
 * both would stand and neither would win. This holds only for its first attempt, so that a node that no peer hears
 * cannot block elections.
 */
function hasPrecedenceOver(state: QuorumState, rival: NodeId, nowUs: number): boolean {
  const { mayStandSinceUs } = state;
  if (mayStandSinceUs === null || nodesAhead(state, nowUs).includes(rival)) return false;
  const attemptUs = CANDIDACY_HEARTBEATS * promiseTiming(state).heartbeatUs;
  return nowUs < mayStandSinceUs + standDelayUs(state, nowUs) + attemptUs;
}

/**
 * Abandons a candidacy that has timed out. This runs before votes are counted, so a candidate that was frozen cannot
 * win late.
 */
export function expireCandidacy(state: QuorumState, nowUs: number): Reason[] {
  const { candidacy } = state;
  if (candidacy === null || state.wonTerm !== null) return [];
  const { heartbeatUs } = promiseTiming(state);
  // The timeout runs from when the peers could first hear the request, because persisting the vote may have been slow.
  const { askedAtUs = Math.min(nowUs, candidacy.sinceUs + SLOW_DISK_HEARTBEATS * heartbeatUs) } = candidacy;
  state.candidacy = { ...candidacy, askedAtUs };
  const endUs = askedAtUs + CANDIDACY_HEARTBEATS * heartbeatUs;
  return nowUs >= endUs ? [abandon(state, nowUs)] : [];
}

/** Advances an election with time: this node waits for its rank's delay, asks for pre-votes, and then stands. */
export function advanceElection(state: QuorumState, nowUs: number): Reason[] {
  const timing = promiseTiming(state);
  const standBlocker = findStandBlocker(state, nowUs);
  if (standBlocker !== null) {
    state.mayStandSinceUs = null;
    state.preVote = null;
    state.standBlocker = standBlocker;
    return [];
  }
  state.standBlocker = null;
  state.mayStandSinceUs ??= nowUs;
  if (nowUs < state.mayStandSinceUs + standDelayUs(state, nowUs)) return [];
  const askedLongEnough =
    state.preVote !== null && nowUs >= state.preVote.sinceUs + CANDIDACY_HEARTBEATS * timing.heartbeatUs;
  if (askedLongEnough && isRivalAsking(state, nowUs)) {
    // A voter supports the first node that asked for as long as it asks, so rivals that need each other would ask
    // forever.
    state.preVote = null;
    state.standNotBeforeUs = nowUs + randomWaitUs(state);
    return [];
  }
  if (state.preVote === null || askedLongEnough) {
    state.preVote = { term: highestTerm(state, nowUs) + 1, sinceUs: nowUs };
  }
  return tryStand(state, nowUs);
}

function isRivalAsking(state: QuorumState, nowUs: number): boolean {
  return state.durable.voters.nodes.some(
    ({ id }) => id !== state.durable.node && freshPeer(state, id, nowUs)?.ballot.preVote != null,
  );
}

/** A wait of 2 to 5 heartbeats, so that rivals do not collide again. */
function randomWaitUs(state: QuorumState): number {
  return Math.round((2 + 3 * nextRandom(state)) * promiseTiming(state).heartbeatUs);
}

/** Stands for election once a quorum has granted the pre-vote. */
export function tryStand(state: QuorumState, nowUs: number): Reason[] {
  const { preVote, durable } = state;
  if (preVote === null || findStandBlocker(state, nowUs) !== null) return [];
  const wouldVote = (node: NodeId) => {
    if (node === durable.node) return true;
    const answer = freshPeer(state, node, nowUs)?.ballot.preVoteFor;
    return answer?.node === durable.node && answer.term === preVote.term;
  };
  // A named successor needs no pre-vote, because the release that names it has ended the promises to the old master.
  if (namedSuccessor(state) !== durable.node && !isQuorum(electoratesOf(state), wouldVote)) return [];
  state.preVote = null;
  const released = releasedFor(state, durable.node);
  updateDurable(state, { term: preVote.term, follows: durable.node });
  state.candidacy = { term: preVote.term, sinceUs: nowUs };
  const why =
    released.releasedBy === undefined
      ? "a quorum would vote for this node"
      : `node ${released.releasedBy} handed the role over to this node`;
  return [
    {
      code: "STANDING",
      message: `This node stands for election in term ${preVote.term}: ${why}.`,
      facts: { term: preVote.term, ...released },
    },
  ];
}

function highestTerm(state: QuorumState, nowUs: number): number {
  let term = state.durable.term;
  for (const entry of state.durable.voters.nodes) {
    const peer = freshPeer(state, entry.id, nowUs);
    if (peer !== null) term = Math.max(term, peer.ballot.term);
  }
  return term;
}

/** Ends this node's candidacy of the current term for good, and backs off for a random time. */
export function abandon(state: QuorumState, nowUs: number): Reason {
  const { term } = state.durable;
  updateDurable(state, { overTerm: term, successor: null, tried: [] });
  state.candidacy = null;
  state.standNotBeforeUs = nowUs + randomWaitUs(state);
  return {
    code: "ELECTION_LOST",
    message: `This node did not win the election of term ${term} in time.`,
    facts: { term },
  };
}

/** A seeded random number in [0, 1). Xorshift32 is good enough, because it only has to separate rivals. */
function nextRandom(state: QuorumState): number {
  let x = state.random || 0x9e3779b9;
  x ^= x << 13;
  x ^= x >>> 17;
  x ^= x << 5;
  state.random = x;
  return (x >>> 0) / 2 ** 32;
}

/** Grants or refuses a peer's pre-vote, its question whether it could win an election. */
export function considerPreVote(state: QuorumState, voterState: VoterState, nowUs: number): void {
  const { durable } = state;
  if (voterState.preVote === null) {
    if (state.preVoteFor?.node === voterState.node) state.preVoteFor = null;
    return;
  }
  const grants =
    mayVote(state, nowUs) &&
    mayPromise(state) &&
    !voterState.amnesic &&
    state.wonTerm === null &&
    voterState.preVote.term > durable.term &&
    isFreeFor(state, voterState.node, nowUs) &&
    configIsAsNew(state, voterState) &&
    !hasPrecedenceOver(state, voterState.node, nowUs);
  // The first node to ask keeps the pre-vote while it goes on asking, so that rivals do not take it from each other.
  const rival =
    state.preVoteFor !== null &&
    state.preVoteFor.node !== voterState.node &&
    freshPeer(state, state.preVoteFor.node, nowUs)?.ballot.preVote != null;
  if (grants && !rival) state.preVoteFor = { node: voterState.node, term: voterState.preVote.term };
  else if (state.preVoteFor?.node === voterState.node) state.preVoteFor = null;
}

function configIsAsNew(state: QuorumState, voterState: VoterState): boolean {
  const order = compareConfigRefs(voterState.stored, state.durable.stored);
  return order > 0 || (order === 0 && voterState.stored.digest === state.durable.stored.digest);
}

/** Votes for a candidate or follows an elected master. Both make the same promise. */
export function considerFollowing(state: QuorumState, voterState: VoterState, nowUs: number): Reason | null {
  const { durable } = state;
  if (voterState.follows !== voterState.node || voterState.amnesic) return null;
  if (voterState.released !== null && voterState.released.term >= voterState.term) return null;
  if (state.wonTerm !== null || voterState.term < durable.term || !isFreeFor(state, voterState.node, nowUs))
    return null;
  if (voterState.master) {
    if (voterState.term === durable.term && durable.follows === voterState.node) return null;
    if (nowUs < state.silentUntilUs || state.resuming) return null;
    const released = releasedFor(state, voterState.node);
    follow(state, voterState, nowUs);
    return {
      code: "FOLLOWING",
      message: `Node ${voterState.node} is master of term ${voterState.term}.`,
      facts: { master: voterState.node, term: voterState.term, ...released },
    };
  }
  if (voterState.term === durable.term || !mayVote(state, nowUs) || !configIsAsNew(state, voterState))
    return null;
  if (!mayPromise(state)) return null;
  const released = releasedFor(state, voterState.node);
  follow(state, voterState, nowUs);
  return {
    code: "VOTED",
    message: `Voted for node ${voterState.node} in term ${voterState.term}.`,
    facts: { candidate: voterState.node, term: voterState.term, ...released },
  };
}

function follow(state: QuorumState, voterState: VoterState, nowUs: number): void {
  const ownCandidacy = state.durable.follows === state.durable.node;
  updateDurable(state, {
    term: voterState.term,
    follows: voterState.node,
    overTerm: ownCandidacy ? Math.max(state.durable.overTerm, state.durable.term) : state.durable.overTerm,
  });
  state.candidacy = null;
  state.preVote = null;
  state.preVoteFor = null;
  // Another node has won, so the wait after a release or a lost election is over.
  if (voterState.master) state.standNotBeforeUs = 0;
  // The previous promise has ended, or was made to this same node.
  extendPromise(state, nowUs);
}

/** Makes this node master of its term once a quorum has voted for it. */
export function tryWin(state: QuorumState, nowUs: number, resumed = false): Reason[] {
  const { durable, candidacy } = state;
  if (candidacy === null || candidacy.term !== durable.term) return [];
  // A new master has to persist its first view.
  if (!mayPromise(state) && !resumed) return [];
  const votes = winningVotes(state, nowUs);
  if (votes === null) return [];
  state.candidacy = null;
  // A mastership that raises its term or resumes is a continuation, so it keeps its handover history.
  const fresh = state.wonTerm === null && !resumed;
  if (fresh) {
    state.handedTo = new Set(inheritedFailures(state));
    state.eligibleSinceUs = null;
    state.wonAtUs = nowUs;
    state.slowAfterUs = null;
  }
  state.wonTerm = durable.term;
  state.committed = null;
  state.fencing = new Map();
  const by = votes.length === 0 ? "its own vote" : `${votes.length + 1} nodes`;
  const elected: Reason = {
    code: "ELECTED",
    message: `Elected master of term ${durable.term} by ${by}.`,
    facts: {
      term: durable.term,
      voters: votes.map(({ node }) => node).join(" "),
    },
  };
  updateDurable(state, {
    generation: durable.generation + 1,
    stickyVersion: fresh ? null : durable.stickyVersion,
    tried: [],
  });
  const view = publishFirstView(state, votes);
  return view === null ? [elected] : [elected, view];
}

/**
 * Creates the first view of a master whose disk refused it in the step in which it won. Until then it removes no node.
 * Its voters have adopted no view since, so theirs are as good as at the election.
 */
export function repeatFirstView(state: QuorumState, nowUs: number): Reason | null {
  const { term, view } = state.durable;
  if (state.wonTerm !== term || view.term === term) return null;
  const votes = winningVotes(state, nowUs);
  return votes === null ? null : publishFirstView(state, votes);
}

/** The peers' votes for this node in its term, in the order of their ids. Null unless they and its own are a quorum. */
function winningVotes(state: QuorumState, nowUs: number): VoterState[] | null {
  const { node, term } = state.durable;
  const votes = listedNodes(state).flatMap((id) => {
    const voterState = freshPeer(state, id, nowUs)?.ballot;
    return voterState?.term === term && voterState.follows === node ? [voterState] : [];
  });
  const hasVoted = (id: NodeId) => id === node || votes.some((vote) => vote.node === id);
  return isQuorum(electoratesOf(state), hasVoted) ? votes : null;
}

/** The nodes that were ineligible as master in the chain of handovers that led to this node. */
function inheritedFailures(state: QuorumState): NodeId[] {
  const { durable } = state;
  for (const { ballot: voterState } of state.peers.values()) {
    const { released } = voterState;
    if (released?.successor === durable.node && released.term >= durable.view.term) return released.tried;
  }
  return [];
}
