/** Which files of a VM a move with disks concerns, and the VM's XML on the target (ADR 117). */
import { type MovedFiles, quotedForShell, type SourceFiles } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import { child, children, type DiskLayer, layersOf, pathOf, targetOf } from "../definition/disk-layers.ts";
import { mediumOf } from "../definition/host-differences.ts";
import { applyResolvedVolumes } from "../definition/libvirt-volumes.ts";
import { domainText, parseDomain, textOf } from "../definition/parse-domain.ts";
import { isBelow, isHostLocalDisk, readAnyDisks } from "../definition/read-disks.ts";
import { vmNumber } from "../definition/vm-number.ts";
import { attribute, devicesOf } from "../definition/xml-elements.ts";
import type { VmDisk } from "../hypervisor/hypervisor.ts";
import type { ImageFile } from "../storage/image-files.ts";
import { restoreDisks, storageOf, withMarksOf } from "../storage/kinds.ts";
import { marksOf, setMarks } from "../storage/marks.ts";
import { nfs } from "../storage/nfs/nfs.ts";
import { bypassPageCache } from "../storage/page-cache.ts";
import type { StorageMark } from "../storage/storage-kind.ts";

export type Obstacle = SourceFiles["obstacles"][number];

export interface RunningFiles {
  readonly vm: string;
  /** Null if the VM is stopped. */
  readonly live: string | null;
  /** The definition of the VM's next start. */
  readonly definition: string;
  readonly sharedMounts: readonly string[];
}

interface LocalFiles {
  readonly images: { target: string; from: string; format: "qcow2" | "raw" }[];
  readonly media: { target: string; from: string }[];
  readonly obstacles: Obstacle[];
}

export function localFilesOf({ vm, live, definition, sharedMounts }: RunningFiles): LocalFiles {
  const running = parseDomain(live === null ? definition : withMarksOf(definition, restoreDisks(live)), vm);
  const defined = parseDomain(definition, vm);
  applyResolvedVolumes(running, defined);
  const elements = devicesOf(running, "disk");
  const localDisksOf = (domain: Element) => readAnyDisks(domain, sharedMounts).filter(isHostLocalDisk);
  const [disks, next] = [localDisksOf(running), localDisksOf(defined)];
  const files: LocalFiles = { images: [], media: [], obstacles: [] };
  for (const disk of disks) {
    const element = elements.find((each) => targetOf(each) === disk.target) ?? null;
    const format = formatOf(element);
    const obstacle =
      obstacleOf(vm, disk, attribute(element, "type")) ??
      (live === null ? obstacleOfChain(vm, element) : null);
    if (obstacle !== null) files.obstacles.push(obstacle);
    else if (format === "qcow2" || format === "raw")
      files.images.push({ target: disk.target, from: disk.source, format });
    else
      files.obstacles.push({
        why: `disk ${disk.target} has the format ${format}`,
        hint: copyHint(vm, disk.target),
      });
  }
  const namesOf = (all: VmDisk[]) => new Set(all.map(({ target, source }) => `${target} (${source})`));
  for (const name of namesOf(disks).symmetricDifference(namesOf(next)))
    files.obstacles.push({
      why: `the running VM and its definition differ in disk ${name}`,
      hint: `Store a definition with the disks that it uses, or restart it. See: quorate vm show ${quotedForShell(vm)}`,
    });
  for (const element of elements) {
    const [from, target] = [mediumOf(element), targetOf(element)];
    const layers = layersOf(element);
    if (from === null || isBelow(sharedMounts, from) || layers.some((each) => storageOf(each) !== null))
      continue;
    // A definition need not name the backing file that is in an image's header.
    const isAlone = layers.length === 1 && (live !== null || formatOf(element) === "raw");
    // libvirt does not copy a floppy, so the guest's writes after Quorate's copy would be lost.
    const isWritten =
      live !== null && attribute(element, "device") === "floppy" && child(element, "readonly") === null;
    if (isAlone && !isWritten && attribute(element, "type") === "file") files.media.push({ target, from });
    else {
      const problem = isWritten ? "is writable" : "is a device, or may have a backing file";
      files.obstacles.push(mediumObstacle(vm, { target, from }, problem));
    }
  }
  return files;
}

export function mediumObstacle(
  vm: string,
  { target, from }: LocalFiles["media"][number],
  problem: string,
): Obstacle {
  return {
    why: `the medium in ${target} (${from}) ${problem}`,
    hint: `Eject or detach it on the VM's host: virsh change-media ${quotedForShell(vm)} ${target} --eject`,
  };
}

function formatOf(disk: Element | null): string {
  return attribute(disk && (child(disk, "driver") ?? child(disk, "format")), "type") || "raw";
}

/** Only libvirt knows how to open such backing images. */
function obstacleOfChain(vm: string, disk: Element | null): Obstacle | null {
  if (disk === null) return null;
  const isPlain = ({ type, source }: DiskLayer) =>
    type === "file" && ["slices", "encryption", "dataStore"].every((tag) => child(source, tag) === null);
  if (layersOf(disk).slice(1).every(isPlain)) return null;
  return {
    why: `disk ${targetOf(disk)} has a backing image that is no plain file`,
    hint: copyHint(vm, targetOf(disk)),
  };
}

/** The lowest image that the XML names of each disk, if libvirt would read its header. A kind of storage knows its own chains. */
export function openEndsOf(domain: Element): (ImageFile & { target: string })[] {
  return devicesOf(domain, "disk").flatMap((disk) => {
    const last = layersOf(disk).at(-1);
    if (last === undefined || !["file", "block"].includes(last.type) || storageOf(last) !== null) return [];
    const layer = last.source.parentNode as Element;
    if (child(layer, "backingStore") !== null) return [];
    return { target: targetOf(disk), path: pathOf(last.source), format: formatOf(layer) };
  });
}

/** Names a disk for qemu-img. As for libvirt, the backing files in the definition override those in the images' headers. */
export function imageNameOf(definition: string, target: string): string {
  const nodeOf = (layer: Element | undefined): object | null => {
    const [source, backing] = [layer && child(layer, "source"), layer && child(layer, "backingStore")];
    if (layer === undefined || source == null) return null;
    const node = { driver: formatOf(layer), file: { driver: "file", filename: pathOf(source) } };
    return backing == null || node.driver === "raw" ? node : { ...node, backing: nodeOf(backing) };
  };
  const disks = devicesOf(parseDomain(definition, "the definition"), "disk");
  return `json:${JSON.stringify(nodeOf(disks.find((each) => targetOf(each) === target)))}`;
}

export function copyHint(vm: string, target: string): string {
  return `Switch it to a plain file on the VM's host first: virsh blockcopy ${quotedForShell(vm)} ${target} FILE --format qcow2 --transient-job --pivot`;
}

function obstacleOf(vm: string, disk: VmDisk, type: string): Obstacle | null {
  const { target, source, snapshotOf, standsOn, writing } = disk;
  const name = quotedForShell(vm);
  if (snapshotOf !== undefined)
    return {
      why: `disk ${target} is on shared storage, and is written to a snapshot file (${source})`,
      hint: `Merge it on the VM's host: virsh blockcommit ${name} ${target} --active --shallow --pivot`,
    };
  if (standsOn !== undefined)
    return {
      why: `disk ${target} is on shared storage, and has a local backing file (${standsOn})`,
      hint: `Make it independent on the VM's host: virsh blockpull ${name} ${target} --wait`,
    };
  if (writing === "shareable")
    return {
      why: `disk ${target} may be shared with other VMs of its host`,
      hint: `Detach it on the VM's host: virsh detach-disk ${name} ${target}`,
    };
  if (type === "")
    return {
      why: `it has persistent memory (${source}), which libvirt does not copy`,
      hint: "Remove that device from its definition.",
      worksWhileStopped: true,
    };
  return type === "file"
    ? null
    : { why: `disk ${target} is not a file (${source})`, hint: copyHint(vm, target) };
}

/** Returns a definition or a running VM's XML with the target's files. Its images have no backing files there. */
export function withMovedFiles(xml: string, files: MovedFiles): string {
  return domainText(moveFiles(xml, files));
}

export function nfsMarksOf(xml: string): StorageMark[] {
  return marksOf(parseDomain(xml, "the definition"), nfs.name);
}

/** Like `withMovedFiles`, for the process on the target. That must obey the flush which makes its copy durable. */
export function withMovedProcess(xml: string, files: MovedFiles): string {
  const domain = moveFiles(xml, files);
  for (const disk of devicesOf(domain, "disk")) {
    const driver = child(disk, "driver");
    const image = files.images.find(({ target }) => target === targetOf(disk));
    if (image?.bypassesCache === true) bypassPageCache(disk);
    else if (image !== undefined && attribute(driver, "cache") === "unsafe")
      driver?.setAttribute("cache", "writeback");
  }
  if (files.nfs !== undefined) nfs.rewrite?.(domain, files.nfs.marks, vmNumber(textOf(domain, "uuid") ?? ""));
  return domainText(domain);
}

function moveFiles(xml: string, { images, media, nfs: exports }: MovedFiles): Element {
  const domain = parseDomain(xml, "the definition");
  if (exports !== undefined) setMarks(domain, nfs.name, exports.marks);
  for (const disk of devicesOf(domain, "disk")) {
    const source = child(disk, "source");
    if (source === null) continue;
    const image = images.find(({ target }) => target === targetOf(disk));
    const file = image ?? media.find(({ from }) => from === mediumOf(disk));
    if (file === undefined || (image === undefined && file.to === pathOf(source))) continue;
    disk.setAttribute("type", "file");
    source.setAttribute("file", file.to);
    for (const name of ["pool", "volume", "pool_type"]) source.removeAttribute(name);
    for (const backing of children(disk, "backingStore")) disk.removeChild(backing);
  }
  return domain;
}
