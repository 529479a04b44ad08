/** What a running VM has lost of its definition, and would get back at its next start. */
import type { Element } from "@xmldom/xmldom";
import { layersOf, nameOfLayer, targetOf } from "./disk-layers.ts";
import { applyResolvedVolumes } from "./libvirt-volumes.ts";
import { parseDomain } from "./parse-domain.ts";
import { disksOf, isReplacedByAnother } from "./running-disks.ts";
import { attribute, devicesOf } from "./xml-elements.ts";

export interface RemovedDevices {
  readonly notes: string[];
  /** The targets of the detached disks. */
  readonly vacated: string[];
}

interface ComparedDefinitions {
  /** The XML of the running VM. */
  readonly live: string;
  /** The definition for the VM's next start. */
  readonly next: string;
  /** The definition with which the VM was last known to run. A device that only `next` adds was not removed. */
  readonly ran: string;
  /** The notes of the previous comparison. */
  readonly noted?: readonly string[] | undefined;
}

/** Returns a note for each detached disk and each changed medium. */
export function removedDevices({ live, next, ran, noted = [] }: ComparedDefinitions): RemovedDevices {
  const running = parseDomain(live, "the running VM");
  const defined = parseDomain(next, "the definition");
  const started = ran === next ? defined : parseDomain(ran, "the definition");
  applyResolvedVolumes(running, defined);
  const detached = detachedDisks(running, defined, started, noted);
  return {
    notes: [...detached.map(({ note }) => note), ...changedMedia(running, defined, started)],
    vacated: detached.map(({ target }) => target),
  };
}

function detachedDisks(running: Element, defined: Element, started: Element, noted: readonly string[]) {
  const [now, before] = [disksOf(running), disksOf(started)];
  return [...disksOf(defined)].flatMap(([target, disk]) => {
    const found = now.get(target);
    if (found !== undefined && !isReplacedByAnother(disk, found)) return [];
    const note = `disk ${target} (${sourceOf(disk)}) was detached while it ran, but is still in its definition: a restart attaches it again`;
    return (found === undefined && before.has(target)) || noted.includes(note) ? { target, note } : [];
  });
}

function changedMedia(running: Element, defined: Element, started: Element): string[] {
  const [now, before] = [mediaOf(running), mediaOf(started)];
  return [...mediaOf(defined)].flatMap(([target, medium]) => {
    const found = now.get(target) ?? "";
    if (isSameMedium(found, medium) || isSameMedium(found, before.get(target) ?? "")) return [];
    const has = found === "" ? "is empty" : `has ${found}`;
    const next =
      medium === ""
        ? "has no medium: a restart ejects it"
        : `has ${medium}: a restart inserts that if it is available`;
    return `drive ${target} ${has} now, but its definition ${next}`;
  });
}

/** Returns the medium in each CD and floppy drive, or an empty string if it has none. */
function mediaOf(domain: Element): Map<string, string> {
  const drives = devicesOf(domain, "disk").filter((disk) =>
    ["cdrom", "floppy"].includes(attribute(disk, "device")),
  );
  return new Map(drives.map((drive) => [targetOf(drive), sourceOf(drive)]));
}

function sourceOf(disk: Element): string {
  const [name = "?"] = layersOf(disk).map(nameOfLayer);
  return name === "?" ? "" : name;
}

/** libvirt may add or drop the slash before a path on a web server. */
function isSameMedium(one: string, other: string): boolean {
  return one.replace(/:\/+/, ":") === other.replace(/:\/+/, ":");
}
