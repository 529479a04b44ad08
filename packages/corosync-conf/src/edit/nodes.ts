import type { ConfDocument, ConfSection } from "../syntax/document.ts";
import { lastKey, sectionsNamed } from "../syntax/document.ts";
import { insertSection, sectionRemoval, setValue, spliced } from "./edit.ts";
import { lineEndingOf } from "./layout.ts";
import { numberIn, stepsTo, unknownNode, withNodelist } from "./prio.ts";
import { linksOf, nodeSections } from "../members.ts";
import { nodeRemovalFromRules } from "./vm-rules.ts";

export interface NewNode {
  readonly id: number;
  /** One address per ring. */
  readonly addresses: readonly string[];
  readonly name: string | null;
  readonly prio: number;
  /** The node's own host key, or null if it has none. */
  readonly key: string | null;
}

/** Adds a node to the node list, in the file's own layout. The rest of the file is unchanged. */
export function addNode(document: ConfDocument, node: NewNode): ConfDocument {
  const listed = withNodelist(document);
  const nodelist = sectionsNamed(listed.root, "nodelist").at(-1) ?? listed.root;
  const links = linksOf(listed.root);
  const keys: [string, string][] = [
    ...node.addresses.map((address, ring): [string, string] => [`ring${links[ring] ?? ring}_addr`, address]),
    ["nodeid", String(node.id)],
    ...(node.name === null ? [] : [["name", node.name] as [string, string]]),
    ["prio", String(node.prio)],
    ...(node.key === null ? [] : [["host_key", node.key] as [string, string]]),
  ];
  return spliced(listed, [insertSection(listed, nodelist, ["node"], keys)]);
}

/**
 * Removes a node from the node list and from the rules of VMs, together with its power device. Throws QuorateError
 * NODE_UNKNOWN or UNSAFE.
 */
export function removeNode(document: ConfDocument, nodeId: number): ConfDocument {
  const listed = withNodelist(document);
  const section = nodeSections(listed.root).find((each) => numberIn(each, "nodeid") === nodeId);
  if (section === undefined) throw unknownNode(nodeId);
  const isOfNode = (device: ConfSection) => Number(lastKey(device, "node")?.value) === nodeId;
  const devices = sectionsNamed(listed.root, "fencing")
    .flatMap((fencing) => sectionsNamed(fencing, "device"))
    .filter(isOfNode);
  return spliced(listed, [
    ...[section, ...devices].map((each) => sectionRemoval(listed, each)),
    ...nodeRemovalFromRules(listed, nodeId),
  ]);
}

/**
 * Replaces the sections `nodelist` and `quorum` by those of `source`. Nodes that it lacks are removed as by `removeNode`.
 * Throws QuorateError UNSAFE.
 */
export function withNodesOf(document: ConfDocument, source: ConfDocument): ConfDocument {
  const idsIn = ({ root }: ConfDocument) =>
    nodeSections(root).flatMap((each) => numberIn(each, "nodeid") ?? []);
  const [from, to] = [withNodelist(source), withNodelist(document)];
  const reduced = idsIn(to)
    .filter((id) => !idsIn(from).includes(id))
    .reduce(removeNode, to);
  return ["nodelist", "quorum"].reduce((each, name) => {
    const ending = lineEndingOf(each.text);
    const text = sectionsNamed(from.root, name)
      .map(({ start, end }) => `${from.text.slice(start, end).trimEnd()}${ending}`)
      .join("");
    const [first, ...others] = sectionsNamed(each.root, name);
    if (first === undefined) {
      const end = each.text.length;
      return text === "" ? each : spliced(each, [{ start: end, end, text: `${ending}${text}` }]);
    }
    return spliced(each, [
      { start: first.start, end: first.end, text },
      ...others.map(({ start, end }) => ({ start, end, text: "" })),
    ]);
  }, reduced);
}

/** Throws QuorateError NODE_UNKNOWN. */
export function setNodeVotes(document: ConfDocument, nodeId: number, votes: number): ConfDocument {
  const listed = withNodelist(document);
  return setValue(listed, [...stepsTo(listed, nodeId), "quorum_votes"], String(votes));
}

/** Applies `change` to `quorum.expected_votes`. A file without that key is returned unchanged. */
export function changeExpectedVotes(
  document: ConfDocument,
  change: (expected: number) => number,
): ConfDocument {
  const written = sectionsNamed(document.root, "quorum").flatMap(
    (section) => lastKey(section, "expected_votes") ?? [],
  );
  const expected = Number(written.at(-1)?.value);
  if (!Number.isSafeInteger(expected)) return document;
  return setValue(document, ["quorum", "expected_votes"], String(change(expected)));
}
