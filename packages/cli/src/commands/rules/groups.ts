/** `quorate group`: affinity and anti-affinity groups. */
import { QuorateError, quotedForShell, someNames } from "@quorate/contracts";
import { addGroup, removeGroup } from "@quorate/corosync-conf";
import {
  brokenGroups,
  fetchVmKnowledge,
  matchName,
  type NodeDirs,
  type VmLine,
  vmLines,
  type GroupLine,
  groupLines,
  vmNamed,
} from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import { formatTable } from "../../table.ts";
import { configurationInForce } from "../config/change.ts";
import { withVms } from "../vm/vms.ts";
import { type ChangedRules, changeRules } from "./change-rules.ts";

export async function createGroup(
  paths: NodeDirs,
  typed: readonly string[],
  { placement, strict }: Omit<GroupLine, "members">,
): Promise<CommandResult> {
  const { lines, groups } = await vmsAndGroups(paths);
  const vms = [...lines.keys()];
  const members = [...new Set(namesIn(typed).map((name) => vmNamed(vms, name)))].sort();
  if (members.length < 2)
    throw new QuorateError("USAGE", "A group needs at least two different VMs.", "Name all of its VMs.");
  const rule = `${someNames(members)} ${strict ? "must" : "should"} run ${placement}`;
  const committed = await changeRules(
    paths,
    { code: "operator_rules", message: `The operator set a group: ${rule}.` },
    (document) => addGroup(document, { placement, members, isStrict: strict }),
    // A file may have a group that is too large, but only because released versions accept it.
    { refusesWarnings: true },
  );
  const group = { placement, strict, members };
  const notes = stateOf(group, lines);
  const wasOther = groups.some(
    (each) =>
      each.placement === placement &&
      each.strict !== strict &&
      each.members.toSorted().join() === members.join(),
  );
  const before = wasOther ? ` (the group was ${strict ? "soft" : "strict"})` : "";
  return {
    json: { ...group, changed: committed.changed },
    text: `${rule}${before}. ${outcome(committed)}\n${notes.map((note) => `At present ${note}.\n`).join("")}`,
  };
}

export async function deleteGroup(paths: NodeDirs, typed: readonly string[]): Promise<CommandResult> {
  const known = (await vmsAndGroups(paths)).groups.flatMap((group) => group.members);
  const members = [...new Set(namesIn(typed).map((name) => matchName(known, name) ?? name))].sort();
  const names = someNames(members);
  const committed = await changeRules(
    paths,
    { code: "operator_rules", message: `The operator removed the group of ${names}.` },
    (document) => removeGroup(document, members),
  );
  const json = { members, changed: committed.changed };
  if (committed.changed) return { json, text: `The group of ${names} is removed. ${outcome(committed)}\n` };
  const larger = groupLines(committed.config.machines).find((group) =>
    members.every((vm) => group.members.includes(vm)),
  );
  const hint =
    larger === undefined
      ? "See: quorate group list"
      : `A larger one has them. To remove that: quorate group remove ${larger.members.map(quotedForShell).join(" ")}`;
  return { json, text: `There is no group of exactly ${names}: nothing was changed. ${hint}\n` };
}

export async function listGroups(paths: NodeDirs): Promise<CommandResult> {
  const { lines, groups } = await vmsAndGroups(paths);
  const listed = groups.map((group) => ({ ...group, notes: stateOf(group, lines) }));
  const rows = listed.map(({ placement, strict, members, notes }) => [
    placement,
    strict ? "yes" : "no",
    members.join(", "),
    notes.join("; "),
  ]);
  const text =
    rows.length === 0
      ? "There are no groups. See: quorate group add --help\n"
      : formatTable([["PLACEMENT", "STRICT", "VMS", "NOTES"], ...rows]);
  return { json: { groups: listed }, text };
}

async function vmsAndGroups(paths: NodeDirs) {
  return withVms(paths, async (bus, { nodeId }) => {
    const { own, master } = await fetchVmKnowledge(bus, nodeId);
    const { config } = await configurationInForce(bus, nodeId);
    return {
      lines: new Map(vmLines(own, master).map((line) => [line.vm, line])),
      groups: groupLines(config.machines),
    };
  });
}

/** No name has a comma, so a list may be typed as `group list` prints it. */
function namesIn(typed: readonly string[]): string[] {
  return typed.flatMap((text) => text.split(",").map((name) => name.trim())).filter((name) => name !== "");
}

function outcome({ changed, version }: ChangedRules): string {
  return changed ? `Committed as version ${version} of the configuration.` : "Nothing had to be changed.";
}

/** Says how the running VMs break the group, and which of its members do not exist. */
function stateOf({ placement, members }: GroupLine, lines: ReadonlyMap<string, VmLine>): string[] {
  const present = members.flatMap((vm) => lines.get(vm) ?? []);
  const broken = brokenGroups({ together: [], apart: [], [placement]: [members] }, present).map(({ vms }) =>
    placement === "apart"
      ? `${someNames(vms.map(({ vm }) => vm))} share node ${vms[0]?.node}`
      : `its VMs are spread over nodes ${[...new Set(vms.map(({ node }) => node))].join(", ")}`,
  );
  const unknown = members.filter((vm) => !lines.has(vm));
  return [...broken, ...(unknown.length === 0 ? [] : [`Quorate manages no VM ${someNames(unknown)}`])];
}
