/** What `status` says about the VMs' placement rules. Strict groups are in group-problems.ts. */
import type { Reason } from "@quorate/contracts";
import { unmetSoftRules, vmsOutsideHosts } from "../vm/broken-rules.ts";
import { linesOf, type VmKnowledge } from "../vm/lines.ts";

export function hostRuleProblems(knowledge: VmKnowledge | null): Reason[] {
  if (knowledge?.own.rules?.some(({ hosts }) => hosts !== undefined) !== true) return [];
  return vmsOutsideHosts(linesOf(knowledge));
}

export function softRuleNotes(knowledge: VmKnowledge | null): Reason[] {
  if (knowledge === null) return [];
  const { groups, rules = [] } = knowledge.own;
  const softGroups = (groups?.softApart?.length ?? 0) + (groups?.softTogether?.length ?? 0);
  if (softGroups === 0 && rules.every(({ prefer }) => prefer === undefined)) return [];
  return unmetSoftRules(groups, linesOf(knowledge));
}
