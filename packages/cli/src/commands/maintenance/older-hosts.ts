import { MAINTENANCE_FEATURE, nullIfExpected, QuorateError } from "@quorate/contracts";
import { ASK_LIMIT_MS } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";

/** Throws QuorateError UNSAFE if a member runs a version that would ignore the run. */
export async function refuseOlderMembers(bus: Bus): Promise<void> {
  const { quorum } = await bus.request("quorum-evaluator", "status", bus.nodeId, {}, ASK_LIMIT_MS);
  if (quorum.quorate === "no") return;
  const answers = quorum.view.members.map(async ({ node }) => {
    const answer = await bus
      .request("failover-actuator", "status", node, {}, ASK_LIMIT_MS)
      .catch(nullIfExpected);
    return answer === null || answer.features?.includes(MAINTENANCE_FEATURE) === true ? [] : [node];
  });
  const older = (await Promise.all(answers)).flat();
  if (older.length === 0) return;
  const message = `An older version of Quorate runs on node ${older.join(", node ")}. Nothing was changed.`;
  throw new QuorateError("UNSAFE", message, "Upgrade all hosts first. See: quorate upgrade --help");
}
