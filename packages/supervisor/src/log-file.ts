import {
  appendFileSync,
  closeSync,
  copyFileSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
} from "node:fs";
import { join } from "node:path";

export const LOG_LIMIT_BYTES = 10 * 1024 * 1024;
export const RETAINED_LOGS = 3;

/** Opens the log in append mode, so that writes after a truncation go to the new end. */
export function openLog(path: string): number {
  return openSync(path, "a", 0o640);
}

/**
 * Keeps `path` below the limit by copying it to `path.1` and truncating it; three old files are retained. The writer
 * keeps its file descriptor. Lines written between the copy and the truncation are lost, a few per ten megabytes.
 */
export function rotateLog(path: string, limitBytes: number = LOG_LIMIT_BYTES): boolean {
  try {
    if (statSync(path).size < limitBytes) return false;
  } catch {
    return false;
  }
  for (let index = RETAINED_LOGS - 1; index >= 1; index--) {
    try {
      renameSync(`${path}.${index}`, `${path}.${index + 1}`);
    } catch {
      // There is no file with that number yet.
    }
  }
  try {
    copyFileSync(path, `${path}.1`);
  } catch {
    // The disk is full. The old lines are dropped, because the supervisor must not exit over them.
    rmSync(`${path}.1`, { force: true });
  }
  truncateSync(path);
  return true;
}

/**
 * Rotates all logs in the directory: those of Quorate's processes, and that of the managed service, which the actuator
 * starts.
 */
export function rotateLogs(directory: string, limitBytes: number = LOG_LIMIT_BYTES): void {
  for (const file of readdirSync(directory).sort()) {
    if (file.endsWith(".log")) rotateLog(join(directory, file), limitBytes);
  }
}

/**
 * Returns the last message of a process that exited. If there is none, it returns "", or an explanation if the log is
 * not writable.
 */
export function exitMessage(path: string, fromByte: number): string {
  const lastMessage = lastLogMessage(path, fromByte);
  if (lastMessage !== "") return lastMessage;
  try {
    appendFileSync(path, "(ended without a message)\n");
    return "";
  } catch (error) {
    const why = error instanceof Error && "code" in error ? String(error.code) : String(error);
    return `the reason is not known, because its log cannot be written (${why === "ENOSPC" ? "the disk is full" : why})`;
  }
}

/**
 * Returns the last log message after `fromByte`, or "" if there is none. Earlier bytes are from a previous incarnation.
 * A log that is shorter than `fromByte` has been rotated, and is read from its start.
 */
export function lastLogMessage(path: string, fromByte = 0): string {
  let text = "";
  try {
    const { size } = statSync(path);
    const buffer = Buffer.alloc(Math.min(size < fromByte ? size : size - fromByte, 8192));
    const file = openSync(path, "r");
    try {
      readSync(file, buffer, 0, buffer.length, size - buffer.length);
    } finally {
      closeSync(file);
    }
    text = buffer.toString("utf8");
  } catch {
    return "";
  }
  const line = text.trimEnd().split("\n").at(-1) ?? "";
  try {
    const entry = JSON.parse(line) as { message?: unknown; hint?: unknown };
    const lastMessage = typeof entry.message === "string" ? entry.message : "";
    return (typeof entry.hint === "string" ? `${lastMessage} ${entry.hint}` : lastMessage).slice(0, 400);
  } catch {
    return line.slice(0, 400);
  }
}
