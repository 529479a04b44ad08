/** Keeps a new definition from ending a VM's fencing just because this host cannot see its storage. */
import { QuorateError, quotedForShell } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import { dataStoresOf, type DiskLayer, layersOf, pathOf } from "../definition/disk-layers.ts";
import { textOf } from "../definition/parse-domain.ts";
import { hostImagesOf } from "../definition/read-disks.ts";
import { devicesOf } from "../definition/xml-elements.ts";
import { storageOf, whyLocal } from "./kinds.ts";

/** Throws STORAGE_UNREACHABLE if an image that `before` has on shared storage has no mark in `domain`. */
export function refuseLostMarks(before: Element, domain: Element, warnings: readonly string[]): void {
  const needed = hostImagesOf(domain).flatMap(({ path, isMedium }) => (isMedium ? [] : path));
  const unmarked = allLayers(domain)
    .filter((layer) => storageOf(layer) === null && whyLocal(layer) === null)
    .map(({ source }) => pathOf(source));
  for (const layer of allLayers(before)) {
    const [path, storage] = [pathOf(layer.source), storageOf(layer)];
    if (storage === null || !needed.includes(path) || !unmarked.includes(path)) continue;
    const vm = textOf(before, "name") ?? "";
    const why = warnings.map((warning) => ` Note: ${warning}.`).join("");
    throw new QuorateError(
      "STORAGE_UNREACHABLE",
      `${vm} has ${path} on the ${storage.kind} storage ${storage.name}. Defined on this host, it would lose that storage and its failover.${why}`,
      `Define it on a host that is connected to that storage. If the disk has moved, run this first: quorate vm forget ${quotedForShell(vm)}`,
    );
  }
}

function allLayers(domain: Element): DiskLayer[] {
  return devicesOf(domain, "disk").flatMap((disk) => [...layersOf(disk), ...dataStoresOf(disk)]);
}
