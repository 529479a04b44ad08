/**
 * When a process with a core dies of an unexpected error, it saves its recording for `quorate replay`. The journal and
 * the supervisor have no core and nothing to replay, so they only log the stack. A process that is killed saves
 * nothing.
 */
import { mkdirSync, readdirSync, statSync, unlinkSync } from "node:fs";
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
    const directory = crashDirectory(stateDir);
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    sweepTemporaries(directory);
    const known = crashRecordings(stateDir).filter((one) => one.service === service);
    for (const { path } of known.slice(MAX_CRASH_RECORDINGS - 1)) unlinkSync(path);
    const recordedAt = new Date().toISOString();
    const path = join(directory, `${service}-${recordedAt.replaceAll(/[:.]/g, "-")}${SUFFIX}`);
    writeFileDurablySync(path, sealRecording({ cluster, recordedAt, missing: [] }, [lines]));
    return { path, problem: null };
  } catch (error) {
    return { path: null, problem: error instanceof Error ? error.message : String(error) };
  }
}
