/** Changes a VM's definition when the replication of its disks begins or ends. */
import { QuorateError, quotedForShell, type Replication } from "@quorate/contracts";
import { type Element, XMLSerializer } from "@xmldom/xmldom";
import { child, dataStoresOf, layersOf, pathOf, targetOf } from "../../definition/disk-layers.ts";
import { parseDomain } from "../../definition/parse-domain.ts";
import { hostImagesOf } from "../../definition/read-disks.ts";
import { attribute, devicesOf } from "../../definition/xml-elements.ts";
import { storageOf } from "../kinds.ts";
import { marksOf, mayHaveMarks, setMarks } from "../marks.ts";
import { replicationMarks, setSource } from "./replicated.ts";
import { formatOf } from "./running-domain.ts";

export interface LocalDisk {
  readonly target: string;
  readonly path: string;
  readonly format: "raw" | "qcow2";
  /** A move with disks will merge its backing files into it. */
  readonly isFlattened?: boolean | undefined;
}

/** Returns the written disks that are on the VM's host only. Throws UNSAFE if one of them cannot be replicated. */
export function localDisksOf(xml: string, vm: string, { isFlattened = false } = {}): LocalDisk[] {
  const domain = parseDomain(xml, vm);
  const written = new Set(hostImagesOf(domain).flatMap(({ path, isWritten }) => (isWritten ? path : [])));
  return devicesOf(domain, "disk").flatMap((disk): LocalDisk[] => {
    const [top] = layersOf(disk);
    if (top === undefined || storageOf(top) !== null || !written.has(pathOf(top.source))) return [];
    const [target, path] = [targetOf(disk), pathOf(top.source)];
    const format = formatOf(disk);
    const objection = objectionTo(disk, vm, isFlattened);
    if (objection === null) return [{ target, path, format }];
    const [why, remedy] = objection;
    throw new QuorateError(
      "UNSAFE",
      `The disk ${target} of ${vm} (${path}) cannot be replicated: ${why}.`,
      remedy,
    );
  });
}

function objectionTo(disk: Element, vm: string, isFlattened: boolean): [why: string, remedy: string] | null {
  const format = child(disk, "driver")?.getAttribute("type") || "raw";
  if (format !== "raw" && format !== "qcow2")
    return [`its format is ${format}`, "Convert it to raw or qcow2 with qemu-img convert."];
  if (layersOf(disk).length > 1 && !isFlattened)
    return [
      "it is based on another image",
      `They are merged while it runs: quorate vm start --wait ${quotedForShell(vm)} && quorate vm replicate ${quotedForShell(vm)}`,
    ];
  if (dataStoresOf(disk).length > 0)
    return ["it keeps its data in another file", "Convert it to one file with qemu-img convert."];
  if (child(disk, "shareable") !== null)
    return ["other VMs may write to it too", "Put it on shared storage, or remove <shareable/>."];
  if (attribute(disk, "device") === "lun")
    return ["the guest sends SCSI commands to it", "Attach it with device='disk'."];
  return null;
}

export function withReplication(xml: string, replication: Replication): string {
  const domain = parseDomain(xml, "the definition");
  setMarks(domain, "replicated", replicationMarks(replication, hostImagesOf(domain)));
  return new XMLSerializer().serializeToString(domain);
}

/** Whether the running VM is in the middle of a switch to replicated disks. */
export function isBeingSwitched(live: string): boolean {
  return replicatedMarksOf(live).some(({ switching }) => switching !== undefined);
}

/** Returns the definition that a VM was started with, with the replication that it has been switched to since, or null. */
export function withSwitchedDisks(ran: string, live: string): string | null {
  const marks = replicatedMarksOf(live);
  if (marks.length === 0 || isBeingSwitched(live) || replicatedMarksOf(ran).length > 0) return null;
  const domain = parseDomain(ran, "the definition");
  setMarks(domain, "replicated", marks);
  return new XMLSerializer().serializeToString(domain);
}

function replicatedMarksOf(xml: string) {
  return mayHaveMarks(xml) ? marksOf(parseDomain(xml, "the running VM"), "replicated") : [];
}

/** Returns the definition with plain disks at `paths`, which are those of one copy. */
export function withoutReplication(xml: string, { disks }: Replication, paths: readonly string[]): string {
  const domain = parseDomain(xml, "the definition");
  for (const layer of devicesOf(domain, "disk").flatMap(layersOf)) {
    const path = paths[disks.findIndex((disk) => disk.path === pathOf(layer.source))];
    // A copy at another path than the definition's is always a file that Quorate has created.
    if (path !== undefined && path !== pathOf(layer.source)) setSource(layer, "file", path);
  }
  setMarks(domain, "replicated", []);
  return new XMLSerializer().serializeToString(domain);
}
