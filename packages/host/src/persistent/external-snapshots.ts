/** What libvirt's external snapshots do to the images of a definition (ADR 93). */
import type { SnapshotCatalog } from "@quorate/contracts";
import type { Document, Element } from "@xmldom/xmldom";
import { child, children, keyOfLayer, layersOf, pathOf, targetOf } from "../definition/disk-layers.ts";
import { domainText, parseDomain } from "../definition/parse-domain.ts";
import { disksOf, followDisks } from "../definition/running-disks.ts";
import { attribute, parseLibvirtXml, renamedElement } from "../definition/xml-elements.ts";
import { restoreDisks } from "../storage/kinds.ts";
import type { BackingImages } from "../storage/storage-kind.ts";
import { SOURCE, topOf } from "./persistent-definition.ts";

/**
 * Returns the stored definition with the images that libvirt is starting: an older layer or the source of a block copy in a revert,
 * or an overlay that is not stored yet. Returns null if they are the same, or if no snapshot explains them. Throws QuorateError DEFINITION_BROKEN.
 */
export function withImagesOf(starting: string, stored: string): string | null {
  const isExplained = replacedDisks(starting, stored).every(
    (pair) => isSnapshotChange(pair) || isUndoneCopy(pair),
  );
  return isExplained ? followDisks(stored, restoreDisks(starting), stored) : null;
}

/**
 * Lists each new top image of `xml`, with the files of `before` that a merge or a revert drops to get there, top first.
 * `top` is null if it is no file.
 */
export function droppedFiles(xml: string, before: string): { top: string | null; dropped: string[] }[] {
  return replacedDisks(xml, before)
    .filter((pair) => hasFileOnTop(pair[1]) && isSnapshotChange(pair))
    .map(([disk, old]) => ({
      top: hasFileOnTop(disk) ? (pathsOf(disk)[0] ?? "") : null,
      dropped: pathsOf(old).slice(0, Math.max(1, depthIn(old, disk))),
    }));
}

/**
 * Whether the current snapshot is an internal one of the new top images of `xml`. A revert to it drops the overlays of later
 * snapshots without deleting them, and they no longer fit the images below.
 */
export function isInternalRevert(
  xml: string,
  before: string,
  { entries, current }: SnapshotCatalog,
): boolean {
  const entry = entries.find(({ kind, name }) => kind === "snapshot" && name === current);
  if (entry === undefined) return false;
  const snapshot = parseLibvirtXml(entry.xml);
  const disks = children(snapshot, "disks").flatMap((list) => children(list, "disk"));
  // This is the definition that a revert makes persistent. It may have disks that the running VM lacked.
  const domain = child(snapshot, "inactiveDomain") ?? child(snapshot, "domain");
  if (domain === null || disks.some((disk) => attribute(disk, "snapshot") === "external")) return false;
  const taken = ownDisksOf(domainText(renamedElement(snapshot.ownerDocument as Document, domain, "domain")));
  return replacedDisks(xml, before).every(
    ([disk, old]) => topOf(taken.get(targetOf(disk)) ?? old) === topOf(disk),
  );
}

/** The backing file that a definition names for each of its images. */
export function namedBackingImages(domain: Element): BackingImages {
  const found = new Map<string, { path: string; format: string }>();
  for (const disk of disksOf(domain).values())
    for (const [depth, { type, source }] of layersOf(disk).entries()) {
      const above = pathsOf(disk)[depth - 1];
      const format = attribute(child(source.parentNode as Element, "format"), "type");
      if (above !== undefined && type === "file" && format !== "")
        found.set(above, { path: pathOf(source), format });
    }
  return found;
}

function replacedDisks(xml: string, before: string): [Element, Element][] {
  const known = ownDisksOf(before);
  return [...ownDisksOf(xml)].flatMap(([target, disk]): [Element, Element][] => {
    const old = known.get(target);
    return old === undefined || topOf(old) === topOf(disk) ? [] : [[disk, old]];
  });
}

function ownDisksOf(xml: string): Map<string, Element> {
  return disksOf(parseDomain(restoreDisks(xml), SOURCE));
}

/** Overlays are files, while the image below them may be on any storage. */
function isSnapshotChange([disk, old]: [Element, Element]): boolean {
  return (hasFileOnTop(disk) && hasFileOnTop(old)) || depthIn(old, disk) > 0 || depthIn(disk, old) > 0;
}

/** Whether a revert returns to the network disk that a block copy has replaced. Such a disk needs no preparation. */
function isUndoneCopy([disk, old]: [Element, Element]): boolean {
  return attribute(disk, "type") === "network" && ["file", "network"].includes(attribute(old, "type"));
}

/** Where the chain of `disk` has the top image of `other`, or -1. */
function depthIn(disk: Element, other: Element): number {
  return layersOf(disk).findIndex((layer) => keyOfLayer(layer) === topOf(other));
}

function hasFileOnTop(disk: Element): boolean {
  return attribute(disk, "type") === "file";
}

function pathsOf(disk: Element): string[] {
  return layersOf(disk).map(({ source }) => pathOf(source));
}
