import type { NodeId, Reason, VmId } from "@quorate/contracts";
import { CapacityModel, type Refusal } from "./capacity.ts";
import type { PlanNode, PlanPolicy, PlanVm } from "./inputs.ts";

export { OPEN_POLICY, type PlanNode, type PlanPolicy, type PlanVm } from "./inputs.ts";

export interface Plan {
  /** The host chosen for each VM that was to be placed. */
  placed: Map<VmId, NodeId>;
  /** The VMs that fit nowhere, and why. */
  left: Map<VmId, Reason>;
}

/**
 * The most trial placements that the search makes for one VM that does not fit at once. Clusters of a few dozen VMs
 * need fewer.
 */
const SEARCH_STEPS = 20_000;
/** The most `CapacityModel.work` for all searches of one plan, because the master renews no lease meanwhile. */
const SEARCH_WORK = 500_000;

/**
 * Places every VM that has no host, in order of priority, each on its best host. If a VM does not fit, a
 * backtracking search rearranges the VMs placed in this call, but never one that already runs, so that no VM is left
 * out in favour of one with a lower priority. Within the limits of the search the result is optimal by priority; beyond
 * them, a VM may be left out although another arrangement would hold it. The result is deterministic and does not
 * depend on the order of the input.
 */
export function plan(nodes: readonly PlanNode[], vms: readonly PlanVm[], policy: PlanPolicy): Plan {
  const waiting = vms.filter(({ at }) => at === null);
  return planOn(new CapacityModel(nodes, vms, policy), waiting);
}

/** Like `plan`, beside the VMs in `capacity`, which it leaves as it was. */
export function planOn(capacity: CapacityModel, vms: readonly PlanVm[]): Plan {
  const waiting = vms.toSorted(comparePriority);
  const ranked = placeInOrder(capacity, waiting, true);
  if (ranked.left.size === 0 || !waiting.some(({ vm }) => capacity.hasSoftRules(vm))) return ranked;
  // Soft rules may lead the search so far astray that it ends without a result. They must never keep a VM down.
  const plain = placeInOrder(capacity, waiting, false);
  const first = waiting.find(({ vm }) => ranked.left.has(vm) !== plain.left.has(vm));
  return first !== undefined && ranked.left.has(first.vm) ? plain : ranked;
}

interface Search {
  capacity: CapacityModel;
  followsSoftRules: boolean;
  /** What is left of SEARCH_WORK. */
  work: number;
}

function placeInOrder(capacity: CapacityModel, waiting: readonly PlanVm[], followsSoftRules: boolean): Plan {
  const search = { capacity, followsSoftRules, work: SEARCH_WORK };
  const left = new Map<VmId, Reason>();
  const accepted: PlanVm[] = [];
  for (const vm of waiting) {
    const node = capacity.candidates(vm, followsSoftRules)[0];
    if (node !== undefined) capacity.put(vm, node);
    if (node !== undefined || makeRoom(search, accepted, vm)) accepted.push(vm);
    else left.set(vm.vm, capacity.whyNot(vm));
  }
  const placed = new Map(accepted.map(({ vm }) => [vm, capacity.nodeOf(vm) ?? 0]));
  for (const vm of accepted) capacity.remove(vm);
  return { placed, left };
}

/** Places `vm` by rearranging the accepted VMs. If that fails, they stay where they were. */
function makeRoom(search: Search, accepted: readonly PlanVm[], vm: PlanVm): boolean {
  const { capacity } = search;
  if (search.work <= 0 || accepted.length === 0) return false;
  const before = accepted.map((other) => ({ other, node: capacity.nodeOf(other.vm) ?? 0 }));
  for (const other of accepted) capacity.remove(other);
  const wanted = [...accepted, vm];
  const budget = { steps: SEARCH_STEPS, endWork: capacity.work + search.work };
  // The search would take all its steps to find out what these two checks show at once.
  const isPossible = capacity.mayHold(wanted) && capacity.candidates(vm, false).length > 0;
  const isArranged = isPossible && arrange(search, wanted, 0, budget);
  if (isPossible) search.work = budget.endWork - capacity.work;
  if (!isArranged) for (const { other, node } of before) capacity.put(other, node);
  return isArranged;
}

function arrange(
  search: Search,
  wanted: readonly PlanVm[],
  from: number,
  budget: { steps: number; endWork: number },
): boolean {
  const { capacity, followsSoftRules } = search;
  const vm = wanted[from];
  if (vm === undefined) return true;
  for (const node of capacity.candidates(vm, followsSoftRules)) {
    budget.steps -= 1;
    if (budget.steps < 0 || capacity.work > budget.endWork) return false;
    capacity.put(vm, node);
    if (arrange(search, wanted, from + 1, budget)) return true;
    capacity.remove(vm);
  }
  return false;
}

/**
 * Returns, for each VM that fits on no host but its own, the objection of every other host. The other asked VMs of its
 * host count as gone, because they fail over with it.
 */
export function objectionsWithoutOwnHost(
  nodes: readonly PlanNode[],
  fixed: readonly PlanVm[],
  asked: readonly { vm: PlanVm; host: NodeId }[],
  policy: PlanPolicy,
): Map<VmId, Refusal> {
  const capacity = new CapacityModel(nodes, fixed, policy);
  const fixedAt = Map.groupBy(fixed, ({ at }) => at);
  const refused = new Map<VmId, Refusal>();
  for (const [host, group] of Map.groupBy(asked, (each) => each.host)) {
    const names = new Set(group.map(({ vm }) => vm.vm));
    const own = (fixedAt.get(host) ?? []).filter(({ vm }) => names.has(vm));
    for (const vm of own) capacity.remove(vm);
    for (const { vm } of group) {
      const refusal = capacity.refusalBut(vm, host);
      if (refusal !== null) refused.set(vm.vm, refusal);
    }
    for (const vm of own) capacity.put(vm, host);
  }
  return refused;
}

export function comparePriority(left: PlanVm, right: PlanVm): number {
  return right.prio - left.prio || (left.vm < right.vm ? -1 : left.vm > right.vm ? 1 : 0);
}
