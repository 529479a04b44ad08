import type { VmsConfig, NodeId, Reason, VmId } from "@quorate/contracts";

export interface PlanNode {
  node: NodeId;
  memoryMib: number;
  vcpus: number;
}

export interface PlanVm {
  vm: VmId;
  memoryMib: number;
  vcpus: number;
  /** VMs with a higher priority are placed first. Ties are broken by name. */
  prio: number;
  /** The host on which the VM stays and uses capacity. Null for a VM that is to be placed. */
  at: NodeId | null;
  /** The hosts that it may go to. Null allows all. */
  only: readonly NodeId[] | null;
  /** The hosts to use only as a last resort, for example because the VM recently failed there. */
  avoid: readonly NodeId[];
  /** Hosts that rank after the healthy ones, and before those to avoid. */
  unwell?: readonly NodeId[];
  /** The host that an operator asked for. It ranks first, unless it is to be avoided. */
  preferred?: NodeId | undefined;
  /** The host to which an operator moves the VM. Its groups do not apply there. */
  ignoresGroupsOn?: NodeId | undefined;
  /** What the VM needs and which hosts lack it. It is not placed on those. */
  lacks?: readonly { what: string; nodes: readonly NodeId[] }[];
}

type Limits = "memoryPercent" | "vcpuPercent" | "maximumPerNode" | "liveMovesPerNode";

type Rules = "together" | "apart" | "softTogether" | "softApart" | "rules" | "rebalance";

export interface PlanPolicy extends Pick<VmsConfig, Limits | Rules> {
  /** The hosts on which nothing is placed, because they are drained or blocked by an operator. */
  blocked: readonly NodeId[];
}

export const OPEN_POLICY: PlanPolicy = {
  memoryPercent: 100,
  vcpuPercent: 400,
  maximumPerNode: null,
  liveMovesPerNode: 2,
  together: [],
  apart: [],
  blocked: [],
};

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

/**
 * Places every VM that has no host, in order of priority, each on the least loaded host. If a VM does not fit, a
 * backtracking search rearranges the VMs placed in this call, but never one that already runs, so that no VM is left
 * out in favour of one with a lower priority. Within SEARCH_STEPS the result is optimal by priority; beyond that, a VM
 * may be left out although another arrangement would hold it. The result is deterministic and does not depend on the
 * order of the input.
 */
export function plan(nodes: readonly PlanNode[], vms: readonly PlanVm[], policy: PlanPolicy): Plan {
  const sorted = [...nodes].sort((left, right) => left.node - right.node);
  const capacity = new CapacityModel(sorted, vms, policy);
  const placed = new Map<VmId, NodeId>();
  const left = new Map<VmId, Reason>();
  const accepted: PlanVm[] = [];
  for (const vm of vms.filter(({ at }) => at === null).sort(comparePriority)) {
    const node = capacity.candidates(vm)[0];
    if (node !== undefined) {
      capacity.put(vm, node);
      placed.set(vm.vm, node);
      accepted.push(vm);
      continue;
    }
    const reason = capacity.whyNot(vm);
    // No arrangement helps where every host lacks something, and the search would take all its steps to find that out.
    if (sorted.every(({ node }) => lackAt(vm, node) !== undefined)) {
      left.set(vm.vm, reason);
      continue;
    }
    for (const other of accepted) capacity.remove(other);
    const wanted = [...accepted, vm];
    const budget = { steps: SEARCH_STEPS };
    if (arrange(capacity, wanted, 0, budget)) {
      accepted.push(vm);
    } else {
      left.set(vm.vm, reason);
      for (const other of accepted) capacity.put(other, placed.get(other.vm) ?? 0);
    }
    for (const other of accepted) placed.set(other.vm, capacity.nodeOf(other.vm) ?? 0);
  }
  return { placed, left };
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
): Map<VmId, Map<NodeId, string>> {
  const capacity = new CapacityModel(nodes, fixed, policy);
  const fixedAt = Map.groupBy(fixed, ({ at }) => at);
  const refused = new Map<VmId, Map<NodeId, string>>();
  for (const [host, group] of Map.groupBy(asked, (each) => each.host)) {
    const names = new Set(group.map(({ vm }) => vm.vm));
    const own = (fixedAt.get(host) ?? []).filter(({ vm }) => names.has(vm));
    for (const vm of own) capacity.remove(vm);
    for (const { vm } of group) {
      const objections = capacity.objectionsBut(vm, host);
      if (objections !== null) refused.set(vm.vm, objections);
    }
    for (const vm of own) capacity.put(vm, host);
  }
  return refused;
}

export function comparePriority(left: PlanVm, right: PlanVm): number {
  return right.prio - left.prio || (left.vm < right.vm ? -1 : left.vm > right.vm ? 1 : 0);
}

function lackAt({ lacks }: PlanVm, node: NodeId): string | undefined {
  return lacks?.find(({ nodes }) => nodes.includes(node))?.what;
}

function arrange(
  capacity: CapacityModel,
  wanted: readonly PlanVm[],
  from: number,
  budget: { steps: number },
): boolean {
  const vm = wanted[from];
  if (vm === undefined) return true;
  for (const node of capacity.candidates(vm)) {
    budget.steps -= 1;
    if (budget.steps < 0) return false;
    capacity.put(vm, node);
    if (arrange(capacity, wanted, from + 1, budget)) return true;
    capacity.remove(vm);
  }
  return false;
}

/**
 * Indexes the groups by VM. They are looked up for each VM and host, and there may be thousands, of which a VM is in
 * few.
 */
function groupsByMember(groups: readonly (readonly VmId[])[]): Map<VmId, (readonly VmId[])[]> {
  const byMember = new Map<VmId, (readonly VmId[])[]>();
  for (const group of groups) {
    for (const vm of new Set(group)) {
      const known = byMember.get(vm);
      if (known === undefined) byMember.set(vm, [group]);
      else known.push(group);
    }
  }
  return byMember;
}

interface Load {
  node: PlanNode;
  memoryMib: number;
  vcpus: number;
  count: number;
}

class CapacityModel {
  readonly #loads = new Map<NodeId, Load>();
  readonly #where = new Map<VmId, NodeId>();
  readonly #policy: PlanPolicy;
  readonly #together: ReadonlyMap<VmId, readonly (readonly VmId[])[]>;
  readonly #apart: ReadonlyMap<VmId, readonly (readonly VmId[])[]>;

  constructor(nodes: readonly PlanNode[], vms: readonly PlanVm[], policy: PlanPolicy) {
    this.#policy = policy;
    this.#together = groupsByMember(policy.together);
    this.#apart = groupsByMember(policy.apart);
    for (const node of nodes) this.#loads.set(node.node, { node, memoryMib: 0, vcpus: 0, count: 0 });
    for (const vm of vms) if (vm.at !== null) this.put(vm, vm.at);
  }

  nodeOf(vm: VmId): NodeId | undefined {
    return this.#where.get(vm);
  }

  put(vm: PlanVm, node: NodeId): void {
    this.#where.set(vm.vm, node);
    this.#add(vm, node, 1);
  }

  remove(vm: PlanVm): void {
    const node = this.#where.get(vm.vm);
    if (node === undefined) return;
    this.#where.delete(vm.vm);
    this.#add(vm, node, -1);
  }

  #add(vm: PlanVm, node: NodeId, sign: number): void {
    const load = this.#loads.get(node);
    // A VM may run on a host that is not a candidate. That host's load is not tracked.
    if (load === undefined) return;
    load.memoryMib += sign * vm.memoryMib;
    load.vcpus += sign * vm.vcpus;
    load.count += sign;
  }

  /**
   * Returns the hosts on which the VM fits, best first: not avoided, then preferred, then healthy, then least loaded,
   * then lowest id.
   */
  candidates(vm: PlanVm): NodeId[] {
    return [...this.#loads.values()]
      .filter((load) => this.#objection(vm, load) === null)
      .map((load) => ({
        node: load.node.node,
        avoided:
          (vm.avoid.includes(load.node.node) ? 4 : 0) +
          (vm.preferred === load.node.node ? 0 : 2) +
          (vm.unwell?.includes(load.node.node) === true ? 1 : 0),
        share: this.#share(load, vm),
      }))
      .sort(
        (left, right) => left.avoided - right.avoided || left.share - right.share || left.node - right.node,
      )
      .map(({ node }) => node);
  }

  /** Returns how full the host would be with this VM, measured by its scarcer resource. */
  #share(load: Load, vm: PlanVm): number {
    const memory = (load.memoryMib + vm.memoryMib) / Math.max(1, load.node.memoryMib);
    const vcpus = (load.vcpus + vm.vcpus) / Math.max(1, load.node.vcpus);
    return Math.max(memory, (vcpus * this.#policy.memoryPercent) / Math.max(1, this.#policy.vcpuPercent));
  }

  #objection(vm: PlanVm, load: Load): string | null {
    const { node } = load.node;
    const policy = this.#policy;
    if (vm.only !== null && !vm.only.includes(node)) return "not allowed there";
    if (policy.blocked.includes(node)) return "drained";
    const lack = lackAt(vm, node);
    if (lack !== undefined) return `lacks ${lack}`;
    if (policy.maximumPerNode !== null && load.count >= policy.maximumPerNode)
      return "has its maximum number of VMs";
    if ((load.memoryMib + vm.memoryMib) * 100 > load.node.memoryMib * policy.memoryPercent)
      return "not enough memory";
    if ((load.vcpus + vm.vcpus) * 100 > load.node.vcpus * policy.vcpuPercent) return "not enough vCPUs";
    if (vm.ignoresGroupsOn === node) return null;
    for (const group of this.#together.get(vm.vm) ?? []) {
      const elsewhere = group.some((other) => {
        const where = other === vm.vm ? undefined : this.#where.get(other);
        return where !== undefined && where !== node;
      });
      if (elsewhere) return "must run with its group";
    }
    for (const group of this.#apart.get(vm.vm) ?? []) {
      if (group.some((other) => other !== vm.vm && this.#where.get(other) === node))
        return "must be kept apart";
    }
    return null;
  }

  /** Returns the objection of every host except `host`, or null if the VM fits on one of them. */
  objectionsBut(vm: PlanVm, host: NodeId): Map<NodeId, string> | null {
    const objections = new Map<NodeId, string>();
    for (const [node, load] of this.#loads) {
      if (node === host) continue;
      const objection = this.#objection(vm, load);
      if (objection === null) return null;
      objections.set(node, objection);
    }
    return objections;
  }

  whyNot(vm: PlanVm): Reason {
    const objections = [...this.#loads.values()].map(
      (load) => `node ${load.node.node}: ${this.#objection(vm, load) ?? "fits"}`,
    );
    const message =
      objections.length === 0
        ? `No host can take ${vm.vm} now.`
        : `${vm.vm} fits on no host: ${objections.join(", ")}.`;
    return { code: "VM_NO_ROOM", message, facts: { vm: vm.vm, memoryMib: vm.memoryMib, vcpus: vm.vcpus } };
  }
}
