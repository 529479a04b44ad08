/** Checks whether another host could start each VM now, which is all that the status RELOCATABLE claims. */
import type { NodeId, VmId, VmRecord } from "@quorate/contracts";
import { lacksCopy } from "../master/disk-copies.ts";
import { candidateNodes, fixedVms, lacksStorage, lacksWatchdog, planVmOf } from "../master/place.ts";
import { objectionsWithoutOwnHost } from "./planner.ts";
import type { RelocatorState, RelocatorContext } from "../master/state.ts";
import { isTooOld, managedVms, forecastContext } from "../master/queries.ts";

/**
 * Returns the VMs that no host but their own could start, grouped by the obstacles on the other hosts. Each VM is tried
 * alone, beside all running VMs, whereas `planWithout` tries all VMs of a host together. Undefined on a node that is
 * not master.
 */
export function vmsWithoutOtherHost(
  state: RelocatorState,
  nowUs: number,
  isObstacle: (lack: { what: string }) => boolean = () => true,
): { why: string; vms: VmId[] }[] | undefined {
  const { masterState, quorumStatus, config } = state;
  if (masterState === null || quorumStatus === null) return undefined;
  const context = forecastContext({ ...state, masterState, quorumStatus }, nowUs);
  // A VM that is migrating has another host already.
  const asked = managedVms(context).flatMap(({ entry, newest }) => {
    const { record, node } = newest;
    if (record.wanted === "undefined" || record.storage === "local" || entry.state.name === "migrating")
      return [];
    const { lacks = [], ...vm } = planVmOf(context, entry, newest, true);
    return { vm: { ...vm, lacks: lacks.filter(isObstacle) }, host: entry.state.owner ?? node, record };
  });
  const refused = objectionsWithoutOwnHost(
    candidateNodes(context),
    fixedVms(context, []),
    asked,
    config.policy,
  );
  const found = asked.flatMap(({ vm: { vm }, host, record }) => {
    const objections = refused.get(vm);
    return objections === undefined ? [] : { vm, why: whyText(context, host, record, objections) };
  });
  return [...Map.groupBy(found, ({ why }) => why)].map(([why, group]) => ({
    why,
    vms: group.map(({ vm }) => vm),
  }));
}

/** Formats the objections, for example `nodes 2, 4: not enough memory; node 8: drained`. */
function whyText(
  context: RelocatorContext,
  host: NodeId,
  record: VmRecord,
  objections: ReadonlyMap<NodeId, string>,
): string {
  const objectionAt = (node: NodeId) => {
    if (!objections.has(node)) return "not available";
    if (lacksCopy(context, node, record)) return "no current copy of its disks";
    if (lacksStorage(context, node, record)) return "no access to its storage";
    if (isTooOld(context.known, node, record)) return "too old to fence its storage";
    return lacksWatchdog(context, node, record) ? "no watchdog for it" : objections.get(node);
  };
  const others = context.nodes.filter((node) => node !== host);
  if (others.length === 0) return "the cluster has only one host";
  return [...Map.groupBy(others, objectionAt)]
    .map(([objection, nodes]) => `${nodes.length === 1 ? "node" : "nodes"} ${nodes.join(", ")}: ${objection}`)
    .join("; ");
}
