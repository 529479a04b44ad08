import { type ClusterConfig, heartbeatSendersOf, QuorateError } from "@quorate/contracts";
import {
  type Bus,
  deleteRetiredKeys,
  keyTableDigest,
  retiredKeys,
  type ServiceContext,
  usableHostKeys,
} from "@quorate/runtime";

const ASK_LIMIT_MS = 1500;

/**
 * Deletes this host's former keys once every peer has the node list without them. They are kept for peers that missed a
 * rotation, but anyone who has a copy of one can pose as any peer to this host.
 */
export async function deleteUnneededKeys(
  bus: Bus,
  { keysDir, nodeId, logger }: ServiceContext,
  committed: ClusterConfig,
): Promise<void> {
  const listed = committed.nodes.find(({ id }) => id === nodeId)?.keys ?? [];
  if (retiredKeys(usableHostKeys(keysDir, nodeId), listed).length === 0) return;
  try {
    const { keys } = await bus.request("membership", "status", nodeId, {}, ASK_LIMIT_MS);
    const senders = heartbeatSendersOf(committed);
    if (keys?.table !== keyTableDigest(senders)) return;
    if (senders.every(({ id }) => id === nodeId || keys.agreeing.includes(id)))
      deleteRetiredKeys(keysDir, nodeId, listed);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    logger.debug({ code: error.code }, "this host's former keys are deleted later");
  }
}
