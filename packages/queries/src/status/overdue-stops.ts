import { type Problem, quotedForShell } from "@quorate/contracts";
import { linesOf, type VmKnowledge } from "../vm/lines.ts";
import { VmStates } from "../vm/state.ts";
import { forceOffCommand } from "../vm/stops.ts";
import type { ServiceReply } from "./snapshot.ts";

/** Reports the guests that have not shut down for minutes, and that nothing will force off. */
export function overdueStops(reply: ServiceReply<VmKnowledge> | null): Problem[] {
  const known = reply?.value ?? null;
  if (known === null) return [];
  const states = new VmStates(known.own, known.master);
  const reports = (known.master ?? known.own).reports.filter((report) => states.isCurrent(report));
  return reports.flatMap(({ node, copies }) =>
    copies.flatMap(({ vm, stopping }): Problem[] => {
      if (stopping?.isOverdue !== true) return [];
      const message = `${vm} has been asked to shut down for more than five minutes, and still runs on node ${node}.`;
      return [
        { code: "guest_not_stopped", message, facts: { vm, node, remedy: remedyFor(known, vm, node) } },
      ];
    }),
  );
}

function remedyFor(known: VmKnowledge, vm: string, node: number): string {
  const name = quotedForShell(vm);
  const line = linesOf(known).find((each) => each.vm === vm);
  if (line === undefined)
    return `It is forgotten. Shut it down from inside, or force it off on node ${node}: virsh destroy ${name}`;
  const isRestarting = known.master?.table.some((each) => each.vm === vm && each.isRestarting === true);
  const withdraw =
    line.wanted === "stopped" || isRestarting === true
      ? ` \`quorate vm start ${name}\` withdraws the stop.`
      : "";
  return `Check the guest's console.${withdraw} To force it off: ${forceOffCommand(line)}`;
}
