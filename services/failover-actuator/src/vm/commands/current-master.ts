import { type NodeId, QuorateError } from "@quorate/contracts";
import { ASK_LIMIT_MS } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";

/** Throws QuorateError NOT_MASTER with this message if there is no master. */
export async function currentMaster(bus: Bus, refusal: string): Promise<NodeId> {
  const { leader } = (await bus.request("quorum-evaluator", "status", bus.nodeId, {}, ASK_LIMIT_MS)).quorum;
  if (leader === null) throw new QuorateError("NOT_MASTER", refusal, "See: quorate status");
  return leader;
}
