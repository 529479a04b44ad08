/** Edits the keys of `machines` and its sections `vm`. Everything else stays byte for byte. */
import {
  joinVmNames,
  type NodeId,
  QuorateError,
  quotedForShell,
  splitVmNames,
  VM_RULE_LIST,
  type VmRuleType,
} from "@quorate/contracts";
import { nodeSections } from "../members.ts";
import { type ConfDocument, type ConfSection, keysOf, lastKey, sectionsNamed } from "../syntax/document.ts";
import { membersIn, vmNameIn } from "../values/name-lists.ts";
import { checkName } from "../values/pasted-text.ts";
import { checkWritable, replacement, sectionRemoval, type Splice, spliced } from "./edit.ts";
import { numberIn } from "./prio.ts";
import { inMachines, type KeyChanges, keySplices, newInMachines } from "./vm-sections.ts";

export function ruleKeysOfKind(kind: VmRuleType["kind"]): string[] {
  return VM_RULE_LIST.filter(({ type }) => type.kind === kind).map(({ key }) => key);
}

export function vmOfSection(section: ConfSection): string {
  return vmNameIn(lastKey(section, "name")?.value ?? "");
}

/** The VMs that have a section, even one without rules. */
export function vmsWithSection(document: ConfDocument): string[] {
  return inMachines(document, "vm").map(vmOfSection);
}

/** Each rule of a VM as it is written in the file, or null if it is not. */
export function vmRuleTexts(document: ConfDocument, vm: string): KeyChanges {
  const section = sectionOf(document, vm);
  return Object.fromEntries(
    VM_RULE_LIST.map(({ key }) => [key, (section && lastKey(section, key)?.value) ?? null]),
  );
}

/** The file must have a section `machines`. */
export function setMachinesKeys(document: ConfDocument, changes: KeyChanges): ConfDocument {
  checkAll(changes);
  const sections = sectionsNamed(document.root, "machines");
  return spliced(document, keySplices(document, { path: "machines", sections }, changes));
}

/** Adds the VM's section if it is needed, and removes it once it has neither a rule nor a comment. */
export function setVmRules(document: ConfDocument, vm: string, changes: KeyChanges): ConfDocument {
  checkAll(changes);
  const section = sectionOf(document, vm);
  if (section !== undefined) return spliced(document, ruleSplices(document, section, changes));
  const keys = Object.entries(changes).flatMap(([key, value]) =>
    value === null ? [] : [[key, value] as const],
  );
  return keys.length === 0
    ? document
    : spliced(document, [newInMachines(document, "vm", [["name", vm], ...keys])]);
}

export function removeVmRules(document: ConfDocument, vm: string): ConfDocument {
  const section = sectionOf(document, vm);
  return section === undefined ? document : spliced(document, [sectionRemoval(document, section)]);
}

/** Gives a VM its new name in its section, in `after` and in groups. */
export function renameVmInRules(document: ConfDocument, from: string, to: string): ConfDocument {
  const inLists = (section: string, key: string, namesIn: (text: string) => string[]) =>
    inMachines(document, section)
      .flatMap(keysOf)
      .filter((entry) => entry.key === key && namesIn(entry.value).includes(from))
      .map((entry) => {
        const names = new Set(namesIn(entry.value).map((name) => (name === from ? to : name)));
        return replacement(entry, joinVmNames([...names]));
      });
  return spliced(document, [
    ...inLists("group", "members", membersIn),
    ...ruleKeysOfKind("vms").flatMap((key) => inLists("vm", key, splitVmNames)),
    ...inMachines(document, "vm")
      .flatMap(keysOf)
      .filter(({ key, value }) => key === "name" && vmNameIn(value) === from)
      .map((entry) => replacement(entry, to)),
  ]);
}

/**
 * Takes a node out of `hosts` and `prefer`. Throws QuorateError UNSAFE if a VM may run only there, because deleting its
 * `hosts` would let it run anywhere.
 */
export function nodeRemovalFromRules(document: ConfDocument, nodeId: NodeId): Splice[] {
  const nodes = nodeSections(document.root);
  const ids = new Set(nodes.map((node) => numberIn(node, "nodeid")));
  const node = nodes.find((each) => numberIn(each, "nodeid") === nodeId);
  const name = checkName("name", (node && lastKey(node, "name")?.value) ?? "");
  const isNode = (word: string) =>
    /^\d+$/.test(word) && ids.has(Number(word)) ? Number(word) === nodeId : name.ok && word === name.value;
  return inMachines(document, "vm").flatMap((section) => {
    const changes: Record<string, string | null> = {};
    for (const key of ruleKeysOfKind("nodes")) {
      const words = splitVmNames(lastKey(section, key)?.value ?? "");
      if (words.some(isNode)) changes[key] = joinVmNames(words.filter((word) => !isNode(word))) || null;
    }
    if (changes["prefer"] === null) changes["failback"] = null;
    if (changes["hosts"] !== null) return ruleSplices(document, section, changes);
    const vm = vmOfSection(section);
    const command = `quorate vm policy ${quotedForShell(vm)} --hosts default`;
    throw new QuorateError(
      "UNSAFE",
      `${vm} may run only on node ${nodeId}.`,
      `Give it other hosts first, or allow all: ${command}`,
    );
  });
}

function sectionOf(document: ConfDocument, vm: string): ConfSection | undefined {
  return inMachines(document, "vm").find((section) => vmOfSection(section) === vm);
}

function ruleSplices(document: ConfDocument, section: ConfSection, changes: KeyChanges): Splice[] {
  const splices = keySplices(document, { path: "machines.vm", sections: [section] }, changes);
  const isEmptied =
    splices.length > 0 &&
    splices.every(({ text }) => text === "") &&
    section.entries.every(
      (entry) => entry.kind === "key" && (entry.key === "name" || changes[entry.key] === null),
    ) &&
    !/^[ \t]*#/m.test(document.text.slice(section.insideStart, section.insideEnd));
  return isEmptied ? [sectionRemoval(document, section)] : splices;
}

function checkAll(changes: KeyChanges): void {
  for (const [key, value] of Object.entries(changes)) if (value !== null) checkWritable([key], value);
}
