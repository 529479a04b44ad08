/** `quorate vm restart`. The master carries out each restart, so no end of this process leaves a VM off (ADR 112). */
import { QuorateError, quotedForShell, stoppedAt } from "@quorate/contracts";
import { refuseOverruledRestart } from "@quorate/core-vm";
import {
  isActive,
  type NodeDirs,
  restartProgress,
  stopNotes,
  type VmKnowledge,
  type VmLine,
} from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { askToForceOff, ForcedStops } from "./forced-stops.ts";
import { asFailure } from "./outcomes.ts";
import { requireNamesOrAll, selectVms } from "./select-vms.ts";
import { outcomeText, sendCommand } from "./send-command.ts";
import { withVms } from "./vms.ts";
import { reachedText, untilWanted, type WaitOptions } from "./wait.ts";

export async function restartVms(
  paths: NodeDirs,
  names: readonly string[],
  { all, wait }: { all: boolean; wait: WaitOptions },
): Promise<CommandResult> {
  requireNamesOrAll("restart", names, all);
  return withVms(paths, async (bus, { nodeId }) => {
    const { known, lines } = await selectVms(bus, nodeId, all ? "all" : names);
    const vms = lines.filter(({ wanted }) => !all || wanted === "running").map(({ vm }) => vm);
    const forced = new ForcedStops(known);
    const machines = [];
    // One at a time, so that a bad definition or update takes down only one VM.
    for (const vm of vms) {
      const isFirst = vm === vms[0];
      const reached = await restart(bus, vm, isFirst ? vms.slice(1) : [], wait, forced).catch(asFailure);
      if (reached instanceof QuorateError) {
        // This refusal may be about any of the VMs, and names it.
        const isRefusedAsWhole = isFirst && reached.code === "MACHINE_NOT_RUNNING";
        throw vms.length === 1 || isRefusedAsWhole ? reached : stoppedAt(reached, vms, vm);
      }
      wait.progress(reachedText(reached));
      machines.push({ vm, node: reached.get(vm), ...forced.json(vm) });
    }
    return {
      json: names.length === 1 ? machines[0] : { machines },
      text: vms.length === 0 ? "There is no VM to restart.\n" : "",
    };
  });
}

async function restart(bus: Bus, vm: string, later: string[], wait: WaitOptions, forced: ForcedStops) {
  const { force, progress } = wait;
  const { restarted, ...answer } = await sendCommand(bus, { kind: "restart", vm, later, force });
  progress(outcomeText(answer));
  // With --force, a guest that is stopping already gets no order, so the master may still show an earlier withdrawal.
  let wasOrdered = force !== true;
  const whyNotYet = async (known: VmKnowledge, line: VmLine) => {
    progress(forced.news(known, vm));
    const stage = restarted === undefined ? "ended" : restartProgress(known, line, restarted);
    if (stage === "unknown" || stage === "ended") return null;
    if (force === true) await askToForceOff(bus, known, line);
    wasOrdered ||= stage === "ordered";
    refuseOverruledRestart(line, {
      isWithdrawn: stage === "withdrawn" && wasOrdered,
      isMoving: stage === "moving",
    });
    // An order is only in the master's memory. A new master's refusal is not final, because the shutdown may have begun.
    const refusal =
      stage === "lost"
        ? await sendCommand(bus, { kind: "restart", vm, placement: restarted }).catch(asFailure)
        : null;
    if (!isActive(line)) return null;
    return refusal instanceof QuorateError
      ? `${vm}: it still runs, and the order was not accepted again: ${refusal.message}`
      : `${vm}: ${stopNotes(line, line.stopping)[0] ?? "its guest has not shut down yet"}`;
  };
  const hint = `A restart that has begun continues. While the guest still runs, this withdraws it: quorate vm start ${quotedForShell(vm)}`;
  return untilWanted(bus, bus.nodeId, { vms: [vm], wanted: "running", whyNotYet, hint }, wait);
}
