/** `quorate vm start` and `quorate vm stop`. */
import { type NodeId, QuorateError, quotedForShell } from "@quorate/contracts";
import type { NodeDirs, VmLine } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { someNames } from "../rules/rule-rows.ts";
import { stoppedAt } from "./outcomes.ts";
import { pendingJson } from "./pending.ts";
import { requireNamesOrAll, type Selection, selectVms } from "./select-vms.ts";
import { startStopText } from "./start-stop-text.ts";
import { prepareCommand, withVms } from "./vms.ts";
import { reachedText, untilWanted, type WaitOptions } from "./wait.ts";
import { isStopPending, type Wanted } from "./wanted-state.ts";

export async function startOrStop(
  paths: NodeDirs,
  names: readonly string[],
  { wanted, all, wait }: { wanted: Wanted; all: boolean; wait: WaitOptions | null },
): Promise<CommandResult> {
  requireNamesOrAll(wanted === "running" ? "start" : "stop", names, all);
  return withVms(paths, async (bus, { nodeId }) => {
    const selection = await selectVms(bus, nodeId, all ? "all" : names);
    if (wait !== null && wanted === "running") refusePendingStops(selection.lines);
    const sent = await sendWanted(bus, nodeId, selection, wanted);
    const isSingle = names.length === 1;
    const jsonOf = (machines: readonly object[]) => (isSingle ? machines[0] : { machines });
    if (wait === null || sent.length === 0)
      return { json: jsonOf(sent), text: startStopText(selection.known, sent, { wanted, isSingle }) };
    const hint = "The command is stored, and stays in effect. To follow it: quorate vm list";
    const reached = await untilWanted(bus, nodeId, { vms: sent.map(({ vm }) => vm), wanted, hint }, wait);
    return {
      json: jsonOf(sent.map(({ vm, node }) => ({ vm, node: reached.get(vm) ?? node, wanted }))),
      text: reachedText(reached),
    };
  });
}

/** Ends at the first VM whose command fails. Throws QuorateError. */
async function sendWanted(bus: Bus, nodeId: NodeId, { known, lines: inOrder }: Selection, wanted: Wanted) {
  // The master holds a VM back only for those whose command it already has.
  const chosen = wanted === "running" ? inOrder : inOrder.toReversed();
  const machines: { vm: string; node: number; wanted: Wanted; pending?: true }[] = [];
  const commands = chosen.map((line) => ({
    ...line,
    send: prepareCommand(bus, nodeId, known, line, { wanted }),
  }));
  // A VM that is as wanted gets the command too, because that clears its count of restarts.
  for (const { vm, keeper, send } of commands) {
    const recorded = await send().catch((error: unknown) => {
      if (!(error instanceof QuorateError) || chosen.length === 1) throw error;
      throw stoppedAt(
        error,
        chosen.map((each) => each.vm),
        vm,
      );
    });
    machines.push({ vm, node: recorded?.node ?? keeper, wanted, ...pendingJson(recorded) });
  }
  return machines;
}

/** A guest that is shutting down is still reported as running, so the wait would end just before the guest does. */
function refusePendingStops(lines: readonly VmLine[]): void {
  const vms = lines.filter(isStopPending).map(({ vm }) => vm);
  if (vms.length === 0) return;
  throw new QuorateError(
    "MACHINE_BUSY",
    `The shutdown of ${someNames(vms)} has not finished. Nothing was changed.`,
    `Wait for it first: quorate vm stop --wait ${vms.map(quotedForShell).join(" ")}`,
  );
}
