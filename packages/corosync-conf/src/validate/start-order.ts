import type { Findings } from "./findings.ts";
import type { LocatedRules } from "./vm-rules.ts";

/** A longer cycle is shown by its first and last VMs. */
const SHOWN_MAX = 12;

/**
 * Reports cycles in `after`, at most one for each VM at which the search starts. The search keeps its own stack, because
 * a chain may be thousands of VMs long.
 */
export function refuseCycles(byVm: ReadonlyMap<string, LocatedRules>, findings: Findings): void {
  const visited = new Set<string>();
  for (const start of byVm.keys()) {
    if (visited.has(start)) continue;
    const cycle = cycleFrom(start, byVm, visited);
    const first = byVm.get(cycle?.[0] ?? "");
    if (cycle === null || first === undefined) continue;
    const { vm } = first.rules;
    const what =
      cycle.length === 1
        ? `${vm} cannot start after itself`
        : `the start order is a cycle: ${cycleText(cycle)}`;
    const remedy = cycle.length === 1 ? "remove it from after" : "remove one of these VMs from after";
    findings.error(first.typed.positionOf("after"), what, remedy);
  }
}

function cycleFrom(
  start: string,
  byVm: ReadonlyMap<string, LocatedRules>,
  visited: Set<string>,
): string[] | null {
  const path: { readonly vm: string; next: number }[] = [];
  const onPath = new Map<string, number>();
  const enter = (vm: string) => {
    visited.add(vm);
    onPath.set(vm, path.length);
    path.push({ vm, next: 0 });
  };
  enter(start);
  for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
    const other = byVm.get(top.vm)?.rules.after?.[top.next];
    top.next += 1;
    if (other === undefined) {
      onPath.delete(top.vm);
      path.pop();
    } else if (onPath.has(other)) return path.slice(onPath.get(other)).map(({ vm }) => vm);
    else if (!visited.has(other)) enter(other);
  }
  return null;
}

function cycleText(cycle: readonly string[]): string {
  const half = SHOWN_MAX / 2;
  const shown =
    cycle.length <= SHOWN_MAX + 1
      ? cycle
      : [...cycle.slice(0, half), `${cycle.length - SHOWN_MAX} more`, ...cycle.slice(-half)];
  return [...shown, cycle[0]].join(" after ");
}
