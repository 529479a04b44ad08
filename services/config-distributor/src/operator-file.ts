import {
  chmodSync,
  type FSWatcher,
  readFileSync,
  realpathSync,
  type BigIntStats,
  statSync,
  watch,
} from "node:fs";
import { open, rename, unlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { revisionBytes, revisionText } from "@quorate/contracts/revision-text";
import type { OperatorFileContent } from "@quorate/core-config";

/** A larger file cannot be a configuration, and is not read. */
const FILE_LIMIT_BYTES = 1024 * 1024;

/**
 * The configuration file that the operator edits. It is read only when it has changed, and replacing it preserves its
 * mode and owner. If it is a symbolic link, the link's target is replaced.
 */
export class OperatorFile {
  readonly path: string;
  #identity = "";
  #content: OperatorFileContent = { kind: "missing" };
  #watcher: FSWatcher | null = null;

  constructor(path: string) {
    this.path = path;
  }

  /** Calls `onChange` soon after a change, on a best-effort basis. Only periodic polling finds every change. */
  watch(onChange: () => void): void {
    if (this.#watcher !== null) return;
    try {
      const name = basename(this.path);
      // The directory is watched, because editors replace the file.
      const watcher = watch(dirname(this.path), (_event, changed) => {
        if (changed === null || changed === name) onChange();
      });
      this.#watcher = watcher;
      watcher.on("error", () => this.close());
    } catch {
      // The directory does not exist (yet). Polling still finds changes.
    }
  }

  close(): void {
    this.#watcher?.close();
    this.#watcher = null;
  }

  /** Takes away the rights of users other than the file's owner and group. An editor or `cp` may have granted them. */
  restrict(): void {
    // `quorate up` keeps the file that it has replaced.
    for (const path of [this.path, `${this.path}.before-up`]) {
      try {
        const stats = statSync(path);
        if (stats.isFile() && (stats.mode & 0o007) !== 0) chmodSync(path, stats.mode & 0o7770);
      } catch {
        // The file is missing, or on a read-only file system.
      }
    }
  }

  /** Returns the file's current content. This costs a single stat while the file is unchanged. */
  read(): OperatorFileContent {
    let identity: string;
    try {
      identity = identityOf(statSync(this.path, { bigint: true }));
    } catch (error) {
      this.#identity = "";
      this.#content =
        (error as NodeJS.ErrnoException).code === "ENOENT"
          ? { kind: "missing" }
          : { kind: "unreadable", message: (error as Error).message };
      return this.#content;
    }
    if (identity === this.#identity) return this.#content;
    this.#content = readContent(this.path);
    // The content is cached only if the file did not change during the read.
    try {
      this.#identity = identityOf(statSync(this.path, { bigint: true })) === identity ? identity : "";
    } catch {
      this.#identity = "";
    }
    return this.#content;
  }

  /**
   * Replaces the file with `text` if it still has the content `expected`. Returns false, and leaves the file alone, if
   * it has changed since. Throws file system errors.
   */
  async replace(expected: OperatorFileContent, text: string): Promise<boolean> {
    const target = expected.kind === "missing" ? this.path : realpathSync(this.path);
    const original = expected.kind === "missing" ? null : statSync(target);
    const temporary = join(dirname(target), `.${basename(target)}.${process.pid}.quorate`);
    try {
      const file = await open(temporary, "wx", 0o600);
      try {
        await file.writeFile(revisionBytes(text));
        if (original !== null) await file.chown(original.uid, original.gid);
        await file.chmod(original === null ? 0o640 : original.mode & 0o7777);
        await file.sync();
      } finally {
        await file.close();
      }
      if (!isSame(this.read(), expected)) {
        await unlink(temporary);
        return false;
      }
      await rename(temporary, target);
    } catch (error) {
      await unlink(temporary).catch(() => undefined);
      throw error;
    }
    const directory = await open(dirname(target), "r");
    try {
      await directory.sync();
    } finally {
      await directory.close();
    }
    return true;
  }
}

function identityOf(stats: BigIntStats): string {
  return `${stats.dev}/${stats.ino}/${stats.size}/${stats.mtimeNs}/${stats.ctimeNs}`;
}

function readContent(path: string): OperatorFileContent {
  try {
    const stats = statSync(path);
    if (!stats.isFile()) return { kind: "unreadable", message: "it is not a regular file" };
    if (stats.size > FILE_LIMIT_BYTES) {
      return { kind: "unreadable", message: `it has ${stats.size} bytes, more than any configuration` };
    }
    return { kind: "text", text: revisionText(readFileSync(path)) };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return { kind: "missing" };
    return { kind: "unreadable", message: (error as Error).message };
  }
}

function isSame(left: OperatorFileContent, right: OperatorFileContent): boolean {
  if (left.kind === "text" && right.kind === "text") return left.text === right.text;
  return left.kind === right.kind;
}
