import { DOMParser, type Document, type Element } from "@xmldom/xmldom";
import { child, children } from "./disk-layers.ts";

export const QEMU_NAMESPACE = "http://libvirt.org/schemas/domain/qemu/1.0";

/** The root of a document that libvirt has printed. */
export function parseLibvirtXml(xml: string): Element {
  return new DOMParser().parseFromString(xml.trim(), "text/xml").documentElement as Element;
}

/** The root of a document, or null if the text is not XML. */
export function readXml(xml: string): Element | null {
  try {
    return new DOMParser({ onError: () => {} }).parseFromString(xml.trim(), "text/xml").documentElement;
  } catch {
    return null;
  }
}

/**
 * Like `readXml`, but omits the root's children from the first with one of the tags `before`. libvirt must have printed the
 * document, because it indents these children by two blanks. This spares the parser the bulk, and the user's metadata.
 */
export function readFirstChildren(xml: string, root: string, ...before: readonly string[]): Element | null {
  const ends = before.map((tag) => xml.indexOf(`\n  <${tag}`)).filter((index) => index !== -1);
  return readXml(ends.length === 0 ? xml : `${xml.slice(0, Math.min(...ends))}</${root}>`);
}

/**
 * Like `readXml`, but omits the metadata of a domain that libvirt has printed. Other programs may store megabytes there,
 * and parsing those would delay the gate renewals of the same process.
 */
export function readWithoutMetadata(xml: string): Element | null {
  const endTag = "\n  </metadata>";
  const [start, end] = [xml.indexOf("\n  <metadata"), xml.lastIndexOf(endTag)];
  return readXml(start === -1 || end < start ? xml : xml.slice(0, start) + xml.slice(end + endTag.length));
}

/** Whether an attribute may have this value. If not, the caller need not parse, which takes a millisecond per VM. */
export function mayHaveValue(xml: string, value: string): boolean {
  return xml.includes(`'${value}'`) || xml.includes(`"${value}"`);
}

/** The elements with this tag at any depth below `parent`. */
export function elementsIn(parent: Element | null, tag: string): Element[] {
  return [...(parent?.getElementsByTagName(tag) ?? [])];
}

/** The first element at this path below `parent`. */
export function descendant(parent: Element | null, ...path: readonly string[]): Element | null {
  return path.reduce((at, tag) => (at === null ? null : child(at, tag)), parent);
}

/** An attribute's value; empty if it or its element is missing. */
export function attribute(element: Element | null | undefined, name: string): string {
  return element?.getAttribute(name) ?? "";
}

export function textAt(parent: Element | null, ...path: readonly string[]): string {
  return descendant(parent, ...path)?.textContent?.trim() ?? "";
}

/** A domain's devices of one kind. */
export function devicesOf(domain: Element | null, tag: string): Element[] {
  const devices = descendant(domain, "devices");
  return devices === null ? [] : children(devices, tag);
}

/** Appends a copy of an element of any document, and returns the copy. */
export function appendCopy(parent: Element, element: Element): Element {
  const copy = (parent.ownerDocument as Document).importNode(element, true);
  parent.appendChild(copy);
  return copy;
}

export function renamedElement(document: Document, element: Element, tag: string): Element {
  const copy = document.createElement(tag);
  for (const { name, value } of element.attributes) copy.setAttribute(name, value);
  for (const node of element.childNodes) copy.appendChild(document.importNode(node, true));
  return copy;
}
