import type { Invariant, RunOptions, RunResult } from "./options.ts";
import { runSeed } from "./run.ts";
import { type FaultAction, QUIET, type Schedule } from "./schedule.ts";

export type ShrinkOptions = {
  /** The maximum number of runs. The default is 200. */
  runsMax?: number;
  /** Called before each run. If it returns true, shrinking stops with the best schedule so far. */
  shouldStop?: () => boolean;
};

/**
 * Shrinks the schedule of a failed run to a short one that violates the same invariant, and returns a traced run of it.
 * It first tries without noise, then removes every action that is not needed (ddmin, Zeller 2002). The result is a
 * local minimum: a shorter schedule may need two actions changed at once. `failed` must have a violation.
 */
export async function shrink(
  options: RunOptions,
  failed: RunResult,
  { runsMax = 200, shouldStop = () => false }: ShrinkOptions = {},
): Promise<RunResult> {
  const [violation] = failed.violations;
  if (violation === undefined) throw new Error("nothing to shrink: no invariant was violated");
  let runs = 0;
  const attempt = async (schedule: Schedule): Promise<RunResult | null> => {
    if (runs >= runsMax || shouldStop()) return null;
    runs += 1;
    const result = await runSeed({ ...options, schedule, trace: false });
    return breaks(result, violation.invariant) ? result : null;
  };
  // Actions after the violation cannot have caused it.
  let best: Schedule = {
    ...failed.schedule,
    actions: failed.schedule.actions.filter((action) => action.atUs <= violation.atUs),
  };
  if ((await attempt({ ...best, noise: QUIET })) !== null) best = { ...best, noise: QUIET };
  for (let parts = 2; best.actions.length > 0;) {
    const fewer = await withoutAPart(best, parts, attempt);
    if (fewer !== null) {
      best = fewer;
      parts = Math.max(2, parts - 1);
    } else if (parts >= best.actions.length) break;
    else parts = Math.min(best.actions.length, parts * 2);
  }
  return { ...(await runSeed({ ...options, schedule: best, trace: true })), generator: failed.generator };
}

function breaks(result: RunResult, invariant: Invariant): boolean {
  return result.violations.some((violation) => violation.invariant === invariant);
}

async function withoutAPart(
  schedule: Schedule,
  parts: number,
  attempt: (schedule: Schedule) => Promise<RunResult | null>,
): Promise<Schedule | null> {
  const { actions } = schedule;
  const length = Math.ceil(actions.length / parts);
  for (let from = 0; from < actions.length; from += length) {
    const fewer: FaultAction[] = [...actions.slice(0, from), ...actions.slice(from + length)];
    const shorter = { ...schedule, actions: fewer };
    if ((await attempt(shorter)) !== null) return shorter;
  }
  return null;
}
