import { setImmediate } from "node:timers/promises";
import { planMoves } from "@quorate/core-vm";
import { monotonicUs } from "@quorate/runtime";
import type { VmComponents } from "../components.ts";
import { masterTerm } from "./confirm-off.ts";

/** Answers `machine-plan-moves`. This process renews leases, so it handles its other events after each planned move. */
export async function answerPlanMoves(components: VmComponents, goal: Parameters<typeof planMoves>[1]) {
  masterTerm(components);
  const planning = planMoves(components.vmLoop.relocator, goal, monotonicUs());
  for (;;) {
    const step = planning.next();
    if (step.done === true) return { plan: step.value };
    await setImmediate();
  }
}
