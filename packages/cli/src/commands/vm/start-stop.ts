/** `quorate vm start` and `quorate vm stop`. */
import { type NodeId, QuorateError, quotedForShell } from "@quorate/contracts";
import { ASK_LIMIT_MS, type NodeDirs, type VmKnowledge, type VmLine } from "@quorate/queries";
import { type Bus, issuer } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { someNames } from "../rules/rule-rows.ts";
import {
  askToForceOff,
  ForcedStops,
  hasOlderMaster,
  limitNotes,
  notWithdrawnNotes,
  refuseForceOnOlderHosts,
} from "./forced-stops.ts";
import { asFailure, stoppedAt } from "./outcomes.ts";
import { pendingJson } from "./pending.ts";
import { requireNamesOrAll, type Selection, selectVms } from "./select-vms.ts";
import { startStopText } from "./start-stop-text.ts";
import { prepareCommand, withVms } from "./vms.ts";
import { reachedText, untilWanted, type WaitOptions } from "./wait.ts";
import { isActive, isStopPending, type Wanted } from "./wanted-state.ts";

export async function startOrStop(
  paths: NodeDirs,
  names: readonly string[],
  { wanted, all, wait }: { wanted: Wanted; all: boolean; wait: WaitOptions | null },
): Promise<CommandResult> {
  requireNamesOrAll(wanted === "running" ? "start" : "stop", names, all);
  return withVms(paths, async (bus, { nodeId }) => {
    const selection = await selectVms(bus, nodeId, all ? "all" : names);
    const { known, lines } = selection;
    const isSingle = names.length === 1;
    const jsonOf = (machines: readonly object[]) => (isSingle ? machines[0] : { machines });
    if (wait !== null && lines.length > 0) {
      const { machines, reached } = await reachWanted(bus, nodeId, selection, wanted, wait);
      return { json: jsonOf(machines), text: reachedText(reached) };
    }
    const sent = await sendWanted(bus, nodeId, selection, wanted);
    const restarts = wanted === "running" ? restartingIn(selection) : [];
    const withdrawn = hasOlderMaster(known) ? [] : await withdrawRestarts(bus, nodeId, restarts);
    const unstopped = lines.filter((line) => isStopPending(line) || withdrawn.includes(line.vm));
    const limits =
      wanted === "stopped"
        ? limitNotes(known, lines)
        : notWithdrawnNotes(known, unstopped) +
          (hasOlderMaster(known) ? restarts.map(keptRestartNote).join("") : "");
    return { json: jsonOf(sent), text: startStopText(known, sent, { wanted, isSingle, withdrawn }) + limits };
  });
}

/** Sends the command, and waits until it is carried out. Throws QuorateError. */
export async function reachWanted(
  bus: Bus,
  nodeId: NodeId,
  selection: Selection,
  wanted: Wanted,
  wait: WaitOptions,
) {
  const { known: before, lines } = selection;
  if (wanted === "running") refusePendingStops(lines);
  if (wait.force === true) refuseForceOnOlderHosts(before, lines);
  const sent = await sendWanted(bus, nodeId, selection, wanted);
  if (wanted === "stopped" && wait.force !== true) wait.progress(limitNotes(before, lines));
  const forced = new ForcedStops(before);
  const whyNotYet = async (known: VmKnowledge, line: VmLine) => {
    wait.progress(forced.news(known, line.vm));
    if (wait.force === true && line.wanted === "stopped") await askToForceOff(bus, known, line);
    return null;
  };
  const vms = sent.map(({ vm }) => vm);
  const next =
    wanted === "running" || !lines.some(isActive)
      ? "To follow it: quorate vm list"
      : `To withdraw it: quorate vm start ${lines
          .filter(isActive)
          .map(({ vm }) => quotedForShell(vm))
          .join(" ")}`;
  const stays =
    wait.force === true
      ? "The stop stays in effect, but --force has to be repeated."
      : "The command is stored, and stays in effect.";
  const hint = `${stays} ${next}`;
  const reached = await untilWanted(bus, nodeId, { vms, wanted, hint, whyNotYet }, wait);
  const machines = sent.map(({ vm, node }) => ({
    vm,
    node: reached.get(vm) ?? node,
    wanted,
    ...forced.json(vm),
  }));
  return { machines, reached };
}

function keptRestartNote(vm: string): string {
  return `warning: The master has an older version, which cannot withdraw the restart of ${vm}. That goes on.\n`;
}

/** Only the master knows of a restart, or of a move by one. */
function restartingIn({ known, lines }: Selection): string[] {
  const restarting = new Set(
    known.master?.table.flatMap(({ vm, isRestarting }) => (isRestarting === true ? vm : [])),
  );
  return lines.map(({ vm }) => vm).filter((vm) => restarting.has(vm));
}

/** Returns the VMs whose restart the master has withdrawn. */
async function withdrawRestarts(bus: Bus, nodeId: NodeId, vms: string[]): Promise<string[]> {
  if (vms.length === 0) return [];
  const { leader } = (await bus.request("quorum-evaluator", "status", nodeId, {}, ASK_LIMIT_MS)).quorum;
  // A master that has changed knows nothing of the restart any more.
  if (leader === null) return vms;
  const withdrawn = [];
  for (const vm of vms) {
    const asked = bus.request(
      "failover-actuator",
      "machine-cancel-move",
      leader,
      { vm, by: issuer() },
      ASK_LIMIT_MS,
    );
    const refusal = await asked.then(() => null, asFailure);
    // That is the answer for a failed guest, and for one that has ended meanwhile. Both are about to start.
    if (refusal === null) withdrawn.push(vm);
    else if (refusal.code !== "MACHINE_BUSY") throw refusal;
  }
  return withdrawn;
}

/** Ends at the first VM whose command fails. Throws QuorateError. */
async function sendWanted(bus: Bus, nodeId: NodeId, { lines: inOrder }: Selection, wanted: Wanted) {
  // The master holds a VM back only for those whose command it already has.
  const chosen = wanted === "running" ? inOrder : inOrder.toReversed();
  const machines: { vm: string; node: number; wanted: Wanted; pending?: true }[] = [];
  const commands = chosen.map((line) => ({
    ...line,
    send: prepareCommand(bus, nodeId, line.vm, { wanted }),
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
    `Without --wait, this command withdraws the stop. Or wait for it first: quorate vm stop --wait ${vms.map(quotedForShell).join(" ")}`,
  );
}
