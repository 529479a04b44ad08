import { spawnSync } from "node:child_process";
import { closeSync, fchmodSync, fstatSync, openSync } from "node:fs";
import { QuorateError } from "@quorate/contracts";

const HELD_EXIT_CODE = 75;

/**
 * Locks a directory for this process, because two evaluators on one state directory would vote twice as one node. The
 * kernel releases the lock however the process ends. It does not work between hosts that share a disk. Throws
 * QuorateError ALREADY_RUNNING or TOOL_FAILED.
 */
export function lockDirectory(path: string): { release(): void } {
  const directory = openSync(path, "r");
  closeToOthers(directory);
  // Node cannot call flock. The lock belongs to the descriptor, so it outlives the tool.
  const args = ["--nonblock", "--conflict-exit-code", String(HELD_EXIT_CODE), "3"];
  const { status, error, stderr } = spawnSync("flock", args, {
    stdio: ["ignore", "ignore", "pipe", directory],
  });
  if (status === 0) return { release: () => closeSync(directory) };
  closeSync(directory);
  if (status === HELD_EXIT_CODE) {
    const hint = "Find it with `ps -ef | grep quorate` and end it, or use another directory.";
    throw new QuorateError("ALREADY_RUNNING", `Another process uses ${path}.`, hint);
  }
  const message = `Cannot lock ${path}: ${error?.message ?? stderr.toString().trim()}.`;
  throw new QuorateError("TOOL_FAILED", message, "Check that util-linux is installed: flock --version");
}

/** Anyone who can open the directory could take its lock first, and keep the node down. */
function closeToOthers(directory: number): void {
  const { mode } = fstatSync(directory);
  try {
    if ((mode & 0o006) !== 0) fchmodSync(directory, mode & 0o7771);
  } catch {
    // A node must also start on a read-only file system.
  }
}
