import { setImmediate } from "node:timers/promises";
import type { MoveGoal } from "@quorate/core-vm";
import type { VmComponents } from "../components.ts";
import { masterTerm } from "./confirm-off.ts";

/** Answers `machine-plan-moves`. This process renews leases, so it handles its other events after each planned move. */
export async function answerPlanMoves(components: VmComponents, goal: MoveGoal) {
  masterTerm(components);
  const planning = components.vmLoop.master.planMoves(goal);
  for (;;) {
    const step = planning.next();
    if (step.done === true) return { plan: step.value };
    await setImmediate();
  }
}
