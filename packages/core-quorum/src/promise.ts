import type { VoterState, NodeId } from "@quorate/contracts";
import { promiseTiming, type QuorumState } from "./state.ts";

/**
 * Whether the promise to `node` has ended early. That is so when `node` has announced the end of its mastership or
 * candidacy of `term` (`released` in its voter state), or follows another node, which it may do only once its own lease
 * has ended and its gate is closed.
 */
function hasReleased(state: QuorumState, node: NodeId, term: number): boolean {
  const voterState = state.peers.get(node)?.ballot;
  if (voterState === undefined) return false;
  if (voterState.released !== null && voterState.released.term >= term) return true;
  return (
    !voterState.amnesic &&
    voterState.term >= term &&
    voterState.follows !== null &&
    voterState.follows !== node
  );
}

/** The node that this node is promised to, and until when. Null when this node may vote for any candidate. */
export function activePromise(state: QuorumState, nowUs: number): { to: NodeId; untilUs: number } | null {
  const { follows, node, term } = state.durable;
  if (follows === null) return null;
  if (follows === node) {
    // This node's own mastership or candidacy binds it until it is over, and then for as long as its lease could run.
    // `overTerm` is the last term in which it is over.
    if (state.durable.overTerm < term) return { to: node, untilUs: Number.POSITIVE_INFINITY };
    return nowUs < state.selfPromiseUntilUs ? { to: node, untilUs: state.selfPromiseUntilUs } : null;
  }
  if (hasReleased(state, follows, term)) return null;
  return nowUs < state.promiseUntilUs ? { to: follows, untilUs: state.promiseUntilUs } : null;
}

/**
 * Whether this node can vote for or follow `candidate` without breaking a promise. A promise is made to a node, not to
 * a term.
 */
export function isFreeFor(state: QuorumState, candidate: NodeId, nowUs: number): boolean {
  const promise = activePromise(state, nowUs);
  return promise === null || promise.to === candidate;
}

/**
 * Extends the promise to T(1 + rho) after `fromUs`: one token plus the allowed clock drift. It never shortens a promise,
 * because leases rely on it.
 */
export function extendPromise(state: QuorumState, fromUs: number): void {
  state.promiseUntilUs = Math.max(state.promiseUntilUs, fromUs + promiseTiming(state).promiseUs);
}

/**
 * Renews the promise when the followed node sends a new voter state as candidate or master. An amnesic node holds no
 * lease, so it renews nothing.
 */
export function renewPromise(state: QuorumState, voterState: VoterState, receivedAtUs: number): void {
  if (voterState.amnesic || voterState.follows !== voterState.node) return;
  if (voterState.node === state.durable.follows && voterState.node !== state.durable.node)
    extendPromise(state, receivedAtUs);
}
