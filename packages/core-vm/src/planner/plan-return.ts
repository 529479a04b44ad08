import type { MovePlan, NodeId, VmId } from "@quorate/contracts";
import type { Layout, Resident } from "./layout.ts";
import { comparePriority } from "./planner.ts";

/**
 * Plans the live migrations that bring these VMs back to `node`, highest priority first. They are tried together,
 * because the members of an affinity group come back all or not at all.
 */
export function planReturn(
  layout: Layout,
  vms: readonly VmId[],
  node: NodeId,
): Pick<MovePlan, "moves" | "stays"> {
  const stays: MovePlan["stays"] = [];
  let returning = vms
    .flatMap((vm) => {
      const resident = layout.residents.get(vm);
      const why = resident === undefined ? "it is not running" : resident.stays();
      if (why !== null) stays.push({ vm, why });
      return why === null ? (resident ?? []) : [];
    })
    .sort((left, right) => comparePriority(left.running, right.running));
  // A VM that stays may hold back the rest of its group, so the others are tried again without it.
  for (let refused = firstRefused(layout, returning, node); refused !== null;) {
    const { vm } = refused;
    stays.push(refused);
    returning = returning.filter(({ running }) => running.vm !== vm);
    refused = firstRefused(layout, returning, node);
  }
  const moves = returning.map((resident) =>
    layout.move(resident, node, "because it left that host in a drain"),
  );
  return { moves, stays };
}

function firstRefused({ capacity }: Layout, returning: readonly Resident[], node: NodeId) {
  for (const { running } of returning) capacity.remove(running);
  let refused = null;
  for (const { running, migrated } of returning) {
    const objection = capacity.objectionAt(migrated(), node);
    if (objection !== null) {
      refused = { vm: running.vm, why: `node ${node}: ${objection}`, isRefusedByHost: true };
      break;
    }
    capacity.put(running, node);
  }
  for (const { running } of returning) {
    capacity.remove(running);
    capacity.put(running, running.at);
  }
  return refused;
}
