import type { Element, Node } from "@xmldom/xmldom";
import { networkOfNic } from "./libvirt-networks.ts";
import { definitionDigest } from "./definition-digest.ts";
import { child, children } from "./disk-layers.ts";
import { parseDomain } from "./parse-domain.ts";
import { devicesOf } from "./xml-elements.ts";

/**
 * Whether two stored definitions describe the same VM. Indentation, quotes and the order of attributes do not count,
 * because they change whenever Quorate edits a definition. Throws QuorateError DEFINITION_BROKEN.
 */
export function isSameDefinition(one: string, other: string): boolean {
  return (
    one === other ||
    canonicalForm(parseDomain(one, "the definition")) === canonicalForm(parseDomain(other, "the definition"))
  );
}

/**
 * A digest that a snapshot and its merge leave as it was, although they rewrite the disk as libvirt prints it. It does not
 * cover backing chains. Throws QuorateError DEFINITION_BROKEN.
 */
export function contentDigest(xml: string): string {
  const domain = parseDomain(xml, "the definition");
  for (const disk of devicesOf(domain, "disk")) {
    for (const chain of children(disk, "backingStore")) disk.removeChild(chain);
    const sorted = [...disk.childNodes].toSorted((left, right) =>
      left.nodeName.localeCompare(right.nodeName),
    );
    for (const each of sorted) disk.appendChild(each);
  }
  return definitionDigest(canonicalForm(domain));
}

/** Whether libvirt prints what it was given, in its own order of elements. */
export function isAsWritten(printed: string, written: string): boolean {
  const sorted = (xml: string) => JSON.stringify(tokensOf(parseDomain(xml, "the definition"), true));
  return sorted(printed) === sorted(written);
}

function canonicalForm(domain: Element): string {
  // A libvirt network may have another bridge on each host, and the one that is stored depends on where it was resolved.
  for (const nic of devicesOf(domain, "interface"))
    if (networkOfNic(nic)?.kind != null) child(nic, "source")?.removeAttribute("bridge");
  return JSON.stringify(tokensOf(domain));
}

/** Lists the nodes in document order. It does not recurse, since a definition may be nested thousands of levels deep. */
function tokensOf(domain: Element, sortsByName = false): unknown[] {
  const tokens: unknown[] = [];
  const open: Node[] = [domain];
  for (let node = open.pop(); node !== undefined; node = open.pop()) {
    const all = [...node.childNodes];
    const content = all.length > 1 ? all.filter((each) => !isIndentation(each)) : all;
    const attributes = node.nodeType === node.ELEMENT_NODE ? [...(node as Element).attributes] : [];
    const pairs = attributes.map(({ name, value }) => `${name}=${value}`).sort();
    tokens.push([node.nodeName, node.nodeValue, pairs, content.length]);
    if (sortsByName) content.sort((left, right) => left.nodeName.localeCompare(right.nodeName));
    open.push(...content.toReversed());
  }
  return tokens;
}

function isIndentation(node: Node): boolean {
  return node.nodeType === node.TEXT_NODE && node.nodeValue?.trim() === "";
}
