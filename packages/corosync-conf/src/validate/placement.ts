/** Finds groups and `hosts` that no placement can satisfy. */
import type { NodeId } from "@quorate/contracts";
import type { Findings } from "./findings.ts";
import { type Group, togetherSets } from "./vm-groups.ts";
import type { LocatedRules } from "./vm-rules.ts";

export interface PlacementRules {
  readonly groups: readonly Group[];
  readonly byVm: ReadonlyMap<string, LocatedRules>;
  /** Null if the node list has errors. */
  readonly nodeCount: number | null;
  readonly maximumPerNode: number | null;
}

type Sets = ReadonlyMap<string, readonly string[]>;

const SOFTEN = "or make the group soft";
const NAMES_MAX = 8;

export function checkPlacement(rules: PlacementRules, findings: Findings): void {
  refuseTogetherAndApart(rules.groups, findings);
  const strict = rules.groups.filter(({ isStrict }) => isStrict);
  const sets = togetherSets(strict);
  const allowed = allowedHosts(strict, sets, rules.byVm, findings);
  const seen = new Set<readonly string[]>();
  const { nodeCount, maximumPerNode } = rules;
  for (const { placement, members, section } of strict) {
    // Too large a group is only a warning: released versions accept it, and not all its VMs need to run at once.
    if (placement === "together") {
      const set = sets.get(members[0] ?? "") ?? [];
      if (maximumPerNode === null || set.length <= maximumPerNode || seen.has(set)) continue;
      seen.add(set);
      const what = `${listed(set)} must run together, but maximum_per_node is ${maximumPerNode}`;
      findings.warning(section, what, `raise maximum_per_node, remove a VM, ${SOFTEN}`);
      continue;
    }
    const crowded = withTooFewHosts(members, allowed);
    if (crowded !== null) {
      const only = `${crowded.hosts.length === 1 ? "node" : "nodes"} ${crowded.hosts.join(", ")}`;
      const what = `${listed(crowded.vms)} must be kept apart, but may run only on ${only}`;
      findings.error(section, what, `allow more hosts for them or for the VMs that they run with, ${SOFTEN}`);
    } else if (nodeCount !== null && members.length > nodeCount) {
      const what = `${listed(members)} must be kept apart, but the cluster has only ${nodeCount} ${nodeCount === 1 ? "host" : "hosts"}`;
      findings.warning(section, what, `remove a VM, ${SOFTEN}`);
    }
  }
}

/** Soft groups count too: one that can never be followed is a mistake, and released versions refuse it. */
function refuseTogetherAndApart(groups: readonly Group[], findings: Findings): void {
  const sets = togetherSets(groups);
  for (const { placement, members, section } of groups) {
    if (placement !== "apart") continue;
    for (const both of Map.groupBy(members, (vm) => sets.get(vm) ?? vm).values()) {
      if (both.length < 2) continue;
      const what = `${both.join(" and ")} must be kept apart, but another group keeps them together`;
      findings.error(section, what, "remove one of them from one of the groups");
    }
  }
}

/** Returns the hosts of each VM that is limited by its own `hosts`, or by those of a VM that it must run with. */
function allowedHosts(
  strict: readonly Group[],
  sets: Sets,
  byVm: PlacementRules["byVm"],
  findings: Findings,
): Map<string, readonly NodeId[]> {
  const allowed = new Map<string, readonly NodeId[]>();
  for (const [vm, { rules }] of byVm) if (rules.hosts !== undefined) allowed.set(vm, rules.hosts);
  const seen = new Set<readonly string[]>();
  for (const { placement, members, section } of strict) {
    const set = sets.get(members[0] ?? "");
    if (placement !== "together" || set === undefined || seen.has(set)) continue;
    seen.add(set);
    const limited = set.filter((vm) => allowed.has(vm)).sort();
    const lists = limited.map((vm) => allowed.get(vm) ?? []);
    const common = lists[0]?.filter((node) => lists.every((hosts) => hosts.includes(node)));
    if (common === undefined) continue;
    if (common.length > 0) {
      for (const vm of set) allowed.set(vm, common);
      continue;
    }
    const each = limited.map((vm) => `${vm} (hosts ${allowed.get(vm)?.join(", ")})`);
    const what = `${listed(each)} must run together, but have no host in common`;
    findings.error(section, what, `allow one host for all of them, ${SOFTEN}`);
  }
  return allowed;
}

/**
 * Gives each limited VM a host of its own, by bipartite matching. If that fails, returns VMs that have fewer hosts among
 * them than they are. The recursion is at most as deep as there are hosts.
 */
function withTooFewHosts(
  members: readonly string[],
  allowed: ReadonlyMap<string, readonly NodeId[]>,
): { vms: string[]; hosts: NodeId[] } | null {
  const taken = new Map<NodeId, string>();
  const place = (vm: string, tried: Set<NodeId>): boolean =>
    (allowed.get(vm) ?? []).some((node) => {
      if (tried.has(node)) return false;
      tried.add(node);
      const other = taken.get(node);
      if (other !== undefined && !place(other, tried)) return false;
      taken.set(node, vm);
      return true;
    });
  for (const vm of members) {
    const tried = new Set<NodeId>();
    if (!allowed.has(vm) || place(vm, tried)) continue;
    const hosts = [...tried].sort((a, b) => a - b);
    return { vms: [vm, ...hosts.flatMap((node) => taken.get(node) ?? [])], hosts };
  }
  return null;
}

function listed(names: readonly string[]): string {
  const all = names.toSorted();
  if (all.length > NAMES_MAX)
    return `${all.slice(0, NAMES_MAX).join(", ")} and ${all.length - NAMES_MAX} more`;
  return all.length < 2 ? all.join() : `${all.slice(0, -1).join(", ")} and ${all.at(-1)}`;
}
