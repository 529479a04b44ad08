import type { NodeId, VmId, VmRecord } from "@quorate/contracts";
import { candidateNodes, planFor, planVmOf } from "../master/place.ts";
import type { PlanVm } from "./planner.ts";
import { entryOf } from "../master/recognise.ts";
import type { RelocatorState } from "../master/state.ts";
import { answered, forecastContext } from "../master/queries.ts";
import { FIRST_PLACEMENT } from "../placement.ts";

/** A VM that runs on a host and is not managed yet. */
export interface Arrival {
  vm: VmId;
  from: NodeId;
  memoryMib: number;
  vcpus: number;
  storages: string[];
  /** The hosts that it may go to, each with the load of VMs there that this master does not know of. */
  hosts: { node: NodeId; memoryMib: number; vcpus: number }[];
}

export interface PlanArrival {
  to: NodeId | null;
  /** Why no host can take it now. Null if one can. */
  why: string | null;
  /** The hosts that have not yet reported to this master. They may do so in a moment. */
  silent?: NodeId[] | undefined;
}

/**
 * Returns the host to which an unmanaged VM would be migrated, by the same rules as for a managed one. It works on a
 * copy of the master's state and changes nothing.
 */
export function planArrival(state: RelocatorState, arrival: Arrival, nowUs: number): PlanArrival {
  const { config, masterState, quorumStatus } = state;
  if (masterState === null || quorumStatus === null) return { to: null, why: "there is no master" };
  if (quorumStatus.disarmed)
    return { to: null, why: "automatic failover is off (quorate arm switches it on)" };
  const context = forecastContext({ ...state, masterState, quorumStatus }, nowUs);
  // The VM is not gated yet, so a silent host might be running it too.
  const silent = config.nodes.filter((node) => !answered(context, node));
  if (silent.length > 0)
    return {
      to: null,
      why: `node ${silent.join(", node ")} has not reported yet whether it runs there`,
      silent,
    };
  const { vm, from, hosts } = arrival;
  const wanted = planVmOf(context, entryOf(vm, null, FIRST_PLACEMENT), {
    node: from,
    record: recordOf(arrival),
  });
  const others = hosts.map(
    ({ node, memoryMib, vcpus }): PlanVm => ({
      ...{ vm: `(others on node ${node})`, memoryMib, vcpus, prio: 0 },
      ...{ at: node, only: null, avoid: [] },
    }),
  );
  // `hosts` includes the unmanaged VMs already, also those that this adoption will move.
  const nodes = candidateNodes(context)
    .filter(({ node }) => hosts.some((host) => host.node === node))
    .map((each) => ({ ...each, unmanagedMib: 0 }));
  const { placed, left } = planFor(context, [...others, wanted], nodes);
  return { to: placed.get(vm) ?? null, why: left.get(vm)?.message ?? null };
}

function recordOf({ vm, memoryMib, vcpus, storages }: Arrival): VmRecord {
  return {
    ...{ vm, memoryMib, vcpus, storages, placement: FIRST_PLACEMENT, revision: 1, definition: "", prio: 0 },
    ...{ wanted: "running", storage: "shared", gated: true, released: null },
  };
}
