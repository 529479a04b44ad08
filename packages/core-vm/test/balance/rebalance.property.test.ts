import { type NodeId, subsets } from "@quorate/contracts";
import { seededRandom, seriesLength } from "@quorate/testing";
import { expect, it } from "vitest";
import { planWithout } from "../../src/index.ts";
import { type ClusterSpec, masterOf, planned } from "../support/layouts.ts";

const SEEDS = seriesLength({ short: 120, long: 3000 });

/** The VMs are placed without regard to their rules, so most clusters begin with some broken. */
function randomCluster(seed: number): ClusterSpec {
  const random = seededRandom(seed);
  const below = (limit: number) => Math.floor(random() * limit);
  const hosts = Array.from({ length: 3 + below(4) }, () => 1000 + 200 * below(4));
  const free = [...hosts];
  const vms = Array.from({ length: 4 + below(9) }, (_, index) => index).flatMap((index) => {
    const [at, memoryMib] = [1 + below(1 + below(hosts.length)), 100 + 100 * below(1 + below(9))];
    if ((free[at - 1] ?? 0) < memoryMib) return [];
    free[at - 1] = (free[at - 1] ?? 0) - memoryMib;
    return { vm: `v${index}`, at, memoryMib, prio: below(2) };
  });
  const some = <Item>(items: readonly Item[], count: number) =>
    items
      .map((item) => ({ item, key: random() }))
      .sort((left, right) => left.key - right.key)
      .slice(0, count)
      .map(({ item }) => item);
  const [names, nodes] = [vms.map(({ vm }) => vm), hosts.map((_, index) => index + 1)];
  const groups = () => (below(2) === 0 ? [] : [some(names, 2 + below(2))]);
  const rules = some(names, below(4)).map((vm) =>
    below(2) === 0 ? { vm, hosts: some(nodes, 2 + below(2)) } : { vm, prefer: some(nodes, 1 + below(2)) },
  );
  const together = below(2) === 0 ? groups() : [];
  return {
    hosts,
    vms,
    policy: { together, apart: groups(), softTogether: groups(), softApart: groups(), rules },
  };
}

/** The number that `quorate plan` gives, by the master's real failover. */
function tolerance(spec: ClusterSpec): number {
  const { state, nowUs, members } = masterOf(spec);
  for (let count = 1; count < members.length / 2; count += 1) {
    for (const down of subsets(members, count))
      if (planWithout(state, down, nowUs).left.length > 0) return count - 1;
  }
  return Math.ceil(members.length / 2) - 1;
}

/** Lists what is broken, independently of the planner. */
function breaches({ hosts, vms, policy = {} }: ClusterSpec) {
  const at = new Map(vms.map((each) => [each.vm, each.at]));
  const pairs = (groups: string[][] | undefined, areTogether: boolean) =>
    (groups ?? []).flatMap((group) =>
      group.flatMap((one) =>
        group
          .filter((other) => one < other && (at.get(one) === at.get(other)) === areTogether)
          .map((other) => `${one} ${other}`),
      ),
    );
  const used = (node: NodeId) => vms.reduce((sum, vm) => sum + (vm.at === node ? (vm.memoryMib ?? 0) : 0), 0);
  const { rules = [] } = policy;
  return {
    strict: [
      ...pairs(policy.apart, true),
      ...pairs(policy.together, false),
      ...rules.filter(({ vm, hosts: only }) => only?.includes(at.get(vm) ?? 0) === false).map(({ vm }) => vm),
      ...hosts.flatMap((memoryMib, index) => (used(index + 1) > memoryMib ? `node ${index + 1}` : [])),
    ],
    soft: [
      pairs(policy.softApart, true).length,
      rules.reduce((sum, { vm, prefer = [] }) => sum + [...prefer, at.get(vm)].indexOf(at.get(vm)), 0),
      pairs(policy.softTogether, false).length,
    ],
  };
}

it("rebalancing breaks no rule, never lowers the tolerance, never returns to a layout, and ends", () => {
  const seen = { moves: 0, vetoes: 0 };
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    let spec = randomCluster(seed);
    let survived = tolerance(spec);
    const layouts = new Set<string>();
    for (let plan = planned(masterOf(spec)); ; plan = planned(masterOf(spec))) {
      if (plan.end === "tolerance") seen.vetoes += 1;
      if (plan.moves.length === 0) break;
      expect(new Set(plan.moves.map(({ vm }) => vm)).size, `seed ${seed}`).toBe(plan.moves.length);
      for (const { vm, to, why } of plan.moves) {
        const about = `seed ${seed}: ${vm} to ${to}, ${why}`;
        const before = breaches(spec);
        layouts.add(spec.vms.map(({ at }) => at).join());
        spec = { ...spec, vms: spec.vms.map((each) => (each.vm === vm ? { ...each, at: to } : each)) };
        const after = breaches(spec);
        expect(layouts, about).not.toContain(spec.vms.map(({ at }) => at).join());
        expect(before.strict, about).toEqual(expect.arrayContaining(after.strict));
        // A soft rule may give way only to one that ranks higher.
        const changes = after.soft.map((count, index) => count - (before.soft[index] ?? 0));
        const first = [after.strict.length - before.strict.length, ...changes].find((change) => change !== 0);
        expect(first ?? 0, about).toBeLessThanOrEqual(0);
        const now = tolerance(spec);
        expect(now, about).toBeGreaterThanOrEqual(survived);
        survived = now;
        seen.moves += 1;
      }
    }
  }
  expect(seen.moves).toBeGreaterThan(SEEDS);
  expect(seen.vetoes).toBeGreaterThan(SEEDS / 50);
});
