import { type Document, type Element, XMLSerializer } from "@xmldom/xmldom";
import { child, layersOf, pathOf } from "../definition/disk-layers.ts";
import { parseDomain } from "../definition/parse-domain.ts";
import { devicesOf } from "../definition/xml-elements.ts";
import type { BackingImages } from "./storage-kind.ts";

/**
 * Adds the backing images that a definition leaves to the images' headers. AppArmor lets QEMU open only those that
 * libvirt's helper finds, and that helper may be unable to read a header.
 */
export function withBackingImages(xml: string, backing: BackingImages): string {
  if (backing.size === 0) return xml;
  const domain = parseDomain(xml, "the definition");
  const append = (parent: Element, tag: string, name: string, value: string) => {
    const element = (domain.ownerDocument as Document).createElement(tag);
    element.setAttribute(name, value);
    parent.appendChild(element);
    return element;
  };
  for (const disk of devicesOf(domain, "disk")) {
    const left = new Map(backing);
    let source = layersOf(disk).at(-1)?.source;
    while (source !== undefined) {
      const [image, below] = [source.parentNode as Element, left.get(pathOf(source))];
      // An empty <backingStore/> ends the chain on purpose.
      if (below === undefined || child(image, "backingStore") !== null) break;
      // A chain may refer to itself.
      left.delete(pathOf(source));
      const store = append(image, "backingStore", "type", "file");
      append(store, "format", "type", below.format);
      source = append(store, "source", "file", below.path);
    }
  }
  return new XMLSerializer().serializeToString(domain);
}
