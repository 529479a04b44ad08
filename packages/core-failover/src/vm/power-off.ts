import type { Issuer, NodeId } from "@quorate/contracts";
import type { OffProof, RelocatorState, RelocatorTurn } from "./relocator-state.ts";
import { knownOf, ungatedKeepers } from "./survey.ts";

/**
 * Proofs that a host is off, for machines that a lapsed lease alone does not fence (INV-3 beyond the gates). A proof
 * lives in the reign and nowhere else: whoever leads next has to be told anew, because a host that was off may have been
 * switched on where nobody saw it. It dies with the host's return, or with any sign of life. See ADR 18.
 */

/** What speaks against taking this host for off; null when nothing is known to. */
export function whyNotOff(state: RelocatorState, node: NodeId, nowUs: number): string | null {
  const { config, judgement, masterState } = state;
  if (judgement === null || masterState === null || nowUs >= judgement.masterLeaseEndUs)
    return "This node is not the master at present.";
  if (node === config.node) return `Node ${node} is the master, and it is running.`;
  if (judgement.members.includes(node)) return `Node ${node} is a member of the cluster, so it is on.`;
  const fence = judgement.fences.find((each) => each.node === node);
  if (fence === undefined) {
    const isAwaited = !config.nodes.includes(node) && ungatedKeepers(knownOf(state)).includes(node);
    if (!isAwaited) return `Node ${node} was not removed from the cluster.`;
  } else if (fence.verdict !== "yes" || fence.atUs === null)
    return `Node ${node} is not fenced yet, so it may still run VMs.`;
  const heardAtUs = state.heardAtUs[node];
  if (heardAtUs === undefined || nowUs - heardAtUs >= config.tokenUs) return null;
  return `Node ${node} was heard ${Math.round((nowUs - heardAtUs) / 1000)} ms ago, so it is on.`;
}

/** Takes an operator's word. */
export function confirmOff(
  turn: RelocatorTurn,
  { node, by }: { node: NodeId; by?: Issuer | undefined },
): void {
  const { state, masterState, nowUs } = turn;
  if (whyNotOff(state, node, nowUs) !== null) return;
  prove(turn, node, "operator");
  const message = `Node ${node} is off, as an operator confirmed: its VMs may be started elsewhere.`;
  turn.say("HOST_OFF_CONFIRMED", message, { node, term: masterState.term }, by);
}

/** From now on what no gate holds is over there as well. */
export function prove(turn: RelocatorTurn, node: NodeId, witness: OffProof["witness"]): void {
  const fencedAtUs = fenceOf(turn, node);
  if (fencedAtUs !== null) turn.masterState.proofs[node] = { witness, atUs: turn.nowUs, fencedAtUs };
}

/** Drops what is proved no longer, before anything is decided. A new mastership has none to begin with. */
export function reviewProofs(turn: RelocatorTurn): void {
  const { masterState } = turn;
  for (const [name, proof] of Object.entries(masterState.proofs)) {
    const node = Number(name);
    const why = whyVoid(turn, node, proof);
    if (why === null) continue;
    delete masterState.proofs[node];
    turn.say("HOST_OFF_VOID", `Node ${node} no longer counts as off: ${why}.`, { node });
  }
}

function whyVoid(turn: RelocatorTurn, node: NodeId, proof: OffProof): string | null {
  if (turn.judgement.members.includes(node)) return "it is a member again";
  if (fenceOf(turn, node) !== proof.fencedAtUs) return "it was back for a moment";
  return (turn.state.heardAtUs[node] ?? 0) > proof.atUs ? "it was heard" : null;
}

/** When the host was fenced; null while it isn't. One that has left the node list was, some time before. */
function fenceOf({ state, judgement }: RelocatorTurn, node: NodeId): number | null {
  const fence = judgement.fences.find((each) => each.node === node);
  if (fence === undefined) return state.config.nodes.includes(node) ? null : 0;
  return fence.verdict === "yes" ? fence.atUs : null;
}
