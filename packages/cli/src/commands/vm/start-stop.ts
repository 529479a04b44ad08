/** `quorate vm start` and `quorate vm stop` for several VMs. */
import { QuorateError } from "@quorate/contracts";
import { fetchVmKnowledge, type NodeDirs, type VmLine, vmLines } from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import { pendingJson } from "./pending.ts";
import { lineOf, recordChange, setVmDesiredState, withVms } from "./vms.ts";

type Wanted = "running" | "stopped";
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
  const [only] = names;
  if (only !== undefined && names.length === 1) return setVmDesiredState(paths, only, wanted);
  return withVms(paths, async (bus, { nodeId }) => {
    const known = await fetchVmKnowledge(bus, nodeId);
    const lines = vmLines(known.own, known.master);
    const inOrder = inStartOrder(all ? lines : [...new Set(names.map((name) => lineOf(lines, name)))]);
    // The master holds a VM back only for those whose command it already has.
    const chosen = wanted === "running" ? inOrder : inOrder.toReversed();
    const machines: { vm: string; node: number; wanted: Wanted; pending?: true }[] = [];
    const commands = chosen.map((line) => ({
      ...line,
      send: recordChange(bus, nodeId, known, line, { wanted }),
    }));
    for (const { vm, keeper, send } of commands) {
      const recorded = await send().catch((error: unknown) => {
        if (!(error instanceof QuorateError) || machines.length === 0) throw error;
        const done = `The command was stored for ${machines.map((each) => each.vm).join(", ")}, and then failed for ${vm}`;
        throw new QuorateError(error.code, `${done}: ${error.message}`, error.hint);
      });
      machines.push({ vm, node: recorded?.node ?? keeper, wanted, ...pendingJson(recorded) });
    }
    return { json: { machines }, text: textOf(wanted, machines) };
  });
}

function textOf(wanted: Wanted, machines: readonly { vm: string; pending?: true }[]): string {
  if (machines.length === 0) return "Quorate manages no VMs.\n";
  const names = (some: typeof machines) => some.map(({ vm }) => vm).join(", ");
  const pending = machines.filter((each) => each.pending === true);
  const note = pending.length === 0 ? "" : `This is recorded, not yet done, for ${names(pending)}.\n`;
  const what = wanted === "running" ? `start ${names(machines)}` : `shut down ${names(machines)}`;
  return `Quorate will ${what}. To follow that: quorate vm list\n${note}`;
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
