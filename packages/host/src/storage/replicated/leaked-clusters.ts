/**
 * A crash leaks the clusters that a qcow2 image has allocated since its last flush, and every failover is a crash. A file
 * would just grow, but a DRBD device has a fixed size, so the guest would be paused before its disk is full.
 */
import type { HostContext } from "../../tools/host-context.ts";
import { runTool, toolFailed } from "../../tools/run-tool.ts";
import type { StorageVm } from "../storage-kind.ts";
import { deviceOf } from "./replicated.ts";
import { asWriterOf } from "./without-root.ts";

/** The check reads all of an image's tables, and a start waits for it. It is safe to interrupt. */
const TIME_LIMIT_MS = 15_000;
/** The exit code of `qemu-img check` for an image that has leaks and no other error. */
const ONLY_LEAKS = 3;

/** The replicated disks of a VM that can leak. */
export function qcow2DevicesOf({ images, marks }: Pick<StorageVm, "images" | "marks">): string[] {
  const isQcow2 = (path: string | undefined) =>
    images.some((each) => each.path === path && each.isWritten && each.format === "qcow2");
  return marks.filter(({ path }) => isQcow2(path)).map(deviceOf);
}

/** Returns whether the image had leaks. It throws, and changes nothing, if the image is in use or has other errors. */
export async function freeLeakedClusters(
  host: HostContext,
  device: string,
  number: number,
): Promise<boolean> {
  // Each leaked cluster gets a line, so only the end of the output is kept.
  const script = 'set -o pipefail; qemu-img check -q -f qcow2 -T none "$@" 2>&1 | tail -n 3';
  const options = { timeoutMs: TIME_LIMIT_MS, ownGroup: true, isLowPriority: true } as const;
  // Bash takes Node's pipe for a network connection, and would then run root's .bashrc.
  const check = (...flags: string[]) =>
    runTool(
      host,
      [...asWriterOf(device, number), "bash", "--norc", "-c", script, "check", ...flags, device],
      options,
    );
  const found = await check();
  if (found.exitCode === 0) return false;
  const { exitCode, output } = found.exitCode === ONLY_LEAKS ? await check("-r", "leaks") : found;
  if (exitCode !== 0) throw toolFailed(`qemu-img check of ${device}`, output);
  return true;
}
