/** The revision on which a change of the configuration has to be based. */
import { type ConfigRef, type NodeId, QuorateError, type QuorumMessage } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";

const STATUS_LIMIT_MS = 1000;

/**
 * Returns the committed revision. Throws QuorateError if no master has announced it, or if this node has not fetched it
 * yet.
 */
export async function committedRevision(
  bus: Bus,
  nodeId: NodeId,
): Promise<{ base: ConfigRef; running: string }> {
  const {
    committed: base,
    stored,
    text,
  } = await bus.request("config-distributor", "status", nodeId, {}, STATUS_LIMIT_MS);
  if (base === null) {
    const answer = await bus
      .request("quorum-evaluator", "status", nodeId, {}, STATUS_LIMIT_MS)
      .catch(() => null);
    if (answer !== null) refuseWithoutQuorum(answer.quorum);
    throw new QuorateError(
      "NOT_MASTER",
      "The configuration cannot be changed now: there is no master, or it has just been elected.",
      "Try again in a few seconds. `quorate status` shows whether there is a master.",
    );
  }
  if (base.digest !== stored.digest) {
    throw new QuorateError(
      "CONFIG_STALE",
      `This node still has version ${stored.version} of the configuration; version ${base.version} is in force.`,
      "It is being fetched. Try again in a few seconds, or on the master.",
    );
  }
  return { base, running: text };
}

/** Throws QuorateError NOT_QUORATE if this node has no quorum. Unlike an election, that does not pass by waiting. */
export function refuseWithoutQuorum({ quorate, votes }: Pick<QuorumMessage, "quorate" | "votes">): void {
  if (quorate !== "no") return;
  throw new QuorateError(
    "NOT_QUORATE",
    `This node has no quorum (${votes.present} of ${votes.total} votes, ${votes.quorum} needed), so nothing can be changed from here.`,
    "Run this command on a node that has one. If none has, bring nodes or their network back: `quorate status` lists those that are missing.",
  );
}
