/**
 * When a process with a core dies of an unexpected error, it saves its recording for `quorate replay`. The journal and
 * the supervisor have no core and nothing to replay, so they only log the stack. A process that is killed saves
 * nothing.
 */
import {
  futimesSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { sweepTemporaries, writeFileDurablySync } from "../storage/durable-file.ts";
import { dumpAllRecordersSync } from "./input-recorder.ts";
import { sealRecording } from "./sealed-recording.ts";

/**
 * The number of recordings retained per service: the first ones, which may show the cause, and the newest. Each has a
 * few hundred KB at most.
 */
export const MAX_CRASH_RECORDINGS = 4;

const SUFFIX = ".recording.gz";

export function crashDirectory(stateDir: string): string {
  return join(stateDir, "crash");
}

export interface CrashRecording {
  service: string;
  path: string;
  atMs: number;
}

/** Lists the crash recordings by service, oldest first. An unreadable directory counts as empty. */
export function crashRecordings(stateDir: string): CrashRecording[] {
  const directory = crashDirectory(stateDir);
  let names: string[];
  try {
    names = readdirSync(directory).filter((name) => name.endsWith(SUFFIX) && !name.startsWith("."));
  } catch {
    return [];
  }
  return names.sort().flatMap((name) => {
    const service = /^(.+)-\d{4}-\d\d-\d\dT/.exec(name)?.[1];
    const path = join(directory, name);
    try {
      return service === undefined ? [] : [{ service, path, atMs: statSync(path).mtimeMs }];
    } catch {
      // The file was removed after the directory was read.
      return [];
    }
  });
}

/**
 * Writes this process's recording atomically and returns its path. The path is null if nothing was recorded, or if the
 * write failed, which `problem` then explains. With a full buffer it delays the restart by about 100 ms. It never
 * throws.
 */
export function saveCrashRecording(of: { service: string; cluster: string; stateDir: string }): {
  path: string | null;
  problem: string | null;
} {
  const { service, cluster, stateDir } = of;
  try {
    const lines = dumpAllRecordersSync();
    if (lines === "") return { path: null, problem: null };
    const at = new Date();
    const bytes = sealRecording({ cluster, recordedAt: at.toISOString(), missing: [] }, [lines]);
    if (reserved === null) store(stateDir, service, at, bytes);
    else {
      writeFileSync(reserved, bytes);
      futimesSync(reserved, at, at);
    }
    return { path: recordingPath(stateDir, service, at), problem: null };
  } catch (error) {
    return { path: null, problem: error instanceof Error ? error.message : String(error) };
  }
}

/** The open file for the recording of a process that may not write the state directory. */
let reserved: number | null = null;

/**
 * Call this before the process gives up root. Its recording then waits in the run directory, until its next start moves
 * it to the others. It never throws.
 */
export function reserveCrashRecording(of: { service: string; stateDir: string; runDir: string }): void {
  const path = join(of.runDir, `${of.service}${SUFFIX}`);
  try {
    const { size = 0, mtimeMs = 0 } = statSync(path, { throwIfNoEntry: false }) ?? {};
    if (size > 0) store(of.stateDir, of.service, new Date(Math.round(mtimeMs)), readFileSync(path));
    reserved = openSync(path, "w", 0o600);
  } catch {
    // A disk is full. A waiting recording stays for the next start, and a new one reports that it was not kept.
  }
}

function recordingPath(stateDir: string, service: string, at: Date): string {
  return join(crashDirectory(stateDir), `${service}-${at.toISOString().replaceAll(/[:.]/g, "-")}${SUFFIX}`);
}

function store(stateDir: string, service: string, at: Date, bytes: Uint8Array): void {
  const directory = crashDirectory(stateDir);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  sweepTemporaries(directory);
  const known = crashRecordings(stateDir).filter((one) => one.service === service);
  for (const { path } of known.slice(MAX_CRASH_RECORDINGS - 1)) unlinkSync(path);
  writeFileDurablySync(recordingPath(stateDir, service, at), bytes);
}
