import { DOMParser, type Document, type Element } from "@xmldom/xmldom";
import { child, children } from "./disk-layers.ts";

export const QEMU_NAMESPACE = "http://libvirt.org/schemas/domain/qemu/1.0";

/** The root of a document that libvirt has printed. */
export function parseLibvirtXml(xml: string): Element {
  return new DOMParser().parseFromString(xml.trim(), "text/xml").documentElement as Element;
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
export function devicesOf(domain: Element, tag: string): Element[] {
  const devices = child(domain, "devices");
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
