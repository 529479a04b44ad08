/** The hosts' loads and the VMs' rules: whether a VM may be on a host, and how well it is placed there. */
import { type NodeId, type Reason, rulesOf, type VmId } from "@quorate/contracts";
import type { PlanNode, PlanPolicy, PlanVm } from "./inputs.ts";
import { hasMemoryFor, hasRunOn, limitMib, memoryFigures, memoryRemedy } from "./memory.ts";

interface Load {
  node: PlanNode;
  memoryMib: number;
  vcpus: number;
  count: number;
  /** The KiB of each pool that planned VMs would take. */
  hugepages: Record<string, number>;
}

/** Members are counted by host, so that a check takes no longer in a group of thousands. */
interface Group {
  placed: number;
  on: Map<NodeId, number>;
  /** For a strict affinity group: the rules `hosts` of its members. */
  hosts: (readonly NodeId[])[];
}

const GROUP_KINDS = ["together", "apart", "softTogether", "softApart"] as const;
type Membership = Record<(typeof GROUP_KINDS)[number], Group[]>;

/** How far a VM on a host is from its rules, the most important rule first. Zero is best. */
export type RuleCost = readonly [strict: number, softApart: number, prefer: number, softTogether: number];

const NO_COST: RuleCost = [0, 0, 0, 0];

/** Why a host does not take a VM. With `excluded` it is not meant to, so its room does not matter. */
export interface Objection {
  readonly kind: "no-room" | "excluded" | "other";
  readonly text: string;
}

/** `CapacityModel` adds the figures only for people, because a search meets this objection very often. */
const NO_MEMORY: Objection = { kind: "no-room", text: "not enough memory" };

export function otherObjection(text: string): Objection {
  return { kind: "other", text };
}

/** Why no host takes a VM. */
export interface Refusal {
  readonly objections: ReadonlyMap<NodeId, Objection>;
  /** Set if a host lacks only memory. */
  readonly remedy: string | undefined;
}

export function compareCosts(left: RuleCost, right: RuleCost): number {
  return left[0] - right[0] || left[1] - right[1] || left[2] - right[2] || left[3] - right[3];
}

function lackAt({ lacks }: PlanVm, node: NodeId): string | undefined {
  return lacks?.find(({ nodes }) => nodes.includes(node))?.what;
}

function exhaustedPool({ hugepages: need }: PlanVm, { node, hugepages }: Load): string | undefined {
  if (need === undefined || need.heldOn === node.node) return undefined;
  const isShort = ([pool, kib]: [string, number]) =>
    (hugepages[pool] ?? 0) + kib > (node.hugepages?.[pool] ?? Infinity);
  return Object.entries(need.kib).find(isShort)?.[0];
}

export function isOutsideHosts({ rules }: Pick<PlanPolicy, "rules">, vm: VmId, node: NodeId): boolean {
  return rulesOf(rules, vm)?.hosts?.includes(node) === false;
}

function membershipsOf(policy: PlanPolicy): Map<VmId, Membership> {
  const byMember = new Map<VmId, Membership>();
  for (const kind of GROUP_KINDS) {
    for (const members of policy[kind] ?? []) {
      const limits = kind === "together" ? members.map((vm) => rulesOf(policy.rules, vm)?.hosts) : [];
      const group: Group = { placed: 0, on: new Map(), hosts: limits.filter((hosts) => hosts !== undefined) };
      for (const vm of new Set(members)) {
        const known = byMember.get(vm) ?? { together: [], apart: [], softTogether: [], softApart: [] };
        known[kind].push(group);
        byMember.set(vm, known);
      }
    }
  }
  return byMember;
}

export class CapacityModel {
  /** The number of times that a VM was tried on a host. The cores have no clock, so this bounds their effort. */
  work = 0;
  /** The hosts that count as failed. */
  down: readonly NodeId[] = [];
  readonly policy: PlanPolicy;
  readonly #loads = new Map<NodeId, Load>();
  readonly #where = new Map<VmId, NodeId>();
  readonly #memberships: ReadonlyMap<VmId, Membership>;

  constructor(nodes: readonly PlanNode[], vms: readonly PlanVm[], policy: PlanPolicy) {
    this.policy = policy;
    this.#memberships = membershipsOf(policy);
    for (const node of nodes.toSorted((left, right) => left.node - right.node))
      this.#loads.set(node.node, { node, memoryMib: 0, vcpus: 0, count: 0, hugepages: {} });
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
    const membership = this.#memberships.get(vm.vm);
    if (membership !== undefined) {
      for (const kind of GROUP_KINDS) {
        for (const group of membership[kind]) {
          group.placed += sign;
          group.on.set(node, (group.on.get(node) ?? 0) + sign);
        }
      }
    }
    const load = this.#loads.get(node);
    // A VM may run on a host that is not a candidate. That host's load is not tracked.
    if (load === undefined) return;
    load.memoryMib += sign * vm.memoryMib;
    load.vcpus += sign * vm.vcpus;
    load.count += sign;
    if (vm.hugepages === undefined || vm.hugepages.heldOn === node) return;
    for (const [pool, kib] of Object.entries(vm.hugepages.kib))
      load.hugepages[pool] = (load.hugepages[pool] ?? 0) + sign * kib;
  }

  #living(): Load[] {
    const loads = [...this.#loads.values()];
    return this.down.length === 0 ? loads : loads.filter(({ node }) => !this.down.includes(node.node));
  }

  /**
   * Returns the hosts on which the VM fits, best first: not avoided, then preferred, then open to its whole affinity
   * group, then healthy, then best by its soft rules, then least loaded, then lowest id.
   */
  candidates(vm: PlanVm, followsSoftRules = true): NodeId[] {
    const isRanked = followsSoftRules && this.hasSoftRules(vm.vm);
    const fitting = [];
    for (const load of this.#living()) {
      if (this.#objection(vm, load) !== null) continue;
      const { node } = load.node;
      fitting.push({
        node,
        avoided:
          (vm.avoid.includes(node) ? 8 : 0) +
          (vm.preferred === node ? 0 : 4) +
          (this.#excludesGroup(vm.vm, node) ? 2 : 0) +
          (vm.unwell?.includes(node) === true ? 1 : 0),
        cost: isRanked ? this.cost(vm.vm, node) : NO_COST,
        share: this.#share(load, vm, 1),
      });
    }
    return fitting
      .sort(
        (left, right) =>
          left.avoided - right.avoided ||
          compareCosts(left.cost, right.cost) ||
          left.share - right.share ||
          left.node - right.node,
      )
      .map(({ node }) => node);
  }

  /** Whether a member that starts later could not join the VM on this host. */
  #excludesGroup(vm: VmId, node: NodeId): boolean {
    const groups = this.#memberships.get(vm)?.together;
    return groups?.some(({ hosts }) => hosts.some((allowed) => !allowed.includes(node))) === true;
  }

  hasSoftRules(vm: VmId): boolean {
    const { softApart = [], softTogether = [] } = this.#memberships.get(vm) ?? {};
    return softApart.length + softTogether.length > 0 || rulesOf(this.policy.rules, vm)?.prefer !== undefined;
  }

  cost(vm: VmId, node: NodeId): RuleCost {
    const membership = this.#memberships.get(vm);
    const prefer = rulesOf(this.policy.rules, vm)?.prefer ?? [];
    const rank = prefer.indexOf(node);
    return [
      (isOutsideHosts(this.policy, vm, node) ? 1 : 0) +
        this.#membersOn(vm, node, membership?.apart) +
        this.#membersOff(vm, node, membership?.together),
      this.#membersOn(vm, node, membership?.softApart),
      rank === -1 ? prefer.length : rank,
      this.#membersOff(vm, node, membership?.softTogether),
    ];
  }

  /** Counts the other members of the VM's groups on this host. */
  #membersOn(vm: VmId, node: NodeId, groups: readonly Group[] | undefined): number {
    if (groups === undefined || groups.length === 0) return 0;
    const own = this.#where.get(vm) === node ? 1 : 0;
    return groups.reduce((sum, { on }) => sum + (on.get(node) ?? 0) - own, 0);
  }

  /** Counts the other members of the VM's groups on other hosts. */
  #membersOff(vm: VmId, node: NodeId, groups: readonly Group[] | undefined): number {
    if (groups === undefined || groups.length === 0) return 0;
    const own = this.#where.has(vm) ? 1 : 0;
    return groups.reduce((sum, { placed }) => sum + placed - own, 0) - this.#membersOn(vm, node, groups);
  }

  /** Returns how full the host would be with or without this VM, measured by its scarcer resource. */
  #share(load: Load, vm: PlanVm | undefined, sign: number): number {
    const usedMib = load.memoryMib + (load.node.unmanagedMib ?? 0) + sign * (vm?.memoryMib ?? 0);
    const memory = usedMib / Math.max(1, load.node.memoryMib);
    const vcpus = (load.vcpus + sign * (vm?.vcpus ?? 0)) / Math.max(1, load.node.vcpus);
    return Math.max(memory, (vcpus * this.policy.memoryPercent) / Math.max(1, this.policy.vcpuPercent));
  }

  /** Returns the host's load in percent of its limit, with `vm` added (`sign` 1) or taken away (-1). */
  percent(node: NodeId, vm?: PlanVm, sign = 1): number {
    const load = this.#loads.get(node);
    return load === undefined ? 0 : (this.#share(load, vm, sign) * 10_000) / this.policy.memoryPercent;
  }

  /** Whether the free capacity of all hosts together is enough for these VMs. If not, no arrangement holds them. */
  mayHold(vms: readonly PlanVm[]): boolean {
    const { memoryPercent, vcpuPercent, vcpusOnlyRank, maximumPerNode, blocked } = this.policy;
    const returning = vms.filter(({ ranWithMib }) => ranWithMib !== undefined);
    const free = { memory: 0, vcpus: 0, count: 0 };
    for (const { node, memoryMib, vcpus, count } of this.#living()) {
      if (blocked.includes(node.node)) continue;
      const earlierMib = returning.map((vm) => (hasRunOn(vm, node) ? (vm.ranWithMib ?? 0) : 0));
      free.memory += Math.max(memoryMib, limitMib(node.memoryMib, memoryPercent), ...earlierMib) - memoryMib;
      free.vcpus += Math.max(0, node.vcpus * vcpuPercent - vcpus * 100);
      free.count += Math.max(0, (maximumPerNode ?? Infinity) - count);
    }
    for (const { memoryMib, vcpus, ranWithMib } of vms) {
      free.memory -= memoryMib;
      if (vcpusOnlyRank !== true && ranWithMib === undefined) free.vcpus -= vcpus * 100;
    }
    return free.memory >= 0 && free.vcpus >= 0 && free.count >= vms.length;
  }

  /** Returns why the VM may not go to this host, or null if it may. */
  objectionAt(vm: PlanVm, node: NodeId): string | null {
    const load = this.#loads.get(node);
    if (load === undefined) return "not available";
    const objection = this.#objection(vm, load);
    if (objection !== NO_MEMORY) return objection?.text ?? null;
    const { objections, remedy } = this.#refusal(vm, [load]);
    return `${objections.get(node)?.text}. ${remedy}`;
  }

  #objection(vm: PlanVm, load: Load): Objection | null {
    this.work += 1;
    const { node } = load.node;
    const { policy } = this;
    if (isOutsideHosts(policy, vm.vm, node))
      return { kind: "excluded", text: "excluded by its rule `hosts`" };
    if (vm.only !== null && !vm.only.includes(node)) return otherObjection("not allowed there");
    if (policy.blocked.includes(node)) return otherObjection("drained");
    if (load.node.memoryMib === 0) return otherObjection("its libvirt has not answered");
    const lack = lackAt(vm, node);
    if (lack !== undefined) return otherObjection(`lacks ${lack}`);
    const pool = exhaustedPool(vm, load);
    if (pool !== undefined) return { kind: "no-room", text: `not enough ${pool}` };
    if (policy.maximumPerNode !== null && load.count >= policy.maximumPerNode)
      return otherObjection("has its maximum number of VMs");
    const limitsVcpus = policy.vcpusOnlyRank !== true && !hasRunOn(vm, load.node);
    if (limitsVcpus && (load.vcpus + vm.vcpus) * 100 > load.node.vcpus * policy.vcpuPercent)
      return { kind: "no-room", text: "not enough vCPUs" };
    // Memory comes last, so that its remedy is offered only where nothing else is in the way.
    return (
      this.#groupObjection(vm, node) ?? (hasMemoryFor(vm, load, policy.memoryPercent) ? null : NO_MEMORY)
    );
  }

  #groupObjection(vm: PlanVm, node: NodeId): Objection | null {
    const membership = this.#memberships.get(vm.vm);
    if (membership === undefined || vm.ignoresGroupsOn === node) return null;
    if (this.#membersOff(vm.vm, node, membership.together) > 0)
      return otherObjection("must run with its group");
    return this.#membersOn(vm.vm, node, membership.apart) > 0 ? otherObjection("must be kept apart") : null;
  }

  #refusal(vm: PlanVm, loads: readonly Load[]): Refusal {
    const objections = new Map<NodeId, Objection>();
    const short: Load[] = [];
    for (const load of loads) {
      const objection = this.#objection(vm, load) ?? otherObjection("fits");
      if (objection === NO_MEMORY) short.push(load);
      const figures =
        objection === NO_MEMORY ? ` (${memoryFigures(vm, load, this.policy.memoryPercent)})` : "";
      objections.set(load.node.node, { ...objection, text: objection.text + figures });
    }
    return { objections, remedy: short.length === 0 ? undefined : memoryRemedy(vm, short) };
  }

  /** Returns why every host except `host` refuses the VM, or null if it fits on one of them. */
  refusalBut(vm: PlanVm, host: NodeId): Refusal | null {
    const others = [...this.#loads.values()].filter(({ node }) => node.node !== host);
    return others.some((load) => this.#objection(vm, load) === null) ? null : this.#refusal(vm, others);
  }

  whyNot(vm: PlanVm): Reason {
    const { objections, remedy } = this.#refusal(vm, this.#living());
    const hosts = [...objections].map(([node, { text }]) => `node ${node}: ${text}`);
    // A move to a named host considers only that one.
    const where = hosts.length === 1 ? "does not fit on" : "fits on no host:";
    const why =
      hosts.length === 0 ? `No host can take ${vm.vm} now.` : `${vm.vm} ${where} ${hosts.join(", ")}.`;
    const message = remedy === undefined ? why : `${why} ${remedy}.`;
    return { code: "VM_NO_ROOM", message, facts: { vm: vm.vm, memoryMib: vm.memoryMib, vcpus: vm.vcpus } };
  }
}
