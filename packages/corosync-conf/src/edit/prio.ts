import { type NodeConfig, PRIO_MAXIMUM, QuorateError } from "@quorate/contracts";
import type { ConfDocument, ConfSection } from "../syntax/document.ts";
import { keysOf, lastKey, sectionsNamed } from "../syntax/document.ts";
import type { PathStep, Splice } from "./edit.ts";
import { insertSection, setValue, spliced } from "./edit.ts";
import { indentationUnit, lineEndingOf, sectionLines } from "./layout.ts";
import type { Member } from "../members.ts";
import { membersOf, nodeSections } from "../members.ts";
import { referenceFor } from "../reference/reference.ts";

interface Ranked {
  readonly id: number;
  readonly prio: number;
}

/**
 * Sets a node's `prio`. A corosync 1 file, which has members and no nodelist, gets a nodelist first. Throws
 * QuorateError NODE_UNKNOWN, or CONFIG_INVALID for an invalid priority.
 */
export function setNodePrio(document: ConfDocument, nodeId: number, prio: number): ConfDocument {
  if (!Number.isSafeInteger(prio) || prio < 0 || prio > PRIO_MAXIMUM) {
    throw new QuorateError(
      "CONFIG_INVALID",
      `${prio} is not a priority`,
      `give a whole number from 0 to ${PRIO_MAXIMUM}`,
    );
  }
  const listed = withNodelist(document);
  return setValue(listed, [...stepsTo(listed, nodeId), "prio"], String(prio));
}

/**
 * Sets a node's `maintenance_until` (ISO 8601, UTC), or removes it with null. Throws QuorateError NODE_UNKNOWN.
 */
export function setMaintenanceUntil(
  document: ConfDocument,
  nodeId: number,
  until: string | null,
): ConfDocument {
  return setOrRemove(document, nodeId, "maintenance_until", until);
}

/** Sets a node's host keys, or removes them with null. Throws QuorateError NODE_UNKNOWN. */
export function setHostKeys(
  document: ConfDocument,
  nodeId: number,
  keys: readonly string[] | null,
): ConfDocument {
  return setOrRemove(document, nodeId, "host_key", keys?.join(" ") ?? null);
}

/**
 * Overwrites the host keys in the file with those of `nodes`, so that a hand-edited file cannot change them. Nodes that
 * are not in `nodes` keep the keys in the file.
 */
export function withHostKeysOf(document: ConfDocument, nodes: readonly NodeConfig[]): ConfDocument {
  const listed = nodeSections(document.root).map((section) => numberIn(section, "nodeid"));
  return nodes
    .filter(({ id }) => listed.includes(id))
    .reduce((text, { id, keys }) => setHostKeys(text, id, keys ?? null), document);
}

function setOrRemove(
  document: ConfDocument,
  nodeId: number,
  key: string,
  value: string | null,
): ConfDocument {
  const listed = withNodelist(document);
  const steps = stepsTo(listed, nodeId);
  if (value !== null) return setValue(listed, [...steps, key], value);
  const section = nodeSections(listed.root).find((each) => numberIn(each, "nodeid") === nodeId);
  const entries = section === undefined ? [] : keysOf(section);
  return spliced(
    listed,
    entries.flatMap((entry) => (entry.key === key ? [{ start: entry.start, end: entry.end, text: "" }] : [])),
  );
}

/**
 * Makes mastership sticky: the node swaps its `prio` with the highest one, and then ranks first (by prio, then lowest
 * id). If a tie would still outrank it, it gets one more than the tied nodes. If it already ranks first, nothing
 * changes.
 * Throws QuorateError NODE_UNKNOWN, or CONFIG_INVALID for a node with `prio: 0`, which never becomes master.
 */
export function swapPrioWithHighest(document: ConfDocument, nodeId: number): ConfDocument {
  const nodes = rankedNodes(document);
  const own = nodes.find((node) => node.id === nodeId);
  if (own === undefined) throw unknownNode(nodeId);
  if (own.prio === 0) {
    throw new QuorateError(
      "CONFIG_INVALID",
      `node ${nodeId} has prio: 0 and never becomes master`,
      `give it a priority first: quorate node prio ${nodeId} N`,
    );
  }
  let edited = document;
  for (const { id, prio } of swapped(nodes, own)) edited = setNodePrio(edited, id, prio);
  return edited;
}

/** Returns the priorities that must change. */
function swapped(nodes: readonly Ranked[], own: Ranked): Ranked[] {
  const [highest = own] = nodes.toSorted((a, b) => b.prio - a.prio || a.id - b.id);
  if (highest.id === own.id) return [];
  const changes = highest.prio === own.prio ? [] : [{ id: highest.id, prio: own.prio }];
  const ties = nodes.filter(
    (node) =>
      node.id < own.id && node.prio === highest.prio && !changes.some((change) => change.id === node.id),
  );
  if (ties.length === 0) return [...changes, { id: own.id, prio: highest.prio }];
  if (highest.prio < PRIO_MAXIMUM) return [...changes, { id: own.id, prio: highest.prio + 1 }];
  const lowered = ties.map((node) => ({ id: node.id, prio: node.prio - 1 }));
  return [...changes, ...lowered, { id: own.id, prio: highest.prio }];
}

/** Returns every node in the file with its effective `prio`. */
function rankedNodes(document: ConfDocument): Ranked[] {
  const defaultPrio = Number(referenceFor("nodelist.node", "prio")?.default);
  const sections = nodeSections(document.root);
  if (sections.length === 0)
    return membersOf(document.root).map(({ nodeId }) => ({ id: nodeId, prio: defaultPrio }));
  return sections.map((section) => {
    const id = numberIn(section, "nodeid");
    const prio = lastKey(section, "prio") === undefined ? defaultPrio : numberIn(section, "prio");
    return { id, prio };
  });
}

export function numberIn(section: ConfSection, key: string): number {
  const value = lastKey(section, key)?.value ?? "";
  if (/^[0-9]+$/.test(value)) return Number(value);
  const what = `the node in line ${section.line} has no valid ${key}`;
  throw new QuorateError(
    "CONFIG_INVALID",
    what,
    "correct the file; `quorate config check FILE` names every problem",
  );
}

/** Returns the path to the node's section. Ids are compared as numbers, because a nodeid may have leading zeros. */
export function stepsTo(document: ConfDocument, nodeId: number): PathStep[] {
  const sections = nodeSections(document.root);
  const index = sections.findIndex((section) => numberIn(section, "nodeid") === nodeId);
  if (index === -1) throw unknownNode(nodeId);
  return ["nodelist", { section: "node", index }];
}

/** Adds an equivalent nodelist to a file that only has corosync 1 members. Any other file is returned unchanged. */
export function withNodelist(document: ConfDocument): ConfDocument {
  if (nodeSections(document.root).length > 0) return document;
  const members = membersOf(document.root);
  if (members.length === 0) return document;
  return spliced(document, [nodelistSplice(document, members)]);
}

function nodelistSplice(document: ConfDocument, members: readonly Member[]): Splice {
  const unit = indentationUnit(document);
  const ending = lineEndingOf(document.text);
  const nodelist = sectionsNamed(document.root, "nodelist").at(-1);
  const nodes = members.flatMap(({ address, nodeId }) =>
    sectionLines(
      ["node"],
      [
        ["ring0_addr", address],
        ["nodeid", String(nodeId)],
      ],
      unit,
      unit,
    ),
  );
  if (nodelist !== undefined) {
    const text = nodes.map((line) => `${line}${ending}`).join("");
    return { start: nodelist.insideEnd, end: nodelist.insideEnd, text };
  }
  const empty = insertSection(document, document.root, ["nodelist"], []);
  const opening = `nodelist {${ending}`;
  const text = empty.text.replace(
    opening,
    () => `${opening}${nodes.map((line) => `${line}${ending}`).join("")}`,
  );
  return { ...empty, text };
}

export function unknownNode(nodeId: number): QuorateError {
  return new QuorateError(
    "NODE_UNKNOWN",
    `there is no node ${nodeId} in the node list`,
    "`quorate nodes` lists them",
  );
}
