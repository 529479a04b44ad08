/** What a merge or a copy that is about to switch a disk's image means for a definition (ADR 109). */
import { posix } from "node:path";
import type { DiskDoubt } from "@quorate/contracts";
import { type Document, type Element, XMLSerializer } from "@xmldom/xmldom";
import type { VmDisk } from "../hypervisor/hypervisor.ts";
import { child, keyOfLayer, layersOf } from "./disk-layers.ts";
import { domainText, parseDomain } from "./parse-domain.ts";
import { disksOf, replaceSource } from "./running-disks.ts";
import { attribute, parseLibvirtXml } from "./xml-elements.ts";

/** A script may make a new directory for each backup. */
const KEPT_DIRECTORIES = 4;

/**
 * Lists the disks that libvirt is mirroring. Such a job can switch to its destination at any moment, and the host may
 * die before it has reported that. `ran` is the definition that describes the running VM.
 */
export function mirroredDisks(live: string, ran: string): DiskDoubt[] {
  if (!live.includes("<mirror")) return [];
  const known = disksOf(parseDomain(ran, "the definition"));
  return [...disksOf(parseDomain(live, "the running VM"))].flatMap(([target, disk]): DiskDoubt[] => {
    const mirror = child(disk, "mirror");
    const [stored, other] = [topImageOf(known.get(target)), topImageOf(mirror)];
    if (mirror === null || stored === undefined || other === undefined) return [];
    // Only the disk's own chain names the images below the destination of a merge.
    const base = layersOf(disk).find((layer) => keyOfLayer(layer) === other)?.source.parentNode;
    const otherXml = diskXmlOf((base as Element | undefined) ?? mirror);
    return [{ target, cause: base === undefined ? "copy" : "merge", stored, other, otherXml }];
  });
}

/** Returns a `<disk>` whose top image is that of a `<backingStore>` or `<mirror>`. */
export function diskXmlOf(image: Element): string {
  const document = image.ownerDocument as Document;
  const disk = document.createElement("disk");
  disk.setAttribute("type", attribute(image, "type"));
  const driver = disk.appendChild(document.createElement("driver")) as Element;
  driver.setAttribute("type", attribute(child(image, "format"), "type") || "raw");
  const below = child(image, "backingStore");
  // A shallow copy does not show its chain yet, and an empty element would hide the one in its header.
  const hasChain = below !== null && child(below, "source") !== null;
  for (const part of [child(image, "source"), hasChain ? below : null])
    if (part !== null) disk.appendChild(part.cloneNode(true));
  return new XMLSerializer().serializeToString(disk);
}

/** Leaves out the doubts about images that the definition no longer starts from. */
export function doubtsAbout(xml: string, doubts: readonly DiskDoubt[]): DiskDoubt[] {
  if (doubts.length === 0) return [];
  const disks = disksOf(parseDomain(xml, "the definition"));
  return doubts.filter(({ target, stored }) => topImageOf(disks.get(target)) === stored);
}

/** Returns the definition with the other image of each of these disks. */
export function withOtherImages(xml: string, doubts: readonly DiskDoubt[]): string {
  const domain = parseDomain(xml, "the definition");
  for (const [target, disk] of disksOf(domain)) {
    const doubt = doubts.find((each) => each.target === target);
    if (doubt !== undefined) replaceSource(disk, parseLibvirtXml(doubt.otherXml));
  }
  return domainText(domain);
}

/** Adds the shared directories in which these disks have an overlay apart from its image. A backup's next one is likely there too. */
export function withOverlayDirectories(known: readonly string[], disks: readonly VmDisk[]): string[] {
  const found = disks.flatMap(({ images: [top, below] }) => {
    if (top?.kind !== "shared-mount" || below === undefined) return [];
    const directory = posix.dirname(top.source);
    return directory === posix.dirname(below.source) ? [] : directory;
  });
  return [...new Set([...found, ...known])].slice(0, KEPT_DIRECTORIES);
}

function topImageOf(disk: Element | null | undefined): string | undefined {
  return disk == null ? undefined : layersOf(disk).map(keyOfLayer)[0];
}
