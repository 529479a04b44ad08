import { readFileSync, rmSync } from "node:fs";
import { parseStat, type ProcessIdentity, readBootId } from "./process-table.ts";

/**
 * Returns the process that the pid file names, or undefined if the file is missing, unreadable or from an earlier boot.
 */
export function readPidFile(path: string): ProcessIdentity | undefined {
  let text = "";
  try {
    text = readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
  const [bootId, stat] = text.split("\n");
  if (stat === undefined || bootId !== readBootId()) return undefined;
  const row = parseStat(stat);
  return row === undefined ? undefined : { pid: row.pid, startTicks: row.startTicks };
}

export function removePidFile(path: string): void {
  rmSync(path, { force: true });
}
