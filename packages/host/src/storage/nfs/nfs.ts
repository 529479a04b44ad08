/** Files on NFS. Each instance reaches them through a mount of its own, behind its gate (ADR 55). */
import type { Document, Element } from "@xmldom/xmldom";
import { children, dataStoresOf, type DiskLayer, layersOf, pathOf } from "../../definition/disk-layers.ts";
import { devicesOf } from "../../definition/xml-elements.ts";
import { bypassPageCache } from "../page-cache.ts";
import type { StorageKind, StorageMark } from "../storage-kind.ts";
import {
  exportOf,
  type NfsExport,
  pathOnServer,
  privatePath,
  storageName,
  withoutPrivatePaths,
} from "./exports.ts";

export const nfs: StorageKind = {
  name: "nfs",
  needsAllHosts: true,
  fencesBackingChains: true,

  identify(layer, marks) {
    const found = exportOfLayer(layer, marks);
    if (found === undefined) return null;
    const imageId = `nfs:${found.address}:${pathOnServer(found, pathOf(layer.source))}`;
    return { kind: "nfs", name: storageName(found), fencing: "lease", imageId };
  },

  rewrite(domain, marks, number) {
    for (const disk of devicesOf(domain, "disk")) {
      const layers = [...layersOf(disk), ...dataStoresOf(disk)].filter((each) => exportOfLayer(each, marks));
      for (const { source } of layers) {
        source.setAttribute("file", privatePath(number, pathOf(source)));
        keepOwner(source);
      }
      if (layers.length > 0) bypassPageCache(disk);
    }
  },

  restore: withoutPrivatePaths,

  // The image may belong to the VM's own user, so libvirt has to change its owner again.
  unmark(domain, marks) {
    for (const disk of devicesOf(domain, "disk"))
      for (const layer of [...layersOf(disk), ...dataStoresOf(disk)])
        if (exportOfLayer(layer, marks) !== undefined) removeOwnerLabel(layer.source);
  },
};

function exportOfLayer({ type, source }: DiskLayer, marks: readonly StorageMark[]): NfsExport | undefined {
  return type === "file" ? exportOf(marks, pathOf(source)) : undefined;
}

/** Otherwise libvirt gives the file back to root when an old instance ends, although a new one may be writing to it. */
function keepOwner(source: Element): void {
  removeOwnerLabel(source);
  const label = append(source, "seclabel");
  label.setAttribute("model", "dac");
  label.setAttribute("relabel", "no");
}

function removeOwnerLabel(source: Element): void {
  for (const label of children(source, "seclabel"))
    if (label.getAttribute("model") === "dac") source.removeChild(label);
}

function append(parent: Element, tag: string): Element {
  const element = (parent.ownerDocument as Document).createElement(tag);
  parent.appendChild(element);
  return element;
}
