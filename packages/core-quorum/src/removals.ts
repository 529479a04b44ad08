/** What a master's failover-actuator needs to know about removed nodes to decide how long their VMs wait for them. */
import type { NodeId, QuorumMessage, View } from "@quorate/contracts";
import type { QuorumState } from "./state.ts";

type Absence = Pick<QuorumMessage["fences"][number], "heardAtUs" | "gone" | "isOff" | "removedInTerm">;

/**
 * Records the nodes that a view removes, before it is adopted. Every node does so, because any may be the next master.
 */
export function noteRemovals(state: QuorumState, view: View): void {
  const isMember = (node: NodeId) => view.members.some((member) => member.node === node);
  const removals = new Map([...state.removals].filter(([node]) => !isMember(node)));
  // The first view of a term only repeats what earlier masters decided.
  const ownTerm = state.wonTerm === view.term && view.number > 1 ? view.term : null;
  for (const { node, bootId } of state.durable.view.members) {
    if (isMember(node)) continue;
    removals.set(node, { bootId, heardAtUs: state.peers.get(node)?.receivedAtUs ?? null, ownTerm });
  }
  state.removals = removals;
}

export function absenceOf(state: QuorumState, node: NodeId): Absence {
  const removal = state.removals.get(node);
  const absence: Absence = {};
  if (removal?.heardAtUs != null) absence.heardAtUs = removal.heardAtUs;
  if (removal?.ownTerm === state.durable.term) absence.removedInTerm = true;
  if (isGone(state, node, removal?.bootId ?? null)) absence.gone = true;
  if (
    state.isOtherPoweredOff === true &&
    state.durable.other?.node === node &&
    state.durable.other.is === "off"
  )
    absence.isOff = true;
  return absence;
}

/**
 * On the master, a key that changes when a removed node is joined again or known to be gone. The actuator must learn
 * that at once, because the node's VMs wait for it.
 */
export function absencesKey(state: QuorumState): string {
  let key = "";
  if (state.wonTerm !== state.durable.term) return key;
  for (const [node, { bootId }] of state.removals) {
    if (isGone(state, node, bootId)) key += `${node} gone,`;
    else if (state.peerStates.get(node)?.state === "joined") key += `${node} joined,`;
  }
  return key;
}

function isGone(state: QuorumState, node: NodeId, memberBootId: string | null): boolean {
  const { durable } = state;
  const voterState = state.peers.get(node)?.ballot;
  const bootId = node === durable.node ? state.bootId : voterState?.name.bootId;
  if (memberBootId !== null && bootId !== undefined && bootId !== memberBootId) return true;
  if (voterState?.leaving === true || state.peerStates.get(node)?.state === "left") return true;
  // In a two-host cluster, `off` is also set when the other host has only lost its stored votes.
  return durable.other?.node === node && durable.other.is === "off" && voterState?.amnesic !== true;
}
