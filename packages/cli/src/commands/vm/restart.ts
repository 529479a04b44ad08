/** `quorate vm restart`. The master carries it out and the wanted state stays, so no end of this process leaves a VM off. */
import {
  isSameJson,
  type NodeId,
  type PlacementName,
  printable,
  QuorateError,
  quotedForShell,
} from "@quorate/contracts";
import {
  ASK_LIMIT_MS,
  fetchNamedVms,
  linesOf,
  type NodeDirs,
  stateText,
  stopNotes,
  type VmKnowledge,
  type VmLine,
} from "@quorate/queries";
import { type Bus, issuer } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import {
  askToForceOff,
  ForcedStops,
  limitNotes,
  placementOf,
  refuseForceOnOlderHosts,
} from "./forced-stops.ts";
import { asFailure, stoppedAt } from "./outcomes.ts";
import { requireNamesOrAll, selectVms } from "./select-vms.ts";
import { lineOf, withVms } from "./vms.ts";
import { reachedText, untilWanted, type WaitOptions } from "./wait.ts";
import { isActive } from "./wanted-state.ts";

export async function restartVms(
  paths: NodeDirs,
  names: readonly string[],
  { all, wait }: { all: boolean; wait: WaitOptions },
): Promise<CommandResult> {
  requireNamesOrAll("restart", names, all);
  return withVms(paths, async (bus, { nodeId }) => {
    const { known, lines: selected } = await selectVms(bus, nodeId, all ? "all" : names);
    const lines = all ? selected.filter(({ wanted }) => wanted === "running") : selected;
    for (const line of lines) requireRunning(known, line);
    if (wait.force === true) refuseForceOnOlderHosts(known, lines);
    const forced = new ForcedStops(known);
    const vms = lines.map(({ vm }) => vm);
    const machines = [];
    // One at a time, so that a bad definition or update takes down only one VM.
    for (const vm of vms) {
      const reached = await restart(bus, nodeId, vm, wait, forced).catch(asFailure);
      if (reached instanceof QuorateError) throw vms.length === 1 ? reached : stoppedAt(reached, vms, vm);
      wait.progress(reachedText(reached));
      machines.push({ vm, node: reached.get(vm), ...forced.json(vm) });
    }
    return {
      json: names.length === 1 ? machines[0] : { machines },
      text: vms.length === 0 ? "There is no VM to restart.\n" : "",
    };
  });
}

async function restart(bus: Bus, nodeId: NodeId, vm: string, wait: WaitOptions, forced: ForcedStops) {
  const before = await fetchNamedVms(bus, nodeId, [vm]);
  const first = lineOf(linesOf(before), vm);
  const placement = requireRunning(before, first);
  // The master would refuse the order if the guest is being shut down with its host.
  if (wait.force !== true || first.stopping === undefined) await order(bus, nodeId, vm, placement);
  wait.progress(`Restarting ${printable(vm)}.\n${wait.force === true ? "" : limitNotes(before, [first])}`);
  let wasOrdered = false;
  const whyNotYet = async (known: VmKnowledge, line: VmLine) => {
    wait.progress(forced.news(known, vm));
    if (known.master === null || !isSameJson(placementOf(known, line), placement)) return null;
    if (wait.force === true) await askToForceOff(bus, known, line);
    const isOrdered = known.master.table.some((each) => each.vm === vm && each.isRestarting === true);
    wasOrdered ||= isOrdered;
    if (
      wasOrdered &&
      !isOrdered &&
      known.master.refusedMoves?.some((each) => each.vm === vm && each.isCancelled === true)
    )
      throw new QuorateError(
        "MACHINE_BUSY",
        `The restart of ${vm} was withdrawn while this command waited.`,
        `See by whom: quorate why vm:${quotedForShell(vm)}`,
      );
    // It would arrive under a new placement, as after a restart.
    if (!isOrdered && line.movingTo !== null)
      throw new QuorateError(
        "MACHINE_BUSY",
        `${vm} is being moved to node ${line.movingTo} instead of restarted.`,
        `Afterwards, repeat: quorate vm restart ${quotedForShell(vm)}`,
      );
    // A new master does not know of the order. Its refusal is not final, because the shutdown may have begun.
    const refusal = isOrdered ? null : await order(bus, nodeId, vm, placement).catch(asFailure);
    if (!isActive(line)) return null;
    return refusal instanceof QuorateError
      ? `it still runs, and the order was not accepted again: ${refusal.message}`
      : (stopNotes(line, line.stopping)[0] ?? "its guest has not shut down yet");
  };
  const hint = `A restart that has begun continues. While the guest still runs, this withdraws it: quorate vm start ${quotedForShell(vm)}`;
  return untilWanted(bus, nodeId, { vms: [vm], wanted: "running", whyNotYet, hint }, wait);
}

function requireRunning(known: VmKnowledge, line: VmLine): PlacementName {
  const { vm, state, wanted } = line;
  const placement = placementOf(known, line);
  if (wanted === "running" && (state === "running" || line.stopping !== undefined) && placement !== null)
    return placement;
  const [why, hint] =
    wanted === "running"
      ? [`its state is ${stateText(state)}`, "See: quorate vm show"]
      : ["its wanted state is stopped", "To start it: quorate vm start"];
  throw new QuorateError(
    "MACHINE_NOT_RUNNING",
    `${vm} is not restarted: ${why}.`,
    `${hint} ${quotedForShell(vm)}`,
  );
}

async function order(bus: Bus, nodeId: NodeId, vm: string, placement: PlacementName): Promise<void> {
  const { leader } = (await bus.request("quorum-evaluator", "status", nodeId, {}, ASK_LIMIT_MS)).quorum;
  if (leader === null)
    throw new QuorateError(
      "NOT_MASTER",
      `${vm} is not restarted: there is no master at present.`,
      "See: quorate status",
    );
  const request = { vm, placement, by: issuer() };
  await bus
    .request("failover-actuator", "machine-restart-instance", leader, request, ASK_LIMIT_MS)
    .catch((error: unknown) => {
      if (asFailure(error).code !== "BUS_UNREACHABLE") throw error;
      throw new QuorateError(
        "BUS_UNREACHABLE",
        `${vm} is not restarted: the master, node ${leader}, cannot be reached or runs an older version.`,
        "See `quorate status`. An older master needs: quorate upgrade",
      );
    });
}
