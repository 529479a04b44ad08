/** `quorate vm start` and `quorate vm stop`. */
import { quotedForShell } from "@quorate/contracts";
import { isActive, type NodeDirs, type VmKnowledge, type VmLine } from "@quorate/queries";
import { type Bus, repeatIfUnanswered } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { linesText } from "../replication/dialogue.ts";
import { askToForceOff, ForcedStops } from "./forced-stops.ts";
import { pendingJson, pendingText } from "./pending.ts";
import { requireNamesOrAll, type Selection, selectVms } from "./select-vms.ts";
import { outcomeText, sendCommand } from "./send-command.ts";
import { withVms } from "./vms.ts";
import { reachedText, untilWanted, type WaitOptions } from "./wait.ts";
import type { Wanted } from "./wanted-state.ts";

export async function startOrStop(
  paths: NodeDirs,
  names: readonly string[],
  { wanted, all, wait }: { wanted: Wanted; all: boolean; wait: WaitOptions | null },
): Promise<CommandResult> {
  requireNamesOrAll(wanted === "running" ? "start" : "stop", names, all);
  return withVms(paths, async (bus, { nodeId }) => {
    const selection = await selectVms(bus, nodeId, all ? "all" : names);
    if (selection.lines.length === 0) return { json: { machines: [] }, text: "Quorate manages no VMs.\n" };
    const isSingle = names.length === 1;
    const jsonOf = (machines: readonly object[]) => (isSingle ? machines[0] : { machines });
    if (wait !== null) {
      const { machines, reached } = await reachWanted(bus, selection, wanted, wait);
      return { json: jsonOf(machines), text: reachedText(reached) };
    }
    const answer = await sendWanted(bus, selection, wanted, { all });
    const pending = answer.machines.filter(({ isDone }) => !isDone);
    const pendingNote =
      isSingle || pending.length === 0
        ? pendingText(pending[0])
        : `This is recorded, not yet done, for ${pending.map(({ vm }) => vm).join(", ")}.\n`;
    return {
      json: jsonOf(
        answer.machines.map((each) => ({ vm: each.vm, node: each.node, wanted, ...pendingJson(each) })),
      ),
      text: outcomeText(answer, pendingNote),
    };
  });
}

/** Sends the command, and waits until it is carried out. Throws QuorateError. */
export async function reachWanted(bus: Bus, selection: Selection, wanted: Wanted, wait: WaitOptions) {
  const { known: before, lines } = selection;
  const { machines: sent, notes } = await sendWanted(bus, selection, wanted, {
    waits: true,
    force: wait.force,
  });
  if (wanted === "stopped") wait.progress(linesText(notes));
  const forced = new ForcedStops(before);
  const whyNotYet = async (known: VmKnowledge, line: VmLine) => {
    wait.progress(forced.news(known, line.vm));
    if (wait.force === true && line.wanted === "stopped") await askToForceOff(bus, known, line);
    return null;
  };
  const vms = sent.map(({ vm }) => vm);
  const active = lines.filter(isActive).map(({ vm }) => quotedForShell(vm));
  const next =
    wanted === "running" || active.length === 0
      ? "To follow it: quorate vm list"
      : `To withdraw it: quorate vm start ${active.join(" ")}`;
  const stays =
    wait.force === true
      ? "The stop stays in effect, but --force has to be repeated."
      : "The command is stored, and stays in effect.";
  const hint = `${stays} ${next}`;
  const reached = await untilWanted(bus, bus.nodeId, { vms, wanted, hint, whyNotYet }, wait);
  const machines = sent.map(({ vm, node }) => ({
    vm,
    node: reached.get(vm) ?? node,
    wanted,
    ...forced.json(vm),
  }));
  return { machines, reached };
}

function sendWanted(
  bus: Bus,
  { lines }: Selection,
  wanted: Wanted,
  { all, waits, force }: { all?: boolean; waits?: boolean; force?: boolean | undefined },
) {
  // The master holds a VM back only for those whose command it already has, so they are sent in the start order.
  const vms = lines.map(({ vm }) => vm);
  return repeatIfUnanswered(() =>
    sendCommand(
      bus,
      wanted === "running"
        ? { kind: "start", vms, all, waits }
        : { kind: "stop", vms: vms.toReversed(), all, force },
    ),
  );
}
