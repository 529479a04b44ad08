import { closeSync, existsSync, fstatSync, openSync, readdirSync, readSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { clock, day, locateNode, type NodeDirs } from "@quorate/queries";
import { QuorateError } from "@quorate/contracts";
import type { Output } from "../../output.ts";
import { RETAINED_LOGS } from "@quorate/supervisor";

/** At most this much is read from the end of each file. */
const TAIL_BYTES = 4 * 1024 * 1024;
const FOLLOW_EVERY_MS = 300;

interface Line {
  time: string;
  /** The formatted line, without its time. */
  text: string;
  raw: string;
}

export interface LogOptions {
  limit: number;
  follow?: boolean | undefined;
  json?: boolean | undefined;
  /** Whether times stay in UTC, as they are stored. */
  raw?: boolean | undefined;
  /** The processes whose logs are shown. Empty means all. */
  names: readonly string[];
}

/** Prints the logs of the node's processes, merged by time: formatted, or raw with `--json`. */
export async function showLog(output: Output, paths: NodeDirs, options: LogOptions): Promise<void> {
  const { stateDir } = locateNode(paths);
  const directory = join(stateDir, "log");
  const names = existsSync(directory)
    ? readdirSync(directory)
        .filter((file) => file.endsWith(".log"))
        .map((file) => file.slice(0, -".log".length))
        .sort()
    : [];
  const unknown = options.names.filter((name) => !names.includes(name));
  if (unknown.length > 0) {
    throw new QuorateError(
      "USAGE",
      `There is no log of ${unknown.join(", ")} in ${directory}.`,
      `There are: ${names.join(", ")}.`,
    );
  }
  const chosen = options.names.length === 0 ? names : options.names;
  const files = chosen.map((name) => ({ name, path: join(directory, `${name}.log`), offset: -1 }));
  const print = (lines: Line[]) => {
    for (const line of lines)
      output.write(options.json === true ? line.raw : `${timeOf(line, options.raw === true)}${line.text}`);
  };
  const read = () =>
    files.flatMap((file) => readNew(file)).sort((left, right) => compare(left.time, right.time));
  const first = files.flatMap((file) => readFirst(file, options.limit));
  print(first.sort((left, right) => compare(left.time, right.time)).slice(-options.limit));
  while (options.follow === true) {
    await delay(FOLLOW_EVERY_MS);
    print(read());
  }
}

function timeOf({ time }: Line, isRaw: boolean): string {
  if (time === "") return "";
  const wallMs = Date.parse(time);
  return isRaw || Number.isNaN(wallMs) ? `${time} ` : `${day(wallMs)} ${clock(wallMs)} `;
}

function compare(left: string, right: string): number {
  return left < right ? -1 : left > right ? 1 : 0;
}

interface LogFile {
  name: string;
  path: string;
  /** The position up to which the file has been read. Negative before the first read. */
  offset: number;
}

/** Reads the end of a log. If that has fewer than `limit` lines, it continues with the rotated files. */
function readFirst(file: LogFile, limit: number): Line[] {
  let lines = readNew(file);
  for (let age = 1; age <= RETAINED_LOGS && lines.length < limit; age++) {
    const older = `${file.path}.${age}`;
    if (!existsSync(older)) break;
    lines = [...readNew({ name: file.name, path: older, offset: -1 }), ...lines];
  }
  return lines;
}

/**
 * Reads the complete lines added since the last call. If the file has shrunk it was rotated, and the unread rest is in
 * `.1`.
 */
function readNew(file: LogFile): Line[] {
  const descriptor = openSync(file.path, "r");
  try {
    const { size } = fstatSync(descriptor);
    let rest: Line[] = [];
    if (file.offset < 0) file.offset = Math.max(0, size - TAIL_BYTES);
    if (size < file.offset) {
      const older = `${file.path}.1`;
      if (existsSync(older) && statSync(older).size >= file.offset) rest = readNew({ ...file, path: older });
      file.offset = 0;
    }
    const buffer = Buffer.alloc(size - file.offset);
    const got = readSync(descriptor, buffer, 0, buffer.length, file.offset);
    const whole = buffer.subarray(0, buffer.subarray(0, got).lastIndexOf(0x0a) + 1);
    file.offset += whole.length;
    const lines = whole.toString("utf8").split("\n");
    return [...rest, ...lines.filter((text) => text !== "").map((text) => logLine(file.name, text))];
  } finally {
    closeSync(descriptor);
  }
}

const STANDARD_FIELDS = new Set([
  "level",
  "time",
  "service",
  "node",
  "message",
  "hint",
  "stack",
  "event",
  "eventId",
]);

/** Formats one log line. nats-server writes `[pid] 2026/11/22 16:52:45.889961 [INF] …` in the host's time zone. */
export function logLine(name: string, raw: string): Line {
  const nats = /^\[\d+\] (\d{4})\/(\d\d)\/(\d\d) ([\d:]+\.\d{3})\d* \[(\w+)\] (.*)$/.exec(raw);
  if (nats !== null) {
    const [, year, month, date, timeOfDay, level = "", message = ""] = nats;
    const at = new Date(`${year}-${month}-${date}T${timeOfDay}`);
    const time = Number.isNaN(at.getTime()) ? "" : at.toISOString();
    return { time, raw: `${raw}\n`, text: `${name} ${level.toLowerCase()}: ${message}\n` };
  }
  let entry: Record<string, unknown>;
  try {
    entry = JSON.parse(raw) as Record<string, unknown>;
  } catch {
    return { time: "", raw: `${raw}\n`, text: `${name}: ${raw}\n` };
  }
  const field = (key: string) => {
    const value = entry[key];
    return value === undefined ? "" : typeof value === "string" ? value : JSON.stringify(value);
  };
  const time = field("time");
  const event = entry["event"] === undefined ? "" : `${field("event")}: `;
  const rest = Object.keys(entry)
    .filter((key) => !STANDARD_FIELDS.has(key))
    .map((key) => `${key}=${field(key)}`);
  const hint = entry["hint"] === undefined ? "" : ` What to do: ${field("hint")}`;
  const facts = rest.length === 0 ? "" : ` (${rest.join(" ")})`;
  const text = `${name} ${field("level")}: ${event}${field("message")}${hint}${facts}\n`;
  return { time, raw: `${raw}\n`, text };
}
