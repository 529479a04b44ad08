import { QuorateError } from "@quorate/contracts";
import type { NodeDirs } from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import { undrain } from "../node/drain.ts";
import { linesText } from "../replication/dialogue.ts";
import { nodeNamed, withVms } from "../vm/vms.ts";
import { fetchPlan, makeMoves, moveLines, stayLines } from "./planned-moves.ts";

/** Ends a node's drain, and live-migrates back the VMs that left it in a drain. It may be repeated. */
export async function undrainAndBringBack(
  paths: NodeDirs,
  nodeArg: string,
  progress: (text: string) => void,
): Promise<CommandResult> {
  const node = await withVms(paths, async (bus, { nodeId }) => {
    return nodeNamed(bus, nodeId, nodeArg);
  });
  const undrained = await undrain(paths, nodeArg);
  progress(undrained.text);
  const { moves, stays } = await withVms(paths, (bus) => fetchPlan(bus, { cause: "undrain", node })).catch(
    (error: unknown) => {
      if (!(error instanceof QuorateError) || !undrained.json.changed) throw error;
      throw new QuorateError(error.code, `The drain of node ${node} has ended. ${error.message}`, error.hint);
    },
  );
  progress(linesText(moveLines(moves)));
  const made = await makeMoves(paths, "undrain", moves, progress);
  const json = { ...undrained.json, moves, stays, ...made.json };
  if (moves.length + stays.length === 0) {
    const text = `Nothing is brought back: no VM on another host is known to have left node ${node} in a drain. To fill it: quorate rebalance\n`;
    return { json, text };
  }
  const again = `When that has changed, run this again, or move one yourself: quorate vm move NAME ${node}`;
  const left = stays.length === 0 ? "" : linesText([...stayLines(stays), again]);
  return { ...made, json, text: made.text + left };
}
