/** Finds out whether this host can hold a copy, and how large a VM's disks are. It changes nothing. */
import { existsSync } from "node:fs";
import { posix } from "node:path";
import { QuorateError, quotedForShell } from "@quorate/contracts";
import { z } from "zod";
import type { HostContext } from "../../tools/host-context.ts";
import { isInContainer } from "../../tools/host-mounts.ts";
import { runTool, runToolOrThrow } from "../../tools/run-tool.ts";
import type { LocalDisk } from "./definitions.ts";
import { hostFamily, installHint } from "../../tools/distribution.ts";
import { RUN_DIRECTORY } from "./drbd-host.ts";
import { asReaderOf } from "./without-root.ts";

const MIB = 1024 ** 2;
const SECTOR_BYTES = 512;
/** For clusters that crashes leak, in case the check before a start does not end in time (leaked-clusters.ts). */
const SPARE_SHARE = 0.01;
const TIMEOUT = { timeoutMs: 30_000, isLowPriority: true } as const;

/** It fails unless the container shares the host's processes and may control the host's loop devices and device mapper. */
const CONTAINER_TEST =
  '[ "$(readlink /proc/self/ns/pid)" = "$(readlink /proc/1/ns/pid)" ] && : < /dev/loop-control < /dev/mapper/control';

const ImageInfoSchema = z.object({
  "virtual-size": z.number(),
  "actual-size": z.number().optional(),
  "cluster-size": z.number().optional(),
  "backing-filename": z.string().optional(),
  snapshots: z.array(z.unknown()).optional(),
  "format-specific": z.object({ data: z.object({ "data-file": z.string().optional() }) }).optional(),
});

/** Returns what this host lacks for DRBD, as sentences with their remedies. */
export async function drbdLacks(host: HostContext): Promise<string[]> {
  const run = (script: string) => runTool(host, ["sh", "-c", script], TIMEOUT);
  if (isInContainer() && (!existsSync(RUN_DIRECTORY) || (await run(CONTAINER_TEST)).exitCode !== 0))
    return [
      "Its container lacks the rights for block devices. Start it with this version's deploy/compose/compose.replication.yaml.",
    ];
  const [tools, mapper, delay, loaded, installed] = await Promise.all([
    run("command -v drbdadm"),
    run("command -v dmsetup"),
    run("[ -d /sys/module/dm_delay ] || modinfo dm-delay"),
    run("cat /sys/module/drbd/version"),
    // The next boot loads this one.
    run("modinfo --field version drbd"),
  ]);
  const versions = [loaded, installed].map(({ output }) => output.trim()).filter((version) => version !== "");
  const other = versions.find((version) => !version.startsWith("8.4."));
  if (hostFamily() === "el" && versions.length === 0)
    return ["The kernel of Enterprise Linux has no DRBD 8.4. Use NFS, a SAN or Ceph."];
  const module = versions.length === 0 ? "drbd" : delay.exitCode === 0 ? null : "dm-delay";
  return [
    ...(tools.exitCode === 0 ? [] : [`DRBD's tools are missing: ${installHint("drbd-utils")}`]),
    ...(mapper.exitCode === 0 ? [] : [`dmsetup is missing: ${installHint("dmsetup")}`]),
    ...(module === null ? [] : [`Its kernel has no module ${module}: ${installHint("linux-image-amd64")}`]),
    ...(other === undefined ? [] : [`Its module is DRBD ${other}, and Quorate needs the kernel's own 8.4.`]),
  ];
}

export async function isDirectory(host: HostContext, path: string): Promise<boolean> {
  return (await runTool(host, ["test", "-d", path], TIMEOUT)).exitCode === 0;
}

/** A file of a copy on this host, with the size that it has when it is full. */
export interface CopyFile {
  readonly path: string;
  readonly sizeBytes: number;
  /** False if it has only been ordered. A file that was created and is missing takes no space. */
  readonly isCreated: boolean;
  /** It is an image that a move will delete, so its space counts as free. */
  readonly isLeaving?: boolean;
}

/** Prints the file system and the free bytes of the first path, and then a line for each other path or its directory. */
const SPACE_SCRIPT = `nearest() { d=$1; until [ -e "$d" ]; do d=$(dirname "$d"); done; }
nearest "$1"; shift
free=$(df --local -x tmpfs -x devtmpfs -x ramfs --block-size=1 --output=avail "$d") || exit
echo "$(stat -L -c %d "$d")" \${free#*Avail}
for path; do
  nearest "$path"; shift
  set -- "$@" "$d"
done
[ $# = 0 ] || stat -L -c '%d %b %B %F' -- "$@"`;

/**
 * The free space in a directory, or in the nearest one above it that exists. Null if that is not on a local disk. The
 * copies count with their full size, because a guest's TRIM frees blocks that it may write again.
 */
export async function freeBytesIn(
  host: HostContext,
  directory: string,
  copies: readonly CopyFile[],
): Promise<number | null> {
  // A child process asks, because a stat on a dead network mount never returns.
  const command = ["sh", "-c", SPACE_SCRIPT, "free", directory, ...copies.map(({ path }) => path)];
  const { exitCode, output } = await runTool(host, command, TIMEOUT);
  if (exitCode !== 0) return null;
  const [[fileSystem, free] = [], ...files] = output.split("\n").map((line) => line.split(" "));
  const promised = copies.map(({ sizeBytes, isCreated, isLeaving }, index) => {
    const [own, blocks, blockBytes, type] = files[index] ?? [];
    if (own !== fileSystem) return 0;
    const takenBytes = Number(blocks) * Number(blockBytes);
    if (type === "regular") return isLeaving === true ? -takenBytes : Math.max(0, sizeBytes - takenBytes);
    return isCreated ? 0 : sizeBytes;
  });
  return Math.max(
    0,
    promised.reduce((left, bytes) => left - bytes, Number(free)),
  );
}

/** The size of a file or block device, and the free space beside a file. */
export async function roomOf(host: HostContext, path: string, copies: readonly CopyFile[] = []) {
  const tool = (...command: string[]) => runToolOrThrow(host, command, TIMEOUT);
  const [type, size] = (await tool("stat", "--dereference", "--format=%F/%s", "--", path)).trim().split("/");
  if (type === "block special file")
    return { isDevice: true, sizeBytes: Number(await tool("blockdev", "--getsize64", path)), freeBytes: 0 };
  const freeBytes = (await freeBytesIn(host, posix.dirname(path), copies)) ?? 0;
  return { isDevice: false, sizeBytes: Number(size), freeBytes };
}

/** The size that the DRBD device of a disk needs, if the guest is to see `guestBytes` or what it sees now. Throws QuorateError. */
export async function replicatedSizeOf(
  host: HostContext,
  { path, format, isFlattened }: LocalDisk,
  guestBytes?: number,
): Promise<number> {
  const { isDevice, sizeBytes } = await roomOf(host, path);
  const command = ["qemu-img", "info", "--force-share", "--output=json", "-f", format, "--", path];
  const asReader = { ...host, commandPrefix: [...(host.commandPrefix ?? []), ...asReaderOf(path)] };
  const output = await runToolOrThrow(asReader, command, { ...TIMEOUT, ownGroup: true });
  const info = ImageInfoSchema.parse(JSON.parse(output));
  const backing = isFlattened === true ? undefined : info["backing-filename"];
  const other = backing ?? info["format-specific"]?.data["data-file"];
  if (other !== undefined)
    throw new QuorateError(
      "UNSAFE",
      `${path} cannot be replicated, because part of its data is in ${other}.`,
      `Try again while the VM runs, which merges a backing file. While it is off: qemu-img rebase -b '' ${quotedForShell(path)}`,
    );
  if (isDevice && guestBytes === undefined) return sizeBytes;
  if (format === "raw") return roundUp(guestBytes ?? sizeBytes, SECTOR_BYTES);
  // A qcow2 image cannot grow on a block device. So it gets room for every cluster with its metadata, beside its snapshots.
  const cluster = info["cluster-size"] ?? 65_536;
  const full = (guestBytes ?? info["virtual-size"]) * (1 + 32 / cluster + SPARE_SHARE) + 16 * cluster + MIB;
  // An image that is replicated already has been extended, so its length no longer tells what its snapshots take.
  const usedBytes = guestBytes === undefined ? sizeBytes : (info["actual-size"] ?? 0);
  const snapshots = (info.snapshots?.length ?? 0) > 0 ? usedBytes : 0;
  return roundUp(Math.max(full + snapshots, sizeBytes), MIB);
}

function roundUp(bytes: number, unit: number): number {
  return Math.ceil(bytes / unit) * unit;
}
