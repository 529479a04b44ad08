import type { Issuer, NodeId } from "@quorate/contracts";
import type { OffProof, RelocatorState, RelocatorContext } from "./state.ts";
import { indexOf } from "../cluster/vm-index.ts";
import { ungatedHolders } from "./queries.ts";

/**
 * Proofs that a host is off, for VMs that an expired lease alone does not fence (INV-3 beyond the gates). A proof
 * is void once the host returns or is heard at all (ADR 18). stored-proofs.ts passes it on to later masters.
 */

/** Returns why this host cannot be considered off, or null if no reason is known. */
export function whyNotOff(state: RelocatorState, node: NodeId, nowUs: number): string | null {
  const { config, quorumStatus, masterState } = state;
  if (quorumStatus === null || masterState === null || nowUs >= quorumStatus.masterLeaseEndUs)
    return "This node is not the master at present.";
  if (node === config.node) return `Node ${node} is the master, and it is running.`;
  if (quorumStatus.members.includes(node)) return `Node ${node} is a member of the cluster, so it is on.`;
  const fence = quorumStatus.fences.find((each) => each.node === node);
  if (fence === undefined) {
    const isAwaited = !config.nodes.includes(node) && ungatedHolders(indexOf(state.cluster)).includes(node);
    if (!isAwaited) return `Node ${node} has not dropped out of the cluster.`;
  } else if (fence.verdict !== "yes" || fence.atUs === null)
    return `Node ${node} is not fenced yet, so it may still run VMs.`;
  const heardAtUs = state.heardAtUs[node];
  if (heardAtUs === undefined || nowUs - heardAtUs >= config.tokenUs) return null;
  return `Node ${node} was heard ${Math.round((nowUs - heardAtUs) / 1000)} ms ago, so it is on.`;
}

/** Accepts an operator's confirmation that a host is off. */
export function confirmOff(
  context: RelocatorContext,
  { node, by }: { node: NodeId; by?: Issuer | undefined },
): void {
  const { state, masterState, nowUs } = context;
  if (whyNotOff(state, node, nowUs) !== null) return;
  prove(context, node, "operator");
  const message = `Node ${node} is off, as an operator confirmed: its VMs may be started elsewhere.`;
  context.recordReason("HOST_OFF_CONFIRMED", message, { node, term: masterState.term }, by);
}

/** Notes that a host is off, so that it is fenced for ungated VMs too. Returns false, and notes nothing, before its fence. */
export function prove(
  context: RelocatorContext,
  node: NodeId,
  source: OffProof["source"],
  origin: Pick<OffProof, "isInherited"> = {},
): boolean {
  const fencedAtUs = fenceOf(context, node);
  if (fencedAtUs === null) return false;
  context.masterState.proofs[node] = { source, atUs: context.nowUs, fencedAtUs, ...origin };
  return true;
}

/** Drops proofs that have become void. It must run before any decision. */
export function reviewProofs(context: RelocatorContext): void {
  const { masterState } = context;
  for (const [name, proof] of Object.entries(masterState.proofs)) {
    const node = Number(name);
    const why = whyVoid(context, node, proof);
    if (why === null) continue;
    delete masterState.proofs[node];
    context.recordReason("HOST_OFF_VOID", `Node ${node} no longer counts as off: ${why}.`, { node });
  }
}

function whyVoid(context: RelocatorContext, node: NodeId, proof: OffProof): string | null {
  if (context.quorumStatus.members.includes(node)) return "it is a member again";
  if (fenceOf(context, node) !== proof.fencedAtUs) return "it was back for a moment";
  return (context.state.heardAtUs[node] ?? 0) > proof.atUs ? "it was heard" : null;
}

/**
 * Returns when the host was fenced, or null if it is not. A host that was removed from the node list was fenced before
 * that, and gets 0.
 */
function fenceOf({ state, quorumStatus }: RelocatorContext, node: NodeId): number | null {
  const fence = quorumStatus.fences.find((each) => each.node === node);
  if (fence === undefined) return state.config.nodes.includes(node) ? null : 0;
  return fence.verdict === "yes" ? fence.atUs : null;
}
