import { hash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type ConfigRef, ConfigRefSchema, QuorateError } from "@quorate/contracts";
import { revisionBytes, revisionText } from "@quorate/contracts/revision-text";
import { z } from "zod";
import { ENTRY_NAME } from "./revision-history.ts";
import { readStateFile } from "./state-file.ts";

/** The locations from which the running config revision can be read. */
export interface RevisionPaths {
  stateDir: string;
  /** The operator's file, which is the last resort. */
  configFile: string;
}

/**
 * The evidence that the bytes are the running revision.
 * - `running.json`: that file, next to running.conf, has their digest.
 * - `history`: they are the newest intact entry of the history.
 * - `evaluator`: the evaluator's state has their digest as the stored revision.
 * - `placed by hand`: there is no evidence, and running.conf is the only file of the config store.
 * - `operator's file`: everything else is lost, so the operator's file is used.
 */
type RevisionSource = "running.json" | "history" | "evaluator" | "placed by hand" | "operator's file";

export interface RunningRevision {
  text: string;
  source: RevisionSource;
  /** The revision's identity, or null if only the `config_version` in its text is known. */
  ref: ConfigRef | null;
  /** Why a preferred source was rejected, or null if none was. */
  refused: QuorateError | null;
}

const EntrySchema = z.object({ ref: ConfigRefSchema, text: z.string() });
const EvaluatorStoredSchema = z.object({ stored: ConfigRefSchema });

function attempt<Value>(read: () => Value, note: (error: QuorateError) => void): Value | null {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    note(error);
    return null;
  }
}

function readBytes(path: string): Uint8Array | null {
  try {
    return readFileSync(path);
  } catch {
    return null;
  }
}

/** Lists the file names of the history's entries, newest first. The list is empty if there is no history. */
function entryNames(directory: string): string[] {
  try {
    return readdirSync(directory)
      .filter((name) => ENTRY_NAME.test(name))
      .sort()
      .reverse();
  } catch {
    return [];
  }
}

/**
 * Reads the config revision that this node runs with, and the evidence for it. A service never uses unverified bytes
 * while a verified copy exists. running.conf is valid if running.json has its digest. After a crash between those two
 * writes, or disk damage, the fallback is the newest intact history entry, and then running.conf if the evaluator's
 * state has its digest. If all of that is lost, the operator's file tells the node where its peers are, and it fetches
 * the revision from them before that counts as stored.
 * Throws QuorateError STATE_MISSING or STATE_CORRUPT if there is nothing to start from.
 */
export function readRunningRevision(paths: RevisionPaths): RunningRevision {
  const directory = join(paths.stateDir, "config");
  const conf = join(directory, "running.conf");
  let refused: QuorateError | null = null;
  const note = (error: QuorateError) => {
    refused ??= error;
  };
  const found = (bytes: Uint8Array, source: RevisionSource, ref: ConfigRef | null): RunningRevision => ({
    text: revisionText(bytes),
    source,
    ref,
    refused,
  });
  const bytes = readBytes(conf);
  const digest = bytes === null ? null : hash("sha256", bytes);
  let jsonRefused = false;
  const running = attempt(
    () => readStateFile(join(directory, "running.json"), ConfigRefSchema),
    (error) => {
      jsonRefused = true;
      note(error);
    },
  );
  if (bytes !== null && running !== null && running.digest === digest) {
    return found(bytes, "running.json", running);
  }
  if (bytes !== null && running !== null) {
    const hint = "A copy is used automatically. Check the disk (dmesg, smartctl).";
    note(
      new QuorateError(
        "STATE_CORRUPT",
        `${conf} is damaged: its checksum is not the one in running.json.`,
        hint,
      ),
    );
  }
  const names = entryNames(join(directory, "history"));
  for (const name of names) {
    const entry = attempt(() => readStateFile(join(directory, "history", name), EntrySchema), note);
    if (entry === null) continue;
    const stored = revisionBytes(entry.text);
    if (hash("sha256", stored) === entry.ref.digest) return found(stored, "history", entry.ref);
  }
  const evaluatorState = attempt(
    () => readStateFile(join(paths.stateDir, "evaluator.json"), EvaluatorStoredSchema),
    note,
  );
  if (bytes !== null && evaluatorState !== null && evaluatorState.stored.digest === digest) {
    return found(bytes, "evaluator", evaluatorState.stored);
  }
  if (bytes !== null && running === null && !jsonRefused && names.length === 0) {
    return found(bytes, "placed by hand", null);
  }
  // Without any trace of earlier state this would be a new node, which only `quorate init` may create.
  const hadState =
    bytes !== null || running !== null || jsonRefused || names.length > 0 || evaluatorState !== null;
  const operatorFile = hadState ? readBytes(paths.configFile) : null;
  if (operatorFile !== null) {
    const isStoredRevision =
      evaluatorState !== null && evaluatorState.stored.digest === hash("sha256", operatorFile);
    return found(operatorFile, "operator's file", isStoredRevision ? evaluatorState.stored : null);
  }
  throw nothingToStartFrom(paths.stateDir, conf, refused);
}

function nothingToStartFrom(stateDir: string, conf: string, refused: QuorateError | null): QuorateError {
  const restore =
    `If this node is new: quorate init --config FILE --node-id N --state-dir ${stateDir}. ` +
    "If it has run before, do not run init, and do not restore an old copy: copy config/running.conf of another node " +
    "there, and nothing else. The node then starts without a vote until the master readmits it.";
  return refused === null
    ? new QuorateError("STATE_MISSING", `${conf} is missing.`, restore)
    : new QuorateError("STATE_CORRUPT", `No copy of ${conf} can be used: ${refused.message}`, restore);
}
