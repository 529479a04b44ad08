import {
  closeSync,
  existsSync,
  fchmodSync,
  fsyncSync,
  openSync,
  readdirSync,
  renameSync,
  unlinkSync,
  writeSync,
} from "node:fs";
import { open, rename, unlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { QuorateError } from "@quorate/contracts";

export interface DurableFileOptions {
  /** The permission bits of the new file. The default is 0600. */
  mode?: number;
}

let temporaryCounter = 0;

function temporaryPath(path: string): string {
  temporaryCounter += 1;
  return join(dirname(path), `.${basename(path)}.${process.pid}.${temporaryCounter}.tmp`);
}

/**
 * Removes the temporary files that killed writers left in the directory, which would add up on a small disk. Files of
 * running processes are left alone. It never throws.
 */
export function sweepTemporaries(directory: string): void {
  try {
    for (const name of readdirSync(directory)) {
      const pid = /^\..+\.(\d+)\.\d+\.tmp$/.exec(name)?.[1];
      if (pid !== undefined && !existsSync(`/proc/${pid}`)) unlinkSync(join(directory, name));
    }
  } catch {
    // The file system is read-only, or another process is cleaning up too.
  }
}

export function writeFailure(path: string, error: unknown): QuorateError {
  const message = error instanceof Error ? error.message : String(error);
  return new QuorateError(
    "DISK_FULL",
    `Cannot write ${path}: ${message}.`,
    `Free space on the file system of ${dirname(path)}, or repair it. The file's old content is intact.`,
    { cause: error },
  );
}

/**
 * Replaces a file atomically and durably. Once the promise resolves, the new content survives any crash of the process
 * or the host. A crash before that leaves the old or the new content, never a mixture. Throws QuorateError DISK_FULL if
 * the content could not be made durable.
 */
export async function writeFileDurably(
  path: string,
  content: string | Uint8Array,
  options: DurableFileOptions = {},
): Promise<void> {
  const temporary = temporaryPath(path);
  try {
    const file = await open(temporary, "wx", options.mode ?? 0o600);
    try {
      await file.chmod(options.mode ?? 0o600);
      await file.writeFile(content);
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(temporary, path);
    const directory = await open(dirname(path), "r");
    try {
      await directory.sync();
    } finally {
      await directory.close();
    }
  } catch (error) {
    await unlink(temporary).catch(() => undefined);
    throw writeFailure(path, error);
  }
}

/** Like `writeFileDurably`, but blocking (about 1.5 ms), for state that must be on disk before a message is sent. */
export function writeFileDurablySync(
  path: string,
  content: string | Uint8Array,
  options: DurableFileOptions = {},
): void {
  const temporary = temporaryPath(path);
  const bytes = typeof content === "string" ? Buffer.from(content) : content;
  try {
    const file = openSync(temporary, "wx", options.mode ?? 0o600);
    try {
      fchmodSync(file, options.mode ?? 0o600);
      for (let written = 0; written < bytes.length;) written += writeSync(file, bytes, written);
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
    renameSync(temporary, path);
    const directory = openSync(dirname(path), "r");
    try {
      fsyncSync(directory);
    } finally {
      closeSync(directory);
    }
  } catch (error) {
    try {
      unlinkSync(temporary);
    } catch {
      // The temporary file was never created or is already renamed, so there is nothing to remove.
    }
    throw writeFailure(path, error);
  }
}
