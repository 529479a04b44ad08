import type { NodeId } from "@quorate/contracts";
import { ASK_LIMIT_MS } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";

/** Returns the hosts that are not members, or null without a master. Only the master lists them, so it is asked. */
export async function awayHosts(bus: Bus): Promise<NodeId[] | null> {
  const quorumOn = async (node: NodeId) =>
    (await bus.request("quorum-evaluator", "status", node, {}, ASK_LIMIT_MS)).quorum;
  const own = await quorumOn(bus.nodeId);
  if (own.leader === null) return null;
  const { fences } = own.leader === bus.nodeId ? own : await quorumOn(own.leader);
  return fences.map(({ node }) => node).filter((node) => node !== own.witness);
}
