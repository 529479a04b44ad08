import {
  type Problem,
  type VoterState,
  compareConfigRefs,
  compareViews,
  type NodeId,
  type Reason,
} from "@quorate/contracts";
import { electoratesOf, type PeerRecord, type QuorumState } from "./state.ts";

/**
 * Whether a witness reports an older term, view or revision than it did before. A witness often runs in a VM that may
 * be restored from a snapshot, and has then forgotten votes, removals of members, and revisions that were committed
 * with its vote. It is ignored until the master's heartbeats have brought it up to date.
 */
export function isRolledBack(
  state: QuorumState,
  last: PeerRecord | undefined,
  voterState: VoterState,
): boolean {
  if (last === undefined || voterState.amnesic || !isWitness(state, voterState.node)) return false;
  const { term, view, stored } = last.ballot;
  return (
    voterState.term < term ||
    compareViews(voterState.view, view) < 0 ||
    compareConfigRefs(voterState.stored, stored) < 0
  );
}

function isWitness(state: QuorumState, node: NodeId): boolean {
  return electoratesOf(state).some(({ nodes }) =>
    nodes.some((each) => each.id === node && each.isWitness === true),
  );
}

/** Returns a reason only once for each rollback. */
export function noteRollback(state: QuorumState, { node }: VoterState): Reason | null {
  if (state.rolledBackWitness === node) return null;
  state.rolledBackWitness = node;
  return rollbackReason(node);
}

export function rollbackReason(node: NodeId): Problem {
  return {
    code: "WITNESS_SET_BACK",
    message: `Witness ${node} has lost its latest votes, as if it had been restored from a snapshot. It has no vote until the master has brought it up to date.`,
    facts: { node },
  };
}
