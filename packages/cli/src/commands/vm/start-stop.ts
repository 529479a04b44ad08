/** `quorate vm start` and `quorate vm stop`. */
import { QuorateError } from "@quorate/contracts";
import { fetchNamedVms, fetchVmKnowledge, linesOf, type NodeDirs, type VmLine } from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import { stoppedAt } from "./outcomes.ts";
import { pendingJson } from "./pending.ts";
import { startStopText, type Wanted } from "./start-stop-text.ts";
import { lineOf, prepareCommand, withVms } from "./vms.ts";

type Ordered = Pick<VmLine, "vm" | "prio" | "rules">;

export async function startOrStop(
  paths: NodeDirs,
  names: readonly string[],
  { wanted, all = false }: { wanted: Wanted; all?: boolean },
): Promise<CommandResult> {
  const verb = wanted === "running" ? "start" : "stop";
  if (all === names.length > 0) {
    const message = all ? "--all was given together with names." : "No VM was named.";
    throw new QuorateError("USAGE", message, `Run quorate vm ${verb} NAME, or quorate vm ${verb} --all`);
  }
  return withVms(paths, async (bus, { nodeId }) => {
    const known = await (all ? fetchVmKnowledge(bus, nodeId) : fetchNamedVms(bus, nodeId, names));
    const lines = linesOf(known);
    const inOrder = inStartOrder(all ? lines : [...new Set(names.map((name) => lineOf(lines, name)))]);
    // The master holds a VM back only for those whose command it already has.
    const chosen = wanted === "running" ? inOrder : inOrder.toReversed();
    const machines: { vm: string; node: number; wanted: Wanted; pending?: true }[] = [];
    const commands = chosen.map((line) => ({
      ...line,
      send: prepareCommand(bus, nodeId, known, line, { wanted }),
    }));
    // A VM that is as wanted gets the command too, because that clears its count of restarts.
    for (const { vm, keeper, send } of commands) {
      const recorded = await send().catch((error: unknown) => {
        if (!(error instanceof QuorateError) || chosen.length === 1) throw error;
        throw stoppedAt(
          error,
          chosen.map((each) => each.vm),
          vm,
        );
      });
      machines.push({ vm, node: recorded?.node ?? keeper, wanted, ...pendingJson(recorded) });
    }
    const isSingle = names.length === 1;
    return {
      json: isSingle ? machines[0] : { machines },
      text: startStopText(known, machines, { wanted, isSingle }),
    };
  });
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
