/**
 * Switches a running VM from its files to the DRBD devices on top of them (ADR 57). libvirt changes a disk's source only
 * at the end of a block copy, and copies only the top layer into a target that already has the rest. So the paused VM
 * gets an empty overlay, and that is copied. A crash at any point therefore loses nothing. If somebody resumes a VM whose
 * switch was interrupted, its record follows the overlay like any other snapshot.
 */
import { QuorateError, type Replication } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import { child, layersOf, pathOf, targetOf } from "../../definition/disk-layers.ts";
import { isStartedOutside } from "../../definition/prepare-definition.ts";
import { disksOf } from "../../definition/running-disks.ts";
import { attribute, devicesOf } from "../../definition/xml-elements.ts";
import { marksOf, setMarks, virshMetadataOptions } from "../marks.ts";
import type { StorageMark } from "../storage-kind.ts";
import { DEVICE_DIRECTORY, deviceOf } from "./replicated.ts";
import { formatOf, type RunningDomain } from "./running-domain.ts";

/** Every VM's process can enter this directory, and a container has it too. */
const DIRECTORY = "/var/lib/libvirt/qemu";
const READY_TIMEOUT_MS = 30_000;

export type SwitchResult =
  | { kind: "switched"; pausedMs: number }
  /** It had been switched before. */
  | { kind: "unchanged" }
  /** It has failed, and the VM runs on. */
  | { kind: "failed"; error: unknown }
  /** The VM was not touched. */
  | { kind: "refused"; obstacle: string };

interface Disk {
  readonly target: string;
  readonly element: Element;
  readonly overlay: string;
  readonly device: string;
  /** What the VM has open. */
  readonly source: string;
  readonly mark: StorageMark;
}

/**
 * Says in a clause why these disks should be switched in another process, which a move with disks starts. A process keeps
 * its user and its cache modes, and that move also flattens the disks.
 */
export function whyNewProcess(live: Element, targets: readonly string[]): string | undefined {
  if (isStartedOutside(live)) return "libvirt has started it as a user that other VMs share";
  for (const [target, disk] of disksOf(live)) {
    if (!targets.includes(target)) continue;
    if (layersOf(disk).length > 1) return `its disk ${target} has a backing file`;
    if (!["none", "directsync", "writethrough"].includes(attribute(child(disk, "driver"), "cache")))
      return `a failover would lose the writes to its disk ${target} that wait in its host's page cache`;
  }
  return undefined;
}

/** Says in a sentence why these disks cannot be switched now, or returns null if they can. */
export async function switchObstacle(
  domain: RunningDomain,
  wanted: readonly { target: string; path: string }[],
): Promise<string | null> {
  const live = await domain.read();
  // A VM that has lost its disks is killed by its user id, and such a VM has none of its own.
  if (isStartedOutside(live)) return "It was started outside Quorate.";
  const disks = disksOf(live);
  for (const { target, path } of wanted) {
    const disk = disks.get(target);
    const sources = disk === undefined ? [] : layersOf(disk).map(({ source }) => pathOf(source));
    if (sources[0]?.startsWith(`${DEVICE_DIRECTORY}/`) === true)
      return "It runs on the disks of an earlier replication until it is restarted.";
    if (disk === undefined || sources.length > 1 || sources[0] !== path)
      return `Its disk ${target} is ${sources[0] ?? "missing"} at present, not ${path}.`;
    if (disk.getElementsByTagName("encryption").length > 0) return `Its disk ${target} is encrypted.`;
    // The disk keeps its cache mode, and this one would hold flushed writes back from DRBD.
    if (attribute(child(disk, "driver"), "cache") === "unsafe")
      return `Its disk ${target} has cache='unsafe'.`;
    if (child(disk, "mirror") !== null) return `A block job is running on its disk ${target}.`;
  }
  if (!(await isRunning(domain))) return "It is paused.";
  if (!/^Job type:\s+None/m.test(await domain.run("domjobinfo")))
    return "A backup or another job is running.";
  const checkpoints = await domain.run("checkpoint-list", "--name");
  return checkpoints.trim() === "" ? null : "It has checkpoints for incremental backups.";
}

/** It also completes a switch that was interrupted. If it throws, the VM may be paused, and it must be called again. */
export async function switchDisks(
  domain: RunningDomain,
  record: Replication,
  onPause?: () => void,
): Promise<SwitchResult> {
  const before = await domain.read();
  const [known] = marksOf(before, "replicated").filter(({ replication }) => replication === record.id);
  if (known !== undefined && known["switching"] === undefined) return { kind: "unchanged" };
  const obstacle = known === undefined ? await switchObstacle(domain, record.disks) : null;
  if (obstacle !== null) return { kind: "refused", obstacle };
  const saved = `${DIRECTORY}/quorate-${record.id}.xml`;
  if (known === undefined) await domain.saveDefinition(saved);
  // These marks tell a later process that the switch is incomplete, and that it must resume the VM.
  const marks = disksToSwitch(before, record).map(({ mark }) => mark);
  await setLiveMarks(
    domain,
    marks.map((mark) => ({ ...mark, switching: "yes" })),
  );
  const beganMs = performance.now();
  let failure: unknown = null;
  try {
    onPause?.();
    await domain.run("suspend");
    await copyOverlays(domain, record, before);
  } catch (error) {
    failure = error;
    // An overlay that cannot be merged stays, and is then followed like any other snapshot.
    await mergeOverlays(domain, record).catch(() => null);
  }
  if (!(await isRunning(domain))) await domain.run("resume");
  const pausedMs = Math.round(performance.now() - beganMs);
  const disks = disksToSwitch(await domain.read(), record);
  for (const { source, overlay } of disks) if (source !== overlay) await domain.removeFile(overlay);
  // libvirt has changed the sources in its own definition too.
  if (disks.every(({ source, overlay }) => source !== overlay)) await domain.restoreDefinition(saved);
  const switched = disks.filter(({ source, device }) => source === device);
  if (switched.length === 0 || switched.length === disks.length) {
    await domain.removeFile(saved);
    await setLiveMarks(domain, switched.length === 0 ? [] : marks);
  }
  return switched.length < disks.length ? { kind: "failed", error: failure } : { kind: "switched", pausedMs };
}

async function copyOverlays(domain: RunningDomain, record: Replication, live: Element): Promise<void> {
  const open = disksToSwitch(live, record).filter(({ source, device }) => source !== device);
  const plain = open.filter(({ source, overlay }) => source !== overlay);
  // libvirt may refuse a second copy to the same device, so that of an interrupted switch is kept.
  const uncopied = open.filter(({ element }) => attribute(child(element, "mirror"), "job") !== "copy");
  await abortJobs(domain, uncopied);
  if (plain.length > 0) {
    for (const { overlay } of plain) await domain.removeFile(overlay);
    const specs = devicesOf(live, "disk").flatMap((disk) => {
      const overlay = plain.find(({ element }) => element === disk)?.overlay;
      const what = overlay === undefined ? "no" : `external,driver=qcow2,file=${overlay}`;
      return ["--diskspec", `${targetOf(disk)},snapshot=${what}`];
    });
    await domain.run("snapshot-create-as", "--disk-only", "--no-metadata", "--atomic", ...specs);
  }
  for (const { target, element, device, source, overlay } of uncopied) {
    const format = source === overlay ? backingFormatOf(element) : formatOf(element);
    const flags = ["--blockdev", "--shallow", "--reuse-external", "--transient-job"];
    await domain.run("blockcopy", target, "--dest", device, "--format", format, ...flags);
  }
  // What can fail has failed by now, so the disks are switched all or none.
  await untilReady(domain, open);
  for (const { target } of open) await domain.run("blockjob", target, "--pivot");
}

async function mergeOverlays(domain: RunningDomain, record: Replication): Promise<void> {
  const disks = disksToSwitch(await domain.read(), record).filter(
    ({ source, overlay }) => source === overlay,
  );
  await abortJobs(domain, disks);
  for (const { target } of disks) await domain.run("blockcommit", target, "--active", "--shallow", "--pivot");
}

async function abortJobs(domain: RunningDomain, disks: readonly Disk[]): Promise<void> {
  for (const { target, element } of disks)
    if (child(element, "mirror") !== null) await domain.run("blockjob", target, "--abort");
}

/** The jobs have nothing to copy, and virsh's own wait would add half a second for each. */
async function untilReady(domain: RunningDomain, disks: readonly Disk[]): Promise<void> {
  for (const endMs = performance.now() + READY_TIMEOUT_MS; performance.now() < endMs;) {
    const live = disksOf(await domain.read());
    const mirrors = disks.map(({ target, element }) => child(live.get(target) ?? element, "mirror"));
    if (mirrors.includes(null)) break;
    if (mirrors.every((mirror) => attribute(mirror, "ready") === "yes")) return;
  }
  throw new QuorateError(
    "TOOL_FAILED",
    "A block copy did not become ready.",
    "See the VM's log in /var/log/libvirt/qemu.",
  );
}

function disksToSwitch(live: Element, { id, disks }: Replication): Disk[] {
  const found = disksOf(live);
  const marks = marksOf(live, "replicated");
  return disks.map(({ target, path }, volume) => {
    const element = found.get(target);
    const [top] = element === undefined ? [] : layersOf(element);
    if (element === undefined || top === undefined)
      throw new QuorateError("TOOL_FAILED", `Its disk ${target} was detached.`, "Restart the VM.");
    const type = marks.find((mark) => mark["path"] === path)?.["type"] ?? top.type;
    const mark = { path, type, replication: id, volume: String(volume) };
    const overlay = `${DIRECTORY}/quorate-${id}-${volume}.qcow2`;
    return { target, element, overlay, device: deviceOf(mark), source: pathOf(top.source), mark };
  });
}

async function isRunning(domain: RunningDomain): Promise<boolean> {
  return (await domain.run("domstate")).trim() === "running";
}

function backingFormatOf(disk: Element): string {
  return attribute(child(child(disk, "backingStore") ?? disk, "format"), "type");
}

async function setLiveMarks(domain: RunningDomain, marks: readonly StorageMark[]): Promise<void> {
  const live = await domain.read();
  setMarks(live, "replicated", marks);
  await domain.run("metadata", "--live", ...virshMetadataOptions(live));
}
