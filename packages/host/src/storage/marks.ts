/** Reads and writes the storage marks in a definition's `<metadata>`, which libvirt keeps but does not interpret. */
import { type Document, type Element, XMLSerializer } from "@xmldom/xmldom";
import { child } from "../definition/disk-layers.ts";
import type { StorageMark } from "./storage-kind.ts";

const NAMESPACE = "urn:quorate:storage:1";

/** Whether the definition may have marks. Most have none, and then need not be parsed. */
export function mayHaveMarks(xml: string): boolean {
  return xml.includes(NAMESPACE);
}

export function marksOf(domain: Element, kind: string): StorageMark[] {
  return elementsOf(domain, kind).map((element) =>
    Object.fromEntries(
      [...element.attributes].flatMap(({ name, value }) => (name.startsWith("xmlns") ? [] : [[name, value]])),
    ),
  );
}

/** Replaces the marks of one kind. */
export function setMarks(domain: Element, kind: string, marks: readonly StorageMark[]): void {
  for (const element of elementsOf(domain, kind)) element.parentNode?.removeChild(element);
  const document = domain.ownerDocument as Document;
  for (const mark of marks) {
    const element = document.createElementNS(NAMESPACE, `quorate:${kind}`);
    for (const [name, value] of Object.entries(mark)) element.setAttribute(name, value);
    (containerOf(domain) ?? appendContainer(domain)).appendChild(element);
  }
  const container = containerOf(domain);
  if (container?.getElementsByTagName("*").length === 0) container.parentNode?.removeChild(container);
}

/** The options with which `virsh metadata` gives a domain all marks of this one. libvirt adds the namespace itself. */
export function virshMetadataOptions(domain: Element): string[] {
  const container = containerOf(domain);
  if (container === undefined) return ["--uri", NAMESPACE, "--remove"];
  const document = domain.ownerDocument as Document;
  const plain = document.createElement("storage");
  for (const mark of container.getElementsByTagName("*")) {
    const element = plain.appendChild(document.createElement(mark.localName ?? "")) as Element;
    for (const { name, value } of mark.attributes)
      if (!name.startsWith("xmlns")) element.setAttribute(name, value);
  }
  return ["--uri", NAMESPACE, "--key", "quorate", "--set", new XMLSerializer().serializeToString(plain)];
}

function elementsOf(domain: Element, kind: string): Element[] {
  return [...(containerOf(domain)?.getElementsByTagNameNS(NAMESPACE, kind) ?? [])];
}

/** libvirt keeps only one element of each namespace directly in `<metadata>`. */
function containerOf(domain: Element): Element | undefined {
  return child(domain, "metadata")?.getElementsByTagNameNS(NAMESPACE, "storage")[0];
}

function appendContainer(domain: Element): Element {
  const document = domain.ownerDocument as Document;
  const container = document.createElementNS(NAMESPACE, "quorate:storage");
  (child(domain, "metadata") ?? domain.appendChild(document.createElement("metadata"))).appendChild(
    container,
  );
  return container;
}
