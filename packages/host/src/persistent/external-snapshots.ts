/** What libvirt's external snapshots do to the images of a definition (ADR 93). */
import type { Element } from "@xmldom/xmldom";
import { child, layersOf, pathOf } from "../definition/disk-layers.ts";
import { parseDomain } from "../definition/parse-domain.ts";
import { disksOf, followDisks } from "../definition/running-disks.ts";
import { attribute } from "../definition/xml-elements.ts";
import { restoreDisks } from "../storage/kinds.ts";
import type { BackingImages } from "../storage/storage-kind.ts";
import { SOURCE, topOf } from "./persistent-definition.ts";

/**
 * Returns the stored definition with the files that libvirt is starting: an older layer in a revert, or an overlay that is
 * not stored yet. Returns null if they are the same, or not only files. Throws QuorateError DEFINITION_BROKEN.
 */
export function withImagesOf(starting: string, stored: string): string | null {
  const areFiles = replacedDisks(starting, stored).flat().every(hasFileOnTop);
  return areFiles ? followDisks(stored, restoreDisks(starting), stored) : null;
}

/** Lists each new top file of `xml`, with the files of `before` that a merge or a revert deletes to get there, top first. */
export function droppedFiles(xml: string, before: string): { top: string; dropped: string[] }[] {
  return replacedDisks(xml, before)
    .filter((pair) => pair.every(hasFileOnTop))
    .map(([disk, old]) => {
      const [[top = ""], chain] = [pathsOf(disk), pathsOf(old)];
      return { top, dropped: chain.slice(0, Math.max(1, chain.indexOf(top))) };
    });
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
  const disks = (text: string) => disksOf(parseDomain(restoreDisks(text), SOURCE));
  const known = disks(before);
  return [...disks(xml)].flatMap(([target, disk]): [Element, Element][] => {
    const old = known.get(target);
    return old === undefined || topOf(old) === topOf(disk) ? [] : [[disk, old]];
  });
}

function hasFileOnTop(disk: Element): boolean {
  return attribute(disk, "type") === "file";
}

function pathsOf(disk: Element): string[] {
  return layersOf(disk).map(({ source }) => pathOf(source));
}
