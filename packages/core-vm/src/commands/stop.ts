/** `vm stop`. It returns once the command is stored, so its sentences say what will happen. */
import type { VmCommandOf, VmId } from "@quorate/contracts";
import { type CommandPlan, entryWith, type Issued } from "./plan.ts";
import { alreadySentences, entriesUntilRefusal, isAlready } from "./several.ts";
import { type ClusterStatus, FORCED_OFF, refuseForceOnOlderHosts, statusesOf } from "./status.ts";
import { type CommandView, requireManaged } from "./view.ts";

export function planStop(
  view: CommandView,
  status: ClusterStatus,
  { vms, all = false, force = false, by }: Issued<VmCommandOf<"stop">>,
): CommandPlan {
  const statuses = statusesOf(status, vms);
  if (force) refuseForceOnOlderHosts(statuses);
  const writes = entriesUntilRefusal(vms, (vm) => {
    requireManaged(view, vm);
    return entryWith(view, vm, { wanted: "stopped" }, by);
  });
  // The trouble of a stopped VM may be that it runs without Quorate.
  const off = new Set(
    statuses.flatMap((each) => (isAlready(each, "stopped") && !each.hasTroubles ? each.vm : [])),
  );
  const stopping = vms.filter((vm) => !off.has(vm));
  const effects = [
    ...stoppingSentences(view, stopping, vms.length === 1 && !all),
    ...alreadySentences([...off], "stopped"),
  ];
  return {
    effects: force ? [...effects, FORCED_OFF] : effects,
    obstacles: [],
    outcome: effects,
    notes: force ? [] : statuses.toReversed().flatMap(({ shutdownLimitNotes }) => shutdownLimitNotes),
    writes,
  };
}

function stoppingSentences(view: CommandView, vms: readonly VmId[], isSingle: boolean): string[] {
  const [vm] = vms;
  if (vm === undefined) return [];
  return isSingle
    ? [`Quorate will shut down ${vm} on node ${requireManaged(view, vm).node} and keep it off.`]
    : [`Quorate will shut down ${vms.join(", ")}. To follow that: quorate vm list`];
}
