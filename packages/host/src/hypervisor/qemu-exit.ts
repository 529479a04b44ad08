/** Tells when a QEMU has run its last instruction. The kernel then still frees its memory, which can take a minute. */
import { readFileSync, readlinkSync } from "node:fs";
import { basename, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";

const POLL_MS = 5;

/** Returns null if the domain's process is not visible, as in a container, where its pid may be that of another program. */
export function qemuPidOf(statusDirectory: string, name: string): number | null {
  try {
    const pid = Number(readFileSync(join(statusDirectory, `${name}.pid`), "utf8"));
    return basename(readlinkSync(`/proc/${pid}/exe`)).startsWith("qemu") ? pid : null;
  } catch {
    return null;
  }
}

/**
 * Rejects when it is aborted, or if it cannot tell. It reads only the link to the program: a reader of `stat` or `cmdline` holds
 * the process's memory, and may be left to free it.
 */
export async function untilExiting(pid: number, signal: AbortSignal): Promise<void> {
  for (;;) {
    try {
      readlinkSync(`/proc/${pid}/exe`);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return;
      throw error;
    }
    await delay(POLL_MS, undefined, { signal });
  }
}
