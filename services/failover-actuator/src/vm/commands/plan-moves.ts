import { setImmediate } from "node:timers/promises";
import type { MasterReader, MoveGoal } from "@quorate/core-vm";
import { masterTerm } from "./confirm-off.ts";

interface PlanMovesDeps {
  readonly vmLoop: { readonly master: Pick<MasterReader, "term" | "planMoves"> };
}

/** Answers `machine-plan-moves`. This process renews leases, so it handles its other events after each planned move. */
export async function answerPlanMoves(deps: PlanMovesDeps, goal: MoveGoal) {
  masterTerm(deps);
  const planning = deps.vmLoop.master.planMoves(goal);
  for (;;) {
    const step = planning.next();
    if (step.done === true) return { plan: step.value };
    await setImmediate();
  }
}
