import type { NodeId, VmId, VmRecord } from "@quorate/contracts";
import { candidateNodes, planFor, planVmOf } from "./place.ts";
import type { PlanVm } from "./planner.ts";
import { entryOf } from "./recognise.ts";
import type { RelocatorState } from "./relocator-state.ts";
import { answered, supposedTurn } from "./survey.ts";
import { FIRST_PLACEMENT } from "./words.ts";

/** A machine that runs on a host and that nobody has taken under care yet. */
export interface Arrival {
  vm: VmId;
  from: NodeId;
  memoryMib: number;
  vcpus: number;
  storages: string[];
  /** Where it may go, and what runs there that this master does not know of. */
  hosts: { node: NodeId; memoryMib: number; vcpus: number }[];
}

export interface PlanArrival {
  to: NodeId | null;
  /** Why it can go nowhere now; null: it can. */
  why: string | null;
  /** Hosts that have not told this master yet what they have: that may be over in a moment. */
  silent?: NodeId[];
}

/**
 * To which host such a machine would be moved live, by the same rules as one under care, on a copy of what this master
 * knows. Nothing is changed.
 */
export function planArrival(state: RelocatorState, arrival: Arrival, nowUs: number): PlanArrival {
  const { config, masterState, judgement } = state;
  if (masterState === null || judgement === null) return { to: null, why: "there is no master" };
  if (judgement.disarmed) return { to: null, why: "automatic failover is off (quorate arm switches it on)" };
  const turn = supposedTurn({ ...state, masterState, judgement }, nowUs);
  // No gate holds it yet: a host that is silent might have it, for all that is known.
  const silent = config.nodes.filter((node) => !answered(turn, node));
  if (silent.length > 0)
    return {
      to: null,
      why: `node ${silent.join(", node ")} has not reported yet whether it runs there`,
      silent,
    };
  const { vm, from, hosts } = arrival;
  const wanted = planVmOf(turn, entryOf(vm, null, FIRST_PLACEMENT), {
    node: from,
    record: recordOf(arrival),
  });
  const others = hosts.map(
    ({ node, memoryMib, vcpus }): PlanVm => ({
      ...{ vm: `(others on node ${node})`, memoryMib, vcpus, prio: 0 },
      ...{ at: node, only: null, avoid: [] },
    }),
  );
  const nodes = candidateNodes(turn).filter(({ node }) => hosts.some((host) => host.node === node));
  const { placed, left } = planFor(turn, [...others, wanted], nodes);
  return { to: placed.get(vm) ?? null, why: left.get(vm)?.message ?? null };
}

function recordOf({ vm, memoryMib, vcpus, storages }: Arrival): VmRecord {
  return {
    ...{ vm, memoryMib, vcpus, storages, placement: FIRST_PLACEMENT, revision: 1, definition: "", prio: 0 },
    ...{ wanted: "running", storage: "shared", gated: true, released: null },
  };
}
