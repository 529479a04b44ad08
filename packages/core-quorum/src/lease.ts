import type { VoterState, NodeId } from "@quorate/contracts";
import { leaseElectoratesOf, leaseTiming, type QuorumState, withEntry } from "./state.ts";
import { quorumValue } from "./quorum.ts";
import { timingOf } from "./timing.ts";

/**
 * Records the acknowledgements in a peer's voter state. A lease counts from the instant at which this node built the
 * acknowledged voter state, which the peer echoes back, and lasts no longer than that peer's promise.
 */
export function takeAcknowledgements(state: QuorumState, voterState: VoterState): void {
  const echo = voterState.echoes.find((entry) => entry.node === state.durable.node);
  if (echo === undefined || voterState.amnesic) return;
  const leaseUs = Math.min(leaseTiming(state).leaseUs, timingOf(voterState.tokenMs).leaseUs);
  const follows = voterState.term === state.durable.term && voterState.follows === state.durable.node;
  // A resuming master ignores old acknowledgements by the voter's clock, because its own may have been suspended.
  const tooOld = state.resuming && (echo.received?.ageUs ?? 0) > 2 * leaseTiming(state).tokenUs;
  if (follows && !tooOld && isOwnName(state, echo.received)) {
    state.receivedBy = raised(state.receivedBy, voterState.node, echo.received.atUs + leaseUs);
  }
  if (isOwnName(state, echo.granted))
    state.grantedBy = raised(state.grantedBy, voterState.node, echo.granted.atUs + leaseUs);
}

function isOwnName(
  state: QuorumState,
  name: { bootId: string; atUs: number } | null,
): name is { bootId: string; atUs: number } {
  return name !== null && name.bootId === state.bootId && name.atUs >= state.voidBeforeUs;
}

function raised(ends: ReadonlyMap<NodeId, number>, node: NodeId, endUs: number): ReadonlyMap<NodeId, number> {
  const present = ends.get(node);
  return present === undefined || endUs > present ? withEntry(ends, node, endUs) : ends;
}

/** Whether the view that this node has adopted lists `node` with this boot id. */
export function isMember(state: QuorumState, node: NodeId, bootId: string): boolean {
  return state.durable.view.members.some((member) => member.node === node && member.bootId === bootId);
}

/** Recomputes both leases from the recorded acknowledgements. This node acknowledges its own newest voter state. */
export function renewLeases(state: QuorumState): void {
  const { node, amnesic, out } = state.durable;
  const electorates = leaseElectoratesOf(state);
  const ownEndUs =
    amnesic || state.lastNameUs === 0 || state.lastNameUs < state.voidBeforeUs
      ? Number.NEGATIVE_INFINITY
      : state.lastNameUs + leaseTiming(state).leaseUs;
  if (state.wonTerm !== null && state.closing === null) {
    const endUs = quorumValue(electorates, (voter) =>
      voter === node ? ownEndUs : (state.receivedBy.get(voter) ?? Number.NEGATIVE_INFINITY),
    );
    if (endUs > state.masterLeaseEndUs) {
      state.masterLeaseEndUs = endUs;
      state.selfPromiseUntilUs = Math.max(state.selfPromiseUntilUs, endUs);
    }
  }
  if (out || amnesic) {
    state.nodeLeaseEndUs = 0;
    return;
  }
  const grantsSelf = isMember(state, node, state.bootId);
  const endUs = quorumValue(electorates, (voter) => {
    if (voter === node) return grantsSelf ? ownEndUs : Number.NEGATIVE_INFINITY;
    return state.grantedBy.get(voter) ?? Number.NEGATIVE_INFINITY;
  });
  if (endUs <= state.nodeLeaseEndUs) return;
  state.nodeLeaseEndUs = endUs;
  noteQuorum(state, endUs - leaseTiming(state).leaseUs);
  if (grantsSelf) state.lastOwnGrantUs = state.lastNameUs;
}

/** An election takes two tokens at most, unless the vote is split. */
const ELECTION_TOKENS = 2;

function noteQuorum(state: QuorumState, atUs: number): void {
  if (atUs - state.quorateAtUs > ELECTION_TOKENS * leaseTiming(state).tokenUs)
    state.outage = { fromUs: state.quorateAtUs, untilUs: atUs };
  state.quorateAtUs = Math.max(state.quorateAtUs, atUs);
}

/**
 * When the master lease of the previous evaluator process ends, as far as the voters' echoes prove it. A restarted
 * master uses this to decide whether it may resume.
 */
export function leaseFromPredecessorUs(state: QuorumState): number {
  const { node } = state.durable;
  return quorumValue(leaseElectoratesOf(state), (voter) =>
    // The previous process acknowledged its own voter states at least as recently as any other voter did.
    voter === node ? Number.MAX_SAFE_INTEGER : (state.receivedBy.get(voter) ?? Number.NEGATIVE_INFINITY),
  );
}
