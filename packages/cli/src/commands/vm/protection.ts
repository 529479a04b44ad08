import { QuorateError } from "@quorate/contracts";
import { fetchNamedVms, linesOf, type NodeDirs } from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import { outcomeText, sendCommand } from "./send-command.ts";
import { lineOf, withVms } from "./vms.ts";

/** `quorate vm protect` and `unprotect`. */
export async function protectVms(
  paths: NodeDirs,
  typed: readonly string[],
  { all = false, isWanted }: { all?: boolean; isWanted: boolean },
): Promise<CommandResult> {
  const hint = `For example: quorate vm ${isWanted ? "protect" : "unprotect"} web1`;
  if (all === typed.length > 0) throw new QuorateError("USAGE", "Name VMs, or say --all.", hint);
  return withVms(paths, async (bus, { nodeId }) => {
    const lines = all ? [] : linesOf(await fetchNamedVms(bus, nodeId, typed));
    const names = all ? "all" : [...new Set(typed.map((name) => lineOf(lines, name).vm))];
    const answer = await sendCommand(bus, { kind: "protect", names, isWanted });
    const machines = answer.machines.map(({ vm, node }) => ({ vm, node, protected: isWanted }));
    return { json: { machines }, text: outcomeText(answer) };
  });
}
