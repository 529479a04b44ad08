import { type PlannedMove, QuorateError } from "@quorate/contracts";
import { diskMovesText, withDiskMoves } from "@quorate/maintenance";
import { ASK_LIMIT_MS, type NodeDirs, parseConfiguration } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { undrain } from "../node/drain.ts";
import { linesText } from "../replication/dialogue.ts";
import { nodeNamed, withVms } from "../vm/vms.ts";
import { fetchPlan, makeMoves, moveLines, stayLines } from "./planned-moves.ts";

/** Ends a node's drain, and live-migrates back the VMs that left it in a drain. It may be repeated. */
export async function undrainAndBringBack(
  paths: NodeDirs,
  nodeArg: string,
  { leaveLocal, progress }: { leaveLocal: boolean; progress: (text: string) => void },
): Promise<CommandResult> {
  const node = await withVms(paths, async (bus, { nodeId }) => {
    return nodeNamed(bus, nodeId, nodeArg);
  });
  const undrained = await undrain(paths, nodeArg);
  progress(undrained.text);
  const plan = async (bus: Bus) => {
    const { moves, stays } = await fetchPlan(bus, { cause: "undrain", node, withDisks: !leaveLocal });
    return { moves, stays, ofDisks: await diskLines(bus, moves) };
  };
  const { moves, stays, ofDisks } = await withVms(paths, plan).catch((error: unknown) => {
    if (!(error instanceof QuorateError) || !undrained.json.changed) throw error;
    throw new QuorateError(error.code, `The drain of node ${node} has ended. ${error.message}`, error.hint);
  });
  progress(linesText([...moveLines(moves), ...ofDisks]));
  const made = await makeMoves(paths, "undrain", moves, progress);
  const json = { ...undrained.json, moves, stays, ...made.json };
  if (moves.length + stays.length === 0) {
    const text = `Nothing is brought back: no VM on another host is known to have left node ${node} in a drain. To fill it: quorate rebalance\n`;
    return { json, text };
  }
  const again = `When that has changed, run this again, or move one yourself, with any local disks: quorate vm move NAME ${node} --with-disks`;
  const left = stays.length === 0 ? "" : linesText([...stayLines(stays), again]);
  return { ...made, json, text: made.text + left };
}

/** Gives the size and the time of the moves with disks. One that would be refused does not count, and says why in its turn. */
async function diskLines(bus: Bus, moves: readonly PlannedMove[]): Promise<string[]> {
  const local = moves.filter(({ withDisks }) => withDisks === true);
  if (local.length === 0) return [];
  const { text } = await bus.request("config-distributor", "status", bus.nodeId, {}, ASK_LIMIT_MS);
  const { machines } = parseConfiguration(text, "running.conf").config;
  const planned = await withDiskMoves(
    bus,
    local.map(({ vm, to, why }) => ({ vm, how: "live", why, disksTo: [to] })),
  );
  const size = diskMovesText(planned, machines?.migrationBandwidthMibPerS);
  return size === null ? [] : [`${size} After Ctrl-C, no further VM is moved.`];
}
