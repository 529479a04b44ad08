/** What a host must have for a VM's memory. */
import type { Element } from "@xmldom/xmldom";
import { child, children } from "../definition/disk-layers.ts";
import { bytesOf } from "../definition/read-definition.ts";
import { attribute, descendant, textAt } from "../definition/xml-elements.ts";
import { numbersOf } from "./number-lists.ts";
import type { Requirement } from "./types.ts";

/** A definition may list the size of ordinary pages too. */
const LARGEST_ORDINARY_PAGE_KIB = 64;

/** The memory of one of the guest's NUMA nodes, or all of it. */
interface Part {
  readonly kib: number;
  /** Null for the host's default size of hugepages, and 0 for no hugepages. */
  readonly pageKib: number | null;
  readonly hostNodes: string;
}

export function hugepages(domain: Element): Requirement[] {
  const parts = partsOf(domain).filter(
    ({ pageKib }) => pageKib === null || pageKib > LARGEST_ORDINARY_PAGE_KIB,
  );
  const groups = Map.groupBy(parts, ({ pageKib, hostNodes }) => `${pageKib} ${hostNodes}`);
  const isMemfd = attribute(descendant(domain, "memoryBacking", "source"), "type") === "memfd";
  return [...groups.values()].map((group) => {
    const { pageKib = null, hostNodes = "" } = group[0] ?? {};
    return {
      ...{ kind: "hugepages", name: String(pageKib ?? "default"), sizeKib: pageKib },
      totalKib: group.reduce((sum, { kib }) => sum + kib, 0),
      ...(hostNodes === "" ? {} : { hostNodes }),
      ...(isMemfd ? { isMemfd } : {}),
    };
  });
}

/** libvirt refuses a node that the host does not have, in any mode. */
export function numaNodes(domain: Element): Requirement[] {
  const bindings = [descendant(domain, "numatune", "memory"), ...below(child(domain, "numatune"), "memnode")];
  return bindings.map((each) => ({ kind: "NUMA node", name: attribute(each, "nodeset") }));
}

/** As in libvirt, a node of the guest takes the page size whose `nodeset` lists it, and otherwise the one without any. */
function partsOf(domain: Element): Part[] {
  const element = descendant(domain, "memoryBacking", "hugepages");
  if (element === null) return [];
  const pages = children(element, "page");
  const sizeOf = (page: Element | undefined) =>
    pages.length === 0 ? null : page === undefined ? 0 : kibOf(attribute(page, "size"), page);
  const [memory, tuning] = [child(domain, "memory"), child(domain, "numatune")];
  const binding = descendant(tuning, "memory");
  const cells = below(descendant(domain, "cpu", "numa"), "cell");
  if (cells.length === 0)
    return [
      { kib: kibOf(textAt(memory), memory), pageKib: sizeOf(pages[0]), hostNodes: strictNodes(binding) },
    ];
  const otherwise = pages.find((page) => attribute(page, "nodeset") === "");
  const partOf = (kib: number, id: number) => ({
    kib,
    pageKib: sizeOf(pages.find((page) => numbersOf(attribute(page, "nodeset")).has(id)) ?? otherwise),
    hostNodes: strictNodes(
      below(tuning, "memnode").find((each) => Number(attribute(each, "cellid")) === id) ?? binding,
    ),
  });
  const modules = below(child(domain, "devices"), "memory").filter(
    (each) => attribute(each, "model") === "dimm",
  );
  return [
    ...cells.map((cell, index) =>
      partOf(kibOf(attribute(cell, "memory"), cell), Number(attribute(cell, "id") || index)),
    ),
    ...modules.map((each) => {
      const size = descendant(each, "target", "size");
      return partOf(kibOf(textAt(size), size), Number(textAt(each, "target", "node")));
    }),
  ];
}

/** In the other modes the kernel may take memory from any node. */
function strictNodes(binding: Element | null): string {
  return ["", "strict"].includes(attribute(binding, "mode")) ? attribute(binding, "nodeset") : "";
}

function below(parent: Element | null, tag: string): Element[] {
  return parent === null ? [] : children(parent, tag);
}

/** `element` names the unit. Returns 0 for what libvirt would not read either. */
function kibOf(amount: string, element: Element | null): number {
  const unit = bytesOf(attribute(element, "unit") || "KiB") ?? 0;
  return /^\d+$/.test(amount) ? Math.ceil((Number(amount) * unit) / 1024) : 0;
}
