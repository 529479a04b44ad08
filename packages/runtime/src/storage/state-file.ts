import { createHash } from "node:crypto";
import {
  fdatasyncSync,
  ftruncateSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import type { z } from "zod";
import { sweepTemporaries, writeFailure, writeFileDurably, writeFileDurablySync } from "./durable-file.ts";
import { isOutOfSpace, keepSpare, replaceBySpare } from "./spare-file.ts";
import { isInSlots, readSlots } from "./state-slots.ts";

/**
 * A state file consists of the header line `quorate-state 1 sha256=<hex>` and one line of JSON. The digest covers
 * everything after the header, and detects a torn or edited file. It is needed because a rename is not crash-safe on
 * every file system, and because a disk may return other bytes than were written.
 */
const HEADER = /^quorate-state 1 sha256=([0-9a-f]{64})\n/;
const HEADER_BYTES = "quorate-state 1 sha256=".length + 64 + 1;
const OTHER_FORMAT = /^quorate-state (\d+) /;
const REFUSED_SUFFIX = ".refused";
const BLOCK_BYTES = 4096;

function sha256(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}

function encode(state: unknown): string {
  return padded(JSON.stringify(state), 0);
}

/** Blanks fill the file up to `bytes`. They are part of the JSON, so every version reads it. */
function padded(json: string, bytes: number): string {
  const body = `${json}${" ".repeat(Math.max(0, bytes - HEADER_BYTES - Buffer.byteLength(json) - 1))}\n`;
  return `quorate-state 1 sha256=${sha256(Buffer.from(body))}\n${body}`;
}

const REMEDY =
  "Do not edit or copy state files by hand. The node goes on without the file " +
  "and learns its content again from the others. Check the disk (dmesg, smartctl).";

function torn(path: string): QuorateError {
  return new QuorateError("STATE_TORN", `${path} is incomplete.`, REMEDY);
}

function corrupt(path: string, what: string): QuorateError {
  return new QuorateError("STATE_CORRUPT", `${path} is damaged: ${what}.`, REMEDY);
}

function foreign(path: string, what: string): QuorateError {
  return new QuorateError(
    "STATE_FOREIGN",
    `${path} is intact, but was written by another version: ${what}.`,
    "If an older version of Quorate was installed over a newer one, install the newer one again. " +
      "Until then the node goes on without the file.",
  );
}

/** Decodes a state file of either format. Throws QuorateError STATE_TORN, STATE_CORRUPT or STATE_FOREIGN. */
function decode(path: string, bytes: Buffer): unknown {
  if (isInSlots(bytes)) {
    const read = readSlots(bytes);
    if (read.kind === "damaged") throw corrupt(path, `line ${read.line} has not the digest it names`);
    if (read.kind === "torn") throw torn(path);
    return read.state;
  }
  const header = HEADER.exec(bytes.subarray(0, HEADER_BYTES).toString("latin1"));
  // The JSON contains no newline, so a truncated file lacks the final one.
  const isTruncated = bytes.length <= HEADER_BYTES || bytes.at(-1) !== 0x0a;
  if (header === null) {
    const other = OTHER_FORMAT.exec(bytes.subarray(0, HEADER_BYTES).toString("latin1"))?.[1];
    if (other !== undefined && other !== "1" && bytes.at(-1) === 0x0a)
      throw foreign(path, `it has format ${other}`);
    throw isTruncated ? torn(path) : corrupt(path, "the header line is missing or broken");
  }
  const body = bytes.subarray(HEADER_BYTES);
  if (sha256(body) !== header[1]) {
    throw isTruncated ? torn(path) : corrupt(path, "its checksum is wrong");
  }
  try {
    return JSON.parse(body.toString("utf8"));
  } catch {
    throw corrupt(path, "the content is not JSON");
  }
}

function readBytes(path: string): Buffer | null {
  try {
    return readFileSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw corrupt(path, (error as Error).message);
  }
}

/**
 * A slot may be overwritten during the read, so a file that fails to decode is read again until its bytes stop
 * changing.
 */
function readSettled(path: string): { state: unknown } | null {
  let bytes = readBytes(path);
  while (bytes !== null) {
    try {
      return { state: decode(path, bytes) };
    } catch (error) {
      const before = bytes;
      bytes = readBytes(path);
      if (bytes?.equals(before) === true) throw error;
    }
  }
  return null;
}

/**
 * Returns the last state written, or null if the file does not exist. Throws QuorateError STATE_TORN (truncated),
 * STATE_CORRUPT (altered) or STATE_FOREIGN (intact, but in a format that this version does not know).
 */
export function readStateFile<Schema extends z.ZodType>(
  path: string,
  schema: Schema,
): z.output<Schema> | null {
  const content = readSettled(path);
  if (content === null) return null;
  const parsed = schema.safeParse(content.state);
  if (parsed.success) return parsed.data;
  const issue = parsed.error.issues[0];
  throw foreign(
    path,
    `the content has not the agreed form (${issue?.path.join(".") ?? ""}: ${issue?.message ?? "?"})`,
  );
}

interface LoadedState<State> {
  /** Null if the file does not exist or was rejected. */
  state: State | null;
  /** Why the file was rejected. The caller then starts as if it had lost that state. */
  refused: QuorateError | null;
}

/**
 * Loads a state file when its owning process starts. A rejected file is moved to `<path>.refused`, where `quorate
 * status` reports it and later starts do not trip over it. Temporary files of killed writers are removed. It never
 * throws because of what is on disk.
 */
export function loadStateFile<Schema extends z.ZodType>(
  path: string,
  schema: Schema,
): LoadedState<z.output<Schema>> {
  sweepTemporaries(dirname(path));
  try {
    return { state: readStateFile(path, schema), refused: null };
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return { state: null, refused: setAside(path, error) };
  }
}

/** Moves a rejected file to `<path>.refused`, and returns the error with the new path added. It never throws. */
export function setAside(path: string, error: QuorateError): QuorateError {
  const aside = `${path}${REFUSED_SUFFIX}`;
  try {
    renameSync(path, aside);
  } catch (cause) {
    // The file is overwritten once the disk accepts writes again. Until then every start rejects it.
    return new QuorateError(error.code, `${error.message} It could not be moved away.`, error.hint, {
      cause,
    });
  }
  return new QuorateError(error.code, `${error.message} It was kept as ${aside}.`, error.hint, {
    cause: error,
  });
}

export interface RefusedFile {
  path: string;
  code: QuorateError["code"];
  message: string;
  /** The wall-clock time at which the file was moved aside. */
  atMs: number;
}

/** Lists a directory's rejected state files, sorted by name. An unreadable directory counts as empty. */
export function refusedStateFiles(directory: string): RefusedFile[] {
  let names: string[];
  try {
    names = readdirSync(directory).filter((name) => name.endsWith(REFUSED_SUFFIX));
  } catch {
    return [];
  }
  return names.sort().flatMap((name) => {
    const path = join(directory, name);
    const original = path.slice(0, -REFUSED_SUFFIX.length);
    try {
      const { code, message } = whyRefused(original, readFileSync(path));
      return [{ path, code, message, atMs: statSync(path).ctimeMs }];
    } catch {
      // The file was removed after the directory was read.
      return [];
    }
  });
}

function whyRefused(path: string, bytes: Buffer): QuorateError {
  if (path.endsWith(".conf")) return corrupt(path, "it is not the document that its digest names");
  try {
    decode(path, bytes);
    return foreign(path, "its content has not the form that was expected");
  } catch (error) {
    return error instanceof QuorateError ? error : corrupt(path, String(error));
  }
}

/** Makes `state` durable, then resolves. Throws QuorateError DISK_FULL. */
export async function writeStateFile(path: string, state: unknown): Promise<void> {
  await writeFileDurably(path, encode(state), { mode: 0o600 });
}

/** The size at which a file has room for its content to grow by half. */
function roomFor(json: string): number {
  return (Math.ceil((1.5 * Buffer.byteLength(json)) / BLOCK_BYTES) + 1) * BLOCK_BYTES;
}

/**
 * Like `writeStateFile`, but later writes also succeed on a full disk, unless its file system copies on write. Writes of one
 * file must not overlap.
 */
export async function writeReservedStateFile(path: string, state: unknown): Promise<void> {
  const json = JSON.stringify(state);
  try {
    await writeFileDurably(path, padded(json, roomFor(json)));
  } catch (error) {
    if (isOutOfSpace(error) && (await replaceBySpare(path, (bytes) => padded(json, bytes)))) return;
    throw error;
  }
  await keepSpare(path, roomFor(json));
}

/** Gives a file that `writeStateFile` has written the reserve of `writeReservedStateFile`, if the disk allows. */
export async function reserveStateFile(path: string): Promise<void> {
  try {
    const content = readSettled(path);
    if (content === null) return;
    const bytes = roomFor(JSON.stringify(content.state));
    if (statSync(path).size < bytes) await writeReservedStateFile(path, content.state);
    else await keepSpare(path, bytes);
  } catch (error) {
    // The file's next read or write reports that.
    if (!(error instanceof QuorateError)) throw error;
  }
}

/**
 * Makes `state` durable before it returns (about 1.5 ms), so that a message may rely on it. Throws QuorateError
 * DISK_FULL.
 */
export function writeStateFileSync(path: string, state: unknown): void {
  writeFileDurablySync(path, encode(state), { mode: 0o600 });
}

/**
 * Like `writeStateFileSync`, for a process that has the file open but may not write its directory. A crash can tear the
 * file, so this suits only state whose loss is harmless.
 */
export function overwriteStateFileSync(file: number, path: string, state: unknown): void {
  const bytes = Buffer.from(encode(state));
  try {
    for (let done = 0; done < bytes.length;) done += writeSync(file, bytes, done, bytes.length - done, done);
    ftruncateSync(file, bytes.length);
    fdatasyncSync(file);
  } catch (error) {
    throw writeFailure(path, error);
  }
}
