import { ASK_LIMIT_MS } from "@quorate/queries";
import type { NodeId } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";

/** A command waits for the master, for a quorum and for the VM's host, each of which has a shorter limit. */
export const COMMAND_LIMIT_MS = 20_000;

/** Undefined if there was nothing to store. */
export type Recorded = { readonly node: NodeId; readonly isDone: boolean } | undefined;

/** The `pending` field for `--json`. A completed command has none, so its output is the same as in earlier versions. */
export function pendingJson(recorded: Recorded): { pending?: true } {
  return recorded?.isDone === false ? { pending: true } : {};
}

export function pendingText(recorded: Recorded): string {
  if (recorded?.isDone !== false) return "";
  return `This is recorded, not yet done: a quorum has stored it, but node ${recorded.node} has not confirmed it.\n`;
}

/**
 * Returns the node to send a request for `node` to: `node` itself, unless it is out of the view. Then the local node
 * acts for it.
 */
export async function nodeToAsk(bus: Bus, own: NodeId, node: NodeId): Promise<NodeId> {
  if (node === own) return own;
  const { quorum } = await bus.request("quorum-evaluator", "status", own, {}, ASK_LIMIT_MS);
  return quorum.leader !== null && quorum.view.members.some((member) => member.node === node) ? node : own;
}
