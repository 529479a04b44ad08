import { readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Identifies a process within one boot. The start time distinguishes it from a later process with the same pid. */
export interface ProcessIdentity {
  pid: number;
  /** The start time in clock ticks since boot: field 22 of /proc/PID/stat. */
  startTime: string;
}

function readStat(pid: number): { state: string; startTime: string } | null {
  let text: string;
  try {
    text = readFileSync(`/proc/${pid}/stat`, "utf8");
  } catch {
    return null;
  }
  // The command name in parentheses may itself contain blanks and parentheses.
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return { state: fields[0] ?? "", startTime: fields[19] ?? "" };
}

/** Returns the start time of a running process, or null if the pid does not exist or is a zombie. */
export function processStartTime(pid: number): string | null {
  const stat = readStat(pid);
  return stat === null || stat.state === "Z" || stat.state === "X" ? null : stat.startTime;
}

export function identifyProcess(pid: number): ProcessIdentity | null {
  const startTime = processStartTime(pid);
  return startTime === null ? null : { pid, startTime };
}

export function isAlive(process: ProcessIdentity): boolean {
  return processStartTime(process.pid) === process.startTime;
}

/**
 * Whether nothing is left of the process that could act or hold a socket. This is stricter than `!isAlive`, because the
 * main thread may be a zombie while other threads are still exiting.
 */
export function isGone({ pid, startTime }: ProcessIdentity): boolean {
  const stat = readStat(pid);
  if (stat === null || stat.startTime !== startTime) return true;
  if (stat.state !== "Z" && stat.state !== "X") return false;
  try {
    return readdirSync(`/proc/${pid}/task`).length <= 1;
  } catch {
    return true;
  }
}

export function pidFilePath(runDir: string, name: string): string {
  return join(runDir, "pids", `${name}.pid`);
}

function formatPidFile(process: ProcessIdentity): string {
  return `${process.pid} ${process.startTime}\n`;
}

/**
 * Writes a pid file atomically but not durably, because it is only valid until the next boot. A failure is ignored,
 * because the process can also be recognised by its arguments.
 */
export function writePidFile(path: string, process: ProcessIdentity): void {
  try {
    const temporary = `${path}.new`;
    writeFileSync(temporary, formatPidFile(process));
    renameSync(temporary, path);
  } catch {
    // A full run directory must not crash the supervisor.
  }
}

/** Returns the process that a pid file names if it is alive, or null if the file is missing, malformed or stale. */
export function readPidFile(path: string): ProcessIdentity | null {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch {
    return null;
  }
  const match = /^(\d+) (\d+)\s*$/.exec(text);
  if (match === null) return null;
  const process = { pid: Number(match[1]), startTime: match[2] ?? "" };
  return isAlive(process) ? process : null;
}
