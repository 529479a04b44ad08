import { readdirSync, readFileSync } from "node:fs";

// /proc is read synchronously. It never blocks, and an async read would take four trips through the thread pool per
// file.

/** Identifies one process. Pids are reused, but a pid together with its start time is unique within one boot. */
export interface ProcessIdentity {
  readonly pid: number;
  /** Clock ticks since boot. */
  readonly startTicks: number;
}

interface ProcessRow extends ProcessIdentity {
  readonly state: string;
  readonly processGroup: number;
}

/** Parses a line of /proc/PID/stat. The command name in it may contain spaces and parentheses. */
export function parseStat(line: string): ProcessRow | undefined {
  const pid = Number.parseInt(line, 10);
  const fields = line.slice(line.lastIndexOf(")") + 2).split(" ");
  const [state, , processGroup] = fields;
  const startTicks = Number(fields[19]);
  if (!Number.isInteger(pid) || state === undefined || !Number.isInteger(startTicks)) return undefined;
  return { pid, startTicks, state, processGroup: Number(processGroup) };
}

function readRow(pid: number): ProcessRow | undefined {
  try {
    return parseStat(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch {
    return undefined;
  }
}

/** Whether this exact process is still running. A zombie is not. */
export function isRunning(process: ProcessIdentity): boolean {
  const row = readRow(process.pid);
  return row !== undefined && row.startTicks === process.startTicks && !hasExited(row.state);
}

/**
 * Whether any process still runs in the group that `leader` leads or led. Unreaped zombies count as running unless
 * `thorough` is set, which scans all of /proc and takes tens of milliseconds on a large host.
 */
export function isGroupRunning(leader: ProcessIdentity, thorough: boolean): boolean {
  const holder = readRow(leader.pid);
  // A pid is not reused while a process group has it as its id, so a reused pid means that the group is gone.
  if (holder !== undefined && holder.startTicks !== leader.startTicks) return false;
  if (holder !== undefined && !hasExited(holder.state)) return true;
  try {
    process.kill(-leader.pid, 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ESRCH") return false;
  }
  if (!thorough) return true;
  return readdirSync("/proc").some((name) => {
    const row = /^\d+$/.test(name) ? readRow(Number(name)) : undefined;
    return row?.processGroup === leader.pid && !hasExited(row.state);
  });
}

export function readBootId(): string {
  return readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
}

function hasExited(state: string): boolean {
  return state === "Z" || state === "X" || state === "x";
}
