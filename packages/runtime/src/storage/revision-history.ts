import { hash } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { type ConfigRef, ConfigHistoryEntrySchema, QuorateError } from "@quorate/contracts";
import { revisionBytes } from "@quorate/contracts/revision-text";
import { z } from "zod";
import { readStateFile } from "./state-file.ts";

/** One file of `config/history` in the state directory: a config revision with this node's metadata about it. */
const RevisionEntrySchema = ConfigHistoryEntrySchema.extend({ stickinessDue: z.boolean(), text: z.string() });
export type RevisionEntry = z.output<typeof RevisionEntrySchema>;

export const ENTRY_NAME = /^\d{12,}-\d{12,}\.json$/;

export function revisionEntryName(ref: ConfigRef): string {
  return `${String(ref.term).padStart(12, "0")}-${String(ref.version).padStart(12, "0")}.json`;
}

/**
 * Yields the config revisions that this node has stored, oldest first. It reads one at a time, because together they
 * may be large. An unreadable entry is passed to `refuse`, and an error from reading the directory is thrown.
 */
export function* readRevisionHistory(
  stateDir: string,
  refuse: (path: string, error: QuorateError) => void,
): Generator<RevisionEntry> {
  const directory = join(stateDir, "config", "history");
  for (const name of readdirSync(directory).sort()) {
    if (!ENTRY_NAME.test(name)) continue;
    const path = join(directory, name);
    let entry: RevisionEntry | null;
    try {
      entry = readStateFile(path, RevisionEntrySchema);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      refuse(path, error);
      continue;
    }
    if (entry === null || revisionEntryName(entry.ref) !== name) continue;
    const digest = hash("sha256", revisionBytes(entry.text));
    if (digest === entry.ref.digest) yield entry;
  }
}
