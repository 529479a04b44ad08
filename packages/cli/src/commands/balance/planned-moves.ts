/** What `quorate rebalance` and `quorate node undrain --bring-back` share: the master's plan, and carrying it out. */
import { type MovePlan, type OptionalCause, type PlannedMove, QuorateError } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import type { MoveGoal } from "@quorate/core-vm";
import { failureJson, masterOf, type NodeDirs } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import { type CommandResult, failureText } from "../../output.ts";
import { moveVm } from "../vm/move.ts";

/** The master takes up to a quarter of a second for each move in the largest clusters. */
const PLAN_LIMIT_MS = 60_000;
/** A new master, or an undrain that has just been committed, needs a moment. */
const READY_LIMIT_MS = 5000;
const POLL_MS = 250;

/** Throws QuorateError MACHINE_BUSY if the master cannot plan at present. */
export async function fetchPlan(bus: Bus, goal: MoveGoal): Promise<MovePlan> {
  let refusal = { waits: "", hint: "" };
  const ask = async () => {
    const { node } = await masterOf(bus);
    const { plan } = await bus.request(
      "failover-actuator",
      "machine-plan-moves",
      node,
      { goal },
      PLAN_LIMIT_MS,
    );
    if ("moves" in plan) return plan;
    refusal = plan;
    return null;
  };
  const plan = await poll(ask, { everyMs: POLL_MS, limitMs: READY_LIMIT_MS });
  if (plan !== null) return plan;
  throw new QuorateError("MACHINE_BUSY", `No VM is moved, because ${refusal.waits}.`, refusal.hint);
}

export function moveLines(moves: readonly PlannedMove[]): string[] {
  return moves.flatMap(({ vm, from, to, why, fromPercent, toPercent }) => [
    `${vm}: from node ${from} to node ${to}, ${why}`,
    `  load of node ${from}: ${fromPercent.before} % -> ${fromPercent.after} %, of node ${to}: ${toPercent.before} % -> ${toPercent.after} %`,
  ]);
}

export function stayLines(stays: MovePlan["stays"]): string[] {
  return stays.map(({ vm, why }) => `${vm} stays where it is: ${why}.`);
}

interface MoveResults {
  readonly moved: string[];
  readonly failed: { vm: string; error: QuorateError }[];
}

/**
 * Makes the moves one after the other. Rebalancing ends at the first failure, because each of its moves was checked for
 * the layout that the earlier ones leave.
 */
export async function makeMoves(
  paths: NodeDirs,
  cause: OptionalCause,
  moves: readonly PlannedMove[],
  progress: (text: string) => void,
): Promise<CommandResult & { json: object }> {
  const results: MoveResults = { moved: [], failed: [] };
  for (const { vm, from, to, why, withDisks } of moves) {
    const options = { purpose: { cause, from, why }, ...(withDisks && { withDisks }) };
    try {
      progress((await moveVm(paths, vm, String(to), progress, options)).text);
      results.moved.push(vm);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      results.failed.push({ vm, error });
      if (cause === "rebalance") break;
    }
  }
  const { moved, failed } = results;
  return {
    json: { moved, failed: failed.map(({ vm, error }) => ({ vm, ...failureJson(error) })) },
    text: moves.length === 0 ? "" : resultsText(results, moves.length),
    ...(failed[0] === undefined ? {} : { exit: failed[0].error.exitCode }),
  };
}

function resultsText({ moved, failed }: MoveResults, planned: number): string {
  const count = moved.length === planned ? String(planned) : `${moved.length} of ${planned}`;
  const failures = failed.map(({ error }) => failureText(error)).join("");
  return `${failures}${count} ${planned === 1 ? "VM was" : "VMs were"} live-migrated.\n`;
}
