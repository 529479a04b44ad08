import { splitVmNames } from "@quorate/contracts";
import { type ConfSection, sectionsNamed } from "../syntax/document.ts";
import type { Findings } from "./findings.ts";
import { TypedSection } from "./typed-section.ts";

export interface Group {
  readonly placement: "together" | "apart";
  readonly isStrict: boolean;
  /** Sorted, and each once. */
  readonly members: string[];
  readonly section: ConfSection;
}

export function readGroups(machines: ConfSection, findings: Findings): Group[] {
  return sectionsNamed(machines, "group").flatMap((section): Group[] => {
    const typed = new TypedSection("machines.group", [section], findings, section);
    typed.require(["placement", "members"], findings);
    const placement = typed.string("placement")?.value;
    const members = typed.string("members");
    if ((placement !== "together" && placement !== "apart") || members === undefined) return [];
    const names = [...new Set(splitVmNames(members.value))].sort();
    if (names.length < 2) {
      findings.warning(members.position ?? section, "a group with one VM has no effect", "name at least two");
    }
    return [{ placement, isStrict: typed.booleanOrDefault("strict").value, members: names, section }];
  });
}

/**
 * Maps each member of a `together` group to all VMs that it runs with, itself included. Groups that share a VM are
 * merged, and their members map to the same array.
 */
export function togetherSets(groups: readonly Group[]): Map<string, readonly string[]> {
  const sets = new Map<string, string[]>();
  for (const { placement, members } of groups) {
    if (placement !== "together") continue;
    // Merging into the largest set keeps the cost at n log n.
    const [largest = [], ...others] = [...new Set(members.map((vm) => sets.get(vm) ?? [vm]))].sort(
      (a, b) => b.length - a.length,
    );
    for (const vm of others.flat()) largest.push(vm);
    for (const vm of [...members, ...others.flat()]) sets.set(vm, largest);
  }
  return sets;
}
