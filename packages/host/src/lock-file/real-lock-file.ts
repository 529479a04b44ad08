import { randomUUID } from "node:crypto";
import {
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  openSync,
  readFileSync,
  renameSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import path from "node:path";
import { QuorateError } from "@quorate/contracts";
import { type LockContent, type LockFile, type LockFileState, parseLockText } from "./lock-file.ts";
import { below, codeOf, fileError, openDirectorySafely, symlinkRefused } from "./safe-directory.ts";

/** A larger file is not read, and counts as foreign. */
const READ_LIMIT_BYTES = 4_096;

/** Creates the driver for a lock or marker on disk. `filePath` must be absolute, and its directory must exist. */
export function createRealLockFile(filePath: string): LockFile {
  return new RealLockFile(filePath);
}

class RealLockFile implements LockFile {
  readonly path: string;
  readonly #name: string;

  constructor(filePath: string) {
    this.path = filePath;
    this.#name = path.basename(filePath);
  }

  read(): Promise<LockFileState> {
    return this.#inDirectory((directory) => {
      // O_NONBLOCK keeps a named pipe at this path from blocking the process.
      const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
      let file: number;
      try {
        file = openSync(below(directory, this.#name), flags);
      } catch (error) {
        if (codeOf(error) === "ENOENT") return { kind: "absent" };
        throw error;
      }
      try {
        const status = fstatSync(file);
        if (status.uid !== 0 && status.uid !== process.geteuid?.()) return { kind: "untrusted" };
        if (!status.isFile() || status.size > READ_LIMIT_BYTES) return { kind: "foreign" };
        return parseLockText(readFileSync(file, "utf8"));
      } finally {
        closeSync(file);
      }
    });
  }

  write(content: LockContent): Promise<void> {
    return this.#inDirectory((directory) => {
      const target = below(directory, this.#name);
      const existing = lstatSync(target, { throwIfNoEntry: false });
      if (existing?.isSymbolicLink()) throw symlinkRefused(this.path);
      if (existing !== undefined && !existing.isFile()) {
        throw new QuorateError(
          "CONFIG_INVALID",
          `${this.path} exists and is not a file.`,
          "Remove it, or configure another path.",
        );
      }
      const temporary = below(directory, `.${this.#name}.${randomUUID()}`);
      // The write is atomic but not synced. The file tells running programs which node serves, which is moot after a
      // host crash, and waiting for the disk would delay the address failover.
      try {
        writeNewFile(temporary, `${JSON.stringify({ term: content.term, node: content.node })}\n`);
        renameSync(temporary, target);
      } catch (error) {
        removeIfThere(temporary);
        throw error;
      }
    });
  }

  remove(): Promise<void> {
    return this.#inDirectory((directory) => {
      const target = below(directory, this.#name);
      const existing = lstatSync(target, { throwIfNoEntry: false });
      if (existing?.isSymbolicLink()) throw symlinkRefused(this.path);
      try {
        unlinkSync(target);
      } catch (error) {
        if (codeOf(error) === "ENOENT") return;
        throw error;
      }
    });
  }

  /** Runs synchronously (see `openDirectorySafely`), and returns a promise only to match the driver interface. */
  async #inDirectory<Result>(act: (directory: number) => Result): Promise<Result> {
    const directory = openDirectorySafely(path.dirname(this.path));
    try {
      return act(directory);
    } catch (error) {
      throw fileError(error, this.path);
    } finally {
      closeSync(directory);
    }
  }
}

function writeNewFile(target: string, text: string): void {
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | constants.O_NOFOLLOW;
  const file = openSync(target, flags, 0o644);
  try {
    writeFileSync(file, text);
  } finally {
    closeSync(file);
  }
}

function removeIfThere(target: string): void {
  try {
    unlinkSync(target);
  } catch (error) {
    if (codeOf(error) !== "ENOENT") throw error;
  }
}
