/** Selects the VMs of `vm start`, `stop` and `restart`, in the start order. */
import { type NodeId, QuorateError } from "@quorate/contracts";
import { fetchNamedVms, fetchVmKnowledge, linesOf, type VmKnowledge, type VmLine } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import { lineOf } from "./vms.ts";

type Ordered = Pick<VmLine, "vm" | "prio" | "rules">;

export interface Selection {
  readonly known: VmKnowledge;
  /** In the start order. */
  readonly lines: readonly VmLine[];
}

export function requireNamesOrAll(verb: string, names: readonly string[], all: boolean): void {
  if (all !== names.length > 0) return;
  const message = all ? "--all was given together with names." : "No VM was named.";
  throw new QuorateError("USAGE", message, `Run quorate vm ${verb} NAME, or quorate vm ${verb} --all`);
}

export async function selectVms(
  bus: Bus,
  nodeId: NodeId,
  names: readonly string[] | "all",
): Promise<Selection> {
  const known = await (names === "all" ? fetchVmKnowledge(bus, nodeId) : fetchNamedVms(bus, nodeId, names));
  const lines = linesOf(known);
  const chosen = names === "all" ? lines : [...new Set(names.map((name) => lineOf(lines, name)))];
  return { known, lines: inStartOrder(chosen) };
}

/** Sorts by priority, but puts each VM behind those in its `after`. The configuration has no cycles. */
export function inStartOrder<Vm extends Ordered>(vms: readonly Vm[]): Vm[] {
  const byName = new Map(vms.map((each) => [each.vm, each]));
  const sorted = new Set<Vm>();
  const entered = new Set<Vm>();
  const stack = vms.toSorted((left, right) => right.prio - left.prio).toReversed();
  for (let top = stack.at(-1); top !== undefined; top = stack.at(-1)) {
    if (entered.has(top)) {
      sorted.add(top);
      stack.pop();
      continue;
    }
    entered.add(top);
    for (const needed of top.rules?.after ?? []) {
      const other = byName.get(needed);
      if (other !== undefined && !entered.has(other)) stack.push(other);
    }
  }
  return [...sorted];
}
