import {
  type VoterState,
  type ConfigRef,
  compareConfigRefs,
  type EvaluatorState,
  type NodeId,
  type Reason,
  type Voters,
  votersOf,
} from "@quorate/contracts";
import { mayPromise } from "./health.ts";
import { extendPromise } from "./promise.ts";
import { compareRank, isQuorum, otherHostOf, sameElectorate } from "./quorum.ts";
import {
  electoratesOf,
  promiseTiming,
  type QuorumState,
  updateDurable,
  type StoredInput,
  votersEntry,
  withoutTwoHostRights,
} from "./state.ts";

/**
 * Accepts a revision that the config-distributor has made durable. It counts only if it came from the master that this
 * node follows, in the current term. A change of voters, votes or token is joint: the old and the new quorum both count
 * from now on.
 */
export function takeStored(state: QuorumState, stored: StoredInput): Reason | null {
  const { durable } = state;
  state.heldRevision = null;
  if (compareConfigRefs(stored.ref, durable.stored) <= 0 || !mayPromise(state)) return null;
  // This includes a node's own revision when a restart has ended its mastership of this term. The witness may have that
  // revision already, and would otherwise never vote for this node again.
  if (stored.ref.term !== durable.term || stored.from !== durable.follows) return null;
  const isOthers = stored.from !== null && stored.from !== durable.node;
  const master = isOthers ? state.peers.get(stored.from) : undefined;
  if (isOthers && !knowsOf(master?.ballot, stored.ref)) {
    state.heldRevision = stored;
    return null;
  }
  const voters = votersOf(stored.config);
  const joined = joinedBy(durable, voters, master?.ballot);
  updateDurable(state, {
    stored: stored.ref,
    voters,
    jointWith: [...joined, ...durable.jointWith.filter((other) => !sameElectorate(other, voters))],
    electorateRef: electorateRefOf(durable, stored.ref, voters, master?.ballot),
  });
  const changed = joined.length > 0;
  if (changed) state.jointCommittedAtUs = null;
  // Voter states carry the new token from now on, so the master may count its lease by it. The promise must last as
  // long.
  if (changed && master !== undefined) extendPromise(state, master.receivedAtUs);
  const what = joined.every(({ tokenMs }) => tokenMs === voters.tokenMs) ? "votes" : "token";
  const joint = changed
    ? `. It changes the ${what}, so the old quorum has to agree as well until it is committed`
    : "";
  return {
    code: "CONFIG_STORED",
    message: `Version ${stored.ref.version} of the configuration is stored${joint}.`,
    facts: { version: stored.ref.version, term: stored.ref.term, joint: changed },
  };
}

/**
 * The electorates that now begin to count beside `voters`: this node's previous one, and any intermediate ones that the
 * master still counts. A node that was away has missed those, and could otherwise be elected without their quorum.
 */
function joinedBy(
  { voters: before, jointWith }: EvaluatorState,
  voters: Voters,
  master?: VoterState,
): Voters[] {
  const joined: Voters[] = [];
  for (const other of [before, ...(master?.jointWith ?? [])]) {
    const isKnown = [voters, ...jointWith, ...joined].some((known) => sameElectorate(known, other));
    if (!isKnown) joined.push(other);
  }
  return joined;
}

export function hasNewerRevision({ durable }: QuorumState, peer: VoterState): boolean {
  return compareConfigRefs(peer.stored, durable.stored) > 0;
}

/** Whether the sender of a voter state had stored `ref` or a later revision when it built it. */
function knowsOf(voterState: VoterState | undefined, ref: ConfigRef): voterState is VoterState {
  return voterState !== undefined && compareConfigRefs(voterState.stored, ref) >= 0;
}

/**
 * The revision that last changed the votes, up to `ref`. It is the newer of what the master reports and what this node
 * knows.
 */
function electorateRefOf(
  { voters: before, electorateRef }: EvaluatorState,
  ref: ConfigRef,
  voters: Voters,
  master?: VoterState,
): ConfigRef {
  if (master === undefined) return sameElectorate(voters, before) ? electorateRef : ref;
  const [term, version] = master.votesSince;
  // Only term and version are ever compared, so the digest does not matter.
  const since = { ...ref, term, version };
  if (compareConfigRefs(since, ref) > 0) return ref;
  return compareConfigRefs(since, electorateRef) > 0 ? since : electorateRef;
}

/**
 * Updates which revision is committed. The master counts its followers' voter states, and the others trust the master.
 */
export function learnCommitted(state: QuorumState, nowUs: number): Reason | null {
  const { durable } = state;
  const before = state.committed;
  let committed = before !== null && before.term === durable.term ? before : null;
  if (state.wonTerm === durable.term) {
    const stored = durable.stored;
    const has = (node: NodeId) =>
      node === durable.node || voterStateShows(state.peers.get(node)?.ballot, state, stored);
    if (stored.term === durable.term && isQuorum(electoratesOf(state), has)) committed = stored;
  } else if (durable.follows !== null) {
    const voterState = state.peers.get(durable.follows)?.ballot;
    if (voterState?.master === true && voterState.term === durable.term && voterState.committed !== null) {
      committed = voterState.committed;
    }
  }
  state.committed = committed;
  settleJoint(state, nowUs);
  if (committed === null || (before !== null && compareConfigRefs(committed, before) === 0)) return null;
  noteSticky(state, committed);
  return {
    code: "CONFIG_COMMITTED",
    message: `Version ${committed.version} of the configuration is committed in term ${committed.term}.`,
    facts: { version: committed.version, term: committed.term },
  };
}

function voterStateShows(voterState: VoterState | undefined, state: QuorumState, ref: ConfigRef): boolean {
  return (
    voterState !== undefined &&
    !voterState.amnesic &&
    voterState.term === state.durable.term &&
    voterState.follows === state.durable.node &&
    voterState.stored.digest === ref.digest &&
    compareConfigRefs(voterState.stored, ref) === 0
  );
}

/** Ends a joint change T(1 + rho) after it was seen committed, when no promise from before the commit can still run. */
function settleJoint(state: QuorumState, nowUs: number): void {
  const { durable } = state;
  if (durable.jointWith.length === 0 || !mayPromise(state)) return;
  const settled = state.committed !== null && compareConfigRefs(state.committed, durable.stored) === 0;
  if (!settled) {
    state.jointCommittedAtUs = null;
    return;
  }
  state.jointCommittedAtUs ??= nowUs;
  if (nowUs >= state.jointCommittedAtUs + promiseTiming(state).promiseUs) {
    updateDurable(state, { jointWith: [] });
    state.jointCommittedAtUs = null;
    // What one of two hosts may do alone ends when the cluster is no longer such a pair.
    if (otherHostOf(durable.voters, durable.node) === null)
      state.durable = withoutTwoHostRights(state.durable);
  }
}

function noteSticky(state: QuorumState, committed: ConfigRef): void {
  const { durable } = state;
  if (state.wonTerm !== durable.term || durable.stickyVersion !== null) return;
  const own = votersEntry(durable.voters, durable.node);
  const first = durable.voters.nodes.toSorted(compareRank)[0];
  if (own !== undefined && first?.id === own.id) updateDurable(state, { stickyVersion: committed.version });
}

/**
 * The node that an operator has ranked above this master since the master first ranked highest. Null if there is none.
 */
export function raisedAboveMaster(state: QuorumState): NodeId | null {
  const { durable, committed } = state;
  const { stickyVersion } = durable;
  if (stickyVersion === null || committed === null || committed.version <= stickyVersion) return null;
  if (compareConfigRefs(committed, durable.stored) !== 0) return null;
  const first = durable.voters.nodes.filter((node) => node.prio > 0).toSorted(compareRank)[0];
  return first === undefined || first.id === durable.node ? null : first.id;
}
