/** Edits the sections `machines.group`. A group is identified by its members. Everything else stays byte for byte. */
import { joinVmNames } from "@quorate/contracts";
import { type ConfDocument, sectionsNamed } from "../syntax/document.ts";
import { Findings } from "../validate/findings.ts";
import { type Group, readGroups } from "../validate/vm-groups.ts";
import { sectionRemoval, spliced } from "./edit.ts";
import { keySplices, newInMachines } from "./vm-sections.ts";

/** Adds the group, or makes the one that exists strict or soft. */
export function addGroup(
  document: ConfDocument,
  { placement, members, isStrict }: Omit<Group, "section">,
): ConfDocument {
  const same = groupsOf(document, members).filter((group) => group.placement === placement);
  if (same.length === 0) {
    const keys: [string, string][] = [
      ["placement", placement],
      ["members", joinVmNames(members)],
    ];
    return spliced(document, [
      newInMachines(document, "group", isStrict ? keys : [...keys, ["strict", "no"]]),
    ]);
  }
  const changes = { strict: isStrict ? null : "no" };
  const splices = same
    .filter((group) => group.isStrict !== isStrict)
    .flatMap(({ section }) => keySplices(document, { path: "machines.group", sections: [section] }, changes));
  return spliced(document, splices);
}

export function removeGroup(document: ConfDocument, members: readonly string[]): ConfDocument {
  return spliced(
    document,
    groupsOf(document, members).map(({ section }) => sectionRemoval(document, section)),
  );
}

function groupsOf({ root }: ConfDocument, members: readonly string[]): Group[] {
  const wanted = new Set(members);
  return sectionsNamed(root, "machines")
    .flatMap((machines) => readGroups(machines, new Findings("")))
    .filter((group) => group.members.length === wanted.size && group.members.every((vm) => wanted.has(vm)));
}
