import type { HugepagePools } from "@quorate/core-vm";
import type { Offers, VmNeeds } from "./offer-summary.ts";

/** Collects what the planner needs to add up the hugepages of several VMs. Undefined if no VM needs any. */
export function hugepagePools(vms: readonly VmNeeds[], offers: Offers): HugepagePools | undefined {
  const free: HugepagePools["free"] = {};
  const byKey = new Map<string, Map<string, number>>();
  for (const [node, offer] of offers)
    for (const { key, pool, neededKib, freeKib } of offer?.hugepages ?? []) {
      // Requirements are checked at different times, so their figures for one pool may differ.
      free[node] = { ...free[node], [pool]: Math.min(freeKib, free[node]?.[pool] ?? freeKib) };
      byKey.getOrInsert(key, new Map()).set(pool, neededKib);
    }
  const needs = vms.flatMap(({ vm, keys, runsOn }) => {
    const kib: Record<string, number> = {};
    for (const key of keys ?? [])
      for (const [pool, neededKib] of byKey.get(key) ?? []) kib[pool] = (kib[pool] ?? 0) + neededKib;
    return Object.keys(kib).length === 0 ? [] : [[vm, { kib, heldOn: runsOn }] as const];
  });
  return needs.length === 0 ? undefined : { free, needs: Object.fromEntries(needs) };
}
