import { ASK_LIMIT_MS } from "@quorate/answers";
import type { NodeId } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";

/** A command waits for the master, for a quorum and for the VM's host, each of which has a shorter limit. */
export const COMMAND_LIMIT_MS = 20_000;

/** Undefined: the VM's host took the command directly, as long as not all hosts have the cluster's records. */
export type Recorded = { readonly node: NodeId; readonly isDone: boolean } | undefined;

/** For `--json`. It has no field for a command that is done, as before there was a difference. */
export function pendingJson(recorded: Recorded): { pending?: true } {
  return recorded?.isDone === false ? { pending: true } : {};
}

export function pendingText(recorded: Recorded): string {
  if (recorded?.isDone !== false) return "";
  return `This is recorded, not yet done: a quorum has stored it, but node ${recorded.node} has not confirmed it.\n`;
}

/** The node to ask on behalf of `node`: that one, unless it is out of the view and this one can act for it. */
export async function nodeToAsk(bus: Bus, own: NodeId, node: NodeId): Promise<NodeId> {
  if (node === own) return own;
  const { quorum } = await bus.request("quorum-evaluator", "status", own, {}, ASK_LIMIT_MS);
  if (quorum.leader !== null && quorum.view.members.some((member) => member.node === node)) return node;
  const { recorded } = await bus.request("failover-actuator", "machines", own, {}, ASK_LIMIT_MS);
  return recorded === undefined ? node : own;
}
