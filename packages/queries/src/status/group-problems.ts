import { quotedForShell } from "@quorate/contracts";
import { type BrokenGroup, brokenGroups } from "../vm/broken-groups.ts";
import { linesOf, type VmKnowledge } from "../vm/lines.ts";

/** The broken group rules, as `status` lists them. */
export function groupProblems(knowledge: VmKnowledge | null) {
  const groups = knowledge?.own.groups;
  if (knowledge === null || groups === undefined || groups.together.length + groups.apart.length === 0)
    return [];
  return brokenGroups(groups, linesOf(knowledge)).map(problemOf);
}

function problemOf({ placement, vms }: BrokenGroup) {
  const names = vms.map(({ vm }) => vm).join(", ");
  const last = vms.at(-1);
  const message =
    placement === "apart"
      ? `${names} should run apart, but share node ${last?.node}.`
      : `${names} should run together, but are on nodes ${[...new Set(vms.map(({ node }) => node))].join(", ")}.`;
  const home = vms[0]?.node;
  const stray = vms.find(({ node }) => node !== home);
  const remedy =
    stray === undefined
      ? `Move ${quotedForShell(last?.vm ?? "")} to a host without another member of the group (quorate vm move), or change the group in the configuration.`
      : `Change the group in the configuration, or bring them together: quorate vm move ${quotedForShell(stray.vm)} ${home}`;
  return { message, facts: { placement, remedy } };
}
