/**
 * A shorter sequence that still fails. It leaves out halves, then quarters and so on, down to single steps. `fails` answers
 * with the steps that it ran until the failure, or null. Each try takes a new lab, so `hasTime` may end the search early.
 */
export async function shrink<Step>(
  failing: readonly Step[],
  fails: (steps: readonly Step[]) => Promise<readonly Step[] | null>,
  hasTime: () => boolean,
): Promise<readonly Step[]> {
  let steps = failing;
  for (let size = Math.ceil(steps.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    // The last step is the one that failed, so it stays.
    for (let from = 0; from < steps.length - 1 && hasTime();) {
      const to = Math.min(from + size, steps.length - 1);
      const shorter = await fails([...steps.slice(0, from), ...steps.slice(to)]);
      if (shorter === null) from = to;
      else steps = shorter;
    }
  }
  return steps;
}
