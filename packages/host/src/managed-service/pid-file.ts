import { readFileSync, rmSync } from "node:fs";
import { parseStat, type ProcessIdentity, readBootId } from "./process-table.ts";

/**
 * This script writes its own pid file and then execs the command, so the service never runs without a pid file, even if
 * Quorate dies in between. Its arguments are the pid file, the command and the nice increment.
 */
export const START_SCRIPT = [
  "set -e",
  "read -r boot < /proc/sys/kernel/random/boot_id",
  "read -r stat < /proc/$$/stat",
  'printf "%s\\n%s\\n" "$boot" "$stat" > "$1.new"',
  'mv -f "$1.new" "$1"',
  'exec nice -n "$3" /bin/sh -c "$2"',
].join("\n");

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
