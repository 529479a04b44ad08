import { type MovePlan, QuorateError } from "@quorate/contracts";
import { failbackText, type NodeDirs } from "@quorate/queries";
import type { CommandResult, Output } from "../../output.ts";
import { confirm } from "../../prompt.ts";
import { linesText } from "../replication/dialogue.ts";
import { withVms } from "../vm/vms.ts";
import { fetchPlan, makeMoves, moveLines, stayLines } from "./planned-moves.ts";

export interface RebalanceOptions extends NodeDirs {
  readonly limit: number;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly json?: boolean;
}

const ENDS: Record<MovePlan["end"], string> = {
  even: "That is even.",
  limit: "More live migrations would help: run this again afterwards, or raise --limit.",
  "no-move": "No other VM that may be live-migrated now would make that more even.",
  tolerance:
    "Any other live migration that helps would let the cluster survive fewer host failures. See: quorate plan",
  effort: "The hosts are so full that it took too long to check whether another live migration is safe.",
};

/** Shows the live migrations that satisfy rules and even out the hosts, asks, and makes them. */
export async function rebalance(options: RebalanceOptions, output: Output): Promise<CommandResult> {
  const planNow = () =>
    withVms(options, (bus) => fetchPlan(bus, { cause: "rebalance", limit: options.limit }));
  const plan = await planNow();
  const text = planText(plan);
  if (options.dryRun === true || plan.moves.length === 0)
    return { json: { ...plan, moved: [], failed: [] }, text };
  const progress = (more: string) => {
    if (options.json !== true) output.write(more);
  };
  await confirm(output, options, text, "No VM was moved.");
  if (options.yes !== true) {
    // The question may have been open for hours, and only the plan checks how many hosts may fail.
    if (routesOf(await planNow()) !== routesOf(plan)) {
      const message = "No VM was moved, because the cluster has changed since these moves were planned.";
      throw new QuorateError("MACHINE_BUSY", message, "Run it again: quorate rebalance");
    }
  }
  const made = await makeMoves(options, "rebalance", plan.moves, progress);
  return { ...made, json: { ...plan, ...made.json } };
}

function routesOf({ moves }: MovePlan): string {
  return JSON.stringify(moves.map(({ vm, from, to }) => [vm, from, to]));
}

function planText({ moves, stays, failbacks = [], hosts, end }: MovePlan): string {
  const range = (when: "before" | "after") => {
    const loads = hosts.map((host) => host[when]);
    const [least, most] = [Math.min(...loads), Math.max(...loads)];
    return least === most ? `${least} %` : `${least} % to ${most} %`;
  };
  const loads =
    moves.length === 0
      ? `The hosts' loads are ${range("before")}.`
      : `The hosts' loads are ${range("before")} now, and ${range("after")} afterwards.`;
  const summary =
    hosts.length === 0 ? "No host accepts VMs at present. See: quorate status" : `${loads} ${ENDS[end]}`;
  return linesText([
    ...(moves.length === 0 ? ["There is nothing to move."] : moveLines(moves)),
    ...failbacks.map((wait) => `Without this command, ${wait.vm} ${failbackText(wait)}.`),
    ...stayLines(stays),
    summary,
  ]);
}
