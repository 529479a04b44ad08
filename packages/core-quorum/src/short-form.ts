import { compareViews, type NodeId, type ShortVoterState, type VoterState } from "@quorate/contracts";
import type { QuorumState } from "./state.ts";

/** The peers that have reported this node's view, and so need only its name. */
export function peersWithView({ peers, durable }: QuorumState): NodeId[] {
  const nodes: NodeId[] = [];
  for (const [node, { ballot: voterState }] of peers)
    if (compareViews(voterState.view, durable.view) === 0) nodes.push(node);
  return nodes;
}

/**
 * Completes a short voter state with the view that it names, whose content never changes. Null if this node does not
 * know that view. The voter state then counts as lost, and its sender soon learns which view this node has.
 */
export function withView(state: QuorumState, short: ShortVoterState): VoterState | null {
  const { view: own } = state.durable;
  const view = compareViews(own, short.view) === 0 ? own : state.peers.get(short.node)?.ballot.view;
  return view !== undefined && compareViews(view, short.view) === 0 ? { ...short, view } : null;
}
