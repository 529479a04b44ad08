import { z } from "zod";

/** The content that Quorate writes into the service lock and the `relocated` marker. */
export const LockContentSchema = z.object({ term: z.int().min(0), node: z.int().min(0) });
export type LockContent = z.infer<typeof LockContentSchema>;

/** Classifies a file's text as Quorate's or as another program's. */
export function parseLockText(text: string): LockFileState {
  try {
    const parsed = LockContentSchema.safeParse(JSON.parse(text));
    return parsed.success ? { kind: "ours", content: parsed.data } : { kind: "foreign" };
  } catch {
    return { kind: "foreign" };
  }
}

export type LockFileState =
  | { readonly kind: "absent" }
  /** The file is not in Quorate's format, so another program (the managed service) wrote it. It counts as present. */
  | { readonly kind: "foreign" }
  /** The file's owner is neither root nor this process's user, which can happen in /tmp. It counts as absent. */
  | { readonly kind: "untrusted" }
  /** Quorate wrote the file. The caller decides whether an older term still counts. */
  | { readonly kind: "ours"; readonly content: LockContent };

/**
 * A small file that outlives this process: the service lock or the `relocated` marker. A symbolic link at the path, or
 * in a parent directory that other users can write to, is never followed; it causes QuorateError SYMLINK_REFUSED.
 */
export interface LockFile {
  readonly path: string;
  read(): Promise<LockFileState>;
  /** Replaces the file atomically, without fsync. Throws QuorateError SYMLINK_REFUSED, DISK_FULL, TOOL_FAILED. */
  write(content: LockContent): Promise<void>;
  /** Removes the file. Succeeds if it does not exist. */
  remove(): Promise<void>;
}
