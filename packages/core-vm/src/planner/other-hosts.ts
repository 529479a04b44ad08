/** Checks whether another host could start each VM now, which is all that the status RELOCATABLE claims. */
import type { NodeId, VmId, VmRecord } from "@quorate/contracts";
import { lacksCopy } from "../master/disk-copies.ts";
import { candidateNodes, fixedVms, lacksStorage, lacksWatchdog, planVmOf } from "../master/place.ts";
import { type Objection, otherObjection } from "./capacity.ts";
import { objectionsWithoutOwnHost, type PlanNode, type PlanVm } from "./planner.ts";
import type { RelocatorContext } from "../master/state.ts";
import { managedVms } from "../master/queries.ts";
import { managedAmong, type VmSelection } from "../master/query-context.ts";
import { staysOnNetwork } from "../master/host-networks.ts";

const HOSTS_TRIED_FIRST = 3;

type Managed = ReturnType<typeof managedVms>[number];

/**
 * Returns the VMs that no host but their own could start, grouped by the obstacles on the other hosts. Each VM is tried
 * alone, beside all running VMs, whereas `planWithout` tries all VMs of a host together.
 */
export function vmsWithoutOtherHost(
  context: RelocatorContext,
  vms: VmSelection,
): { why: string; lacksRoom: boolean; remedy?: string; vms: VmId[] }[] {
  const isChecked = (each: Managed) => mayNeedOtherHost(context, each);
  const selected = managedAmong(context, vms).filter(isChecked);
  if (selected.length === 0) return [];
  const [candidates, fixed] = [candidateNodes(context), fixedVms(context, [])];
  const checked = vms === undefined ? selected : managedVms(context).filter(isChecked);
  const refusedBy = (nodes: readonly PlanNode[], tried: readonly Managed[]) => {
    const [ids, hosts] = [nodes.map(({ node }) => node), new Set(tried.map(hostOf))];
    const names = new Set(tried.map(({ entry }) => entry.vm));
    // The other VMs of a VM's host fail over with it, which matters for its groups. Their own results are not used.
    const asked = checked
      .filter((each) => hosts.has(hostOf(each)))
      .map((each) => {
        const isTried = names.has(each.entry.vm);
        const vm = planVmOf(context, each.entry, each.newest, true, isTried ? ids : []);
        return { vm, host: hostOf(each) };
      });
    const refused = objectionsWithoutOwnHost(nodes, fixed, asked, context.state.config.policy);
    return tried.flatMap((each) => {
      const refusal = refused.get(each.entry.vm);
      return refusal === undefined ? [] : { ...each, ...refusal };
    });
  };
  // Describing every VM for every host is slow, and nearly all VMs fit on one of the emptiest.
  const doubtful = refusedBy(emptiest(context, candidates, fixed), selected);
  const found = (doubtful.length === 0 ? [] : refusedBy(candidates, doubtful)).map((each) => ({
    vm: each.entry.vm,
    ...summaryOf(context, hostOf(each), each.newest.record, each.objections),
    remedy: each.remedy,
  }));
  return [...Map.groupBy(found, ({ why }) => why)].map(([why, group]) => {
    // VMs with the same `why` have the same objections and figures.
    const { remedy, lacksRoom = false } = group[0] ?? {};
    return { why, lacksRoom, ...(remedy !== undefined && { remedy }), vms: group.map(({ vm }) => vm) };
  });
}

/** A VM that is migrating has another host already. */
function mayNeedOtherHost(context: RelocatorContext, { entry, newest: { record } }: Managed): boolean {
  if (staysOnNetwork(context, record)) return false;
  return record.wanted !== "undefined" && record.storage !== "local" && entry.state.name !== "migrating";
}

function hostOf({ entry, newest }: Managed): NodeId {
  return entry.state.owner ?? newest.node;
}

function emptiest(
  context: RelocatorContext,
  nodes: readonly PlanNode[],
  fixed: readonly PlanVm[],
): PlanNode[] {
  const usedMib = new Map<NodeId | null, number>();
  for (const { at, memoryMib } of fixed) usedMib.set(at, (usedMib.get(at) ?? 0) + memoryMib);
  const freeMib = ({ node, memoryMib, unmanagedMib = 0, hostUseMib = 0 }: PlanNode) =>
    memoryMib - unmanagedMib - hostUseMib - (usedMib.get(node) ?? 0);
  return nodes
    .filter(({ node }) => !context.state.config.policy.blocked.includes(node))
    .sort((left, right) => freeMib(right) - freeMib(left))
    .slice(0, HOSTS_TRIED_FIRST);
}

/** Formats the objections, for example `nodes 2, 4: not enough vCPUs; node 8: drained`. */
function summaryOf(
  context: RelocatorContext,
  host: NodeId,
  record: VmRecord,
  objections: ReadonlyMap<NodeId, Objection>,
): { why: string; lacksRoom: boolean } {
  const objectionAt = (node: NodeId): Objection => {
    const planned = objections.get(node);
    if (planned === undefined) return otherObjection("not available");
    if (lacksCopy(context, node, record)) return { kind: "excluded", text: "no current copy of its disks" };
    if (lacksStorage(context, node, record)) return otherObjection("no access to its storage");
    return lacksWatchdog(context, node, record) ? otherObjection("no watchdog for it") : planned;
  };
  const others = context.nodes.filter((node) => node !== host);
  if (others.length === 0) return { why: "the cluster has only one host", lacksRoom: false };
  const kinds = new Set(others.map((node) => objectionAt(node).kind));
  const why = [...Map.groupBy(others, (node) => objectionAt(node).text)]
    .map(([objection, nodes]) => `${nodes.length === 1 ? "node" : "nodes"} ${nodes.join(", ")}: ${objection}`)
    .join("; ");
  return { why, lacksRoom: kinds.has("no-room") && !kinds.has("other") };
}
