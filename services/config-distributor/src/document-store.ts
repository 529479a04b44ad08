import { mkdirSync, statSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import {
  assertNever,
  compareConfigRefs,
  type ConfigRef,
  ConfigRefSchema,
  NodeIdSchema,
  QuorateError,
  ReasonSchema,
} from "@quorate/contracts";
import { type DocumentTools, type StoredDocument, sameContent, sameRef } from "@quorate/core-config";
import { decodeText, documentDigest, encodeText } from "@quorate/corosync-conf";
import {
  type DocumentPaths,
  documentEntryName,
  type Logger,
  type RunningDocument,
  readDocumentHistory,
  readRunningDocument,
  readStateFile,
  setAside,
  sweepTemporaries,
  writeFileDurably,
  writeStateFile,
} from "@quorate/runtime";
import { z } from "zod";

/** The number of revisions that the history retains. */
export const HISTORY_LIMIT = 200;

/** The schema of `running.json`: the running revision's ref and its metadata. */
const RunningSchema = ConfigRefSchema.extend({
  from: NodeIdSchema.nullable().default(null),
  reason: ReasonSchema.default({ code: "INIT", message: "Written by `quorate init`." }),
  stickinessDue: z.boolean().default(false),
});

export interface HistoryEntry {
  readonly ref: ConfigRef;
  readonly storedAt: string;
  readonly from: number | null;
  readonly reason: z.output<typeof ReasonSchema>;
}

export type StoreResult = { ok: true } | { ok: false; surelyAbsent: boolean; error: QuorateError };

interface StorePaths {
  readonly runningConf: string;
  readonly runningJson: string;
  readonly history: string;
}

/**
 * Stores this node's config revisions on disk. The history entry is the commit point of a write: it holds text and ref
 * in one file, so a crash never leaves one without the other. `running.conf` and `running.json` are derived from the
 * newest entry, and are repaired when the store is opened.
 */
export class RevisionStore {
  readonly #where: Omit<DocumentPaths, "encodeText">;
  readonly #paths: StorePaths;
  readonly #logger: Logger;
  #isWriting = false;
  /** The history, oldest first. */
  #entries: HistoryEntry[];
  readonly #digests = new Set<string>();

  private constructor(
    where: Omit<DocumentPaths, "encodeText">,
    paths: StorePaths,
    entries: HistoryEntry[],
    logger: Logger,
  ) {
    this.#where = where;
    this.#paths = paths;
    this.#entries = entries;
    this.#logger = logger;
    for (const entry of entries) this.#digests.add(entry.ref.digest);
  }

  /**
   * Opens the store, and repairs interrupted writes and damaged files.
   * Throws QuorateError STATE_MISSING (never initialised), STATE_CORRUPT (no file can be trusted), or CONFIG_SYNTAX or
   * CONFIG_INVALID (the only revision has no recorded ref and is invalid).
   */
  static async open(
    where: Omit<DocumentPaths, "encodeText">,
    tools: Pick<DocumentTools, "read">,
    logger: Logger,
  ): Promise<{ store: RevisionStore; revision: StoredDocument }> {
    const directory = join(where.stateDir, "config");
    const paths: StorePaths = {
      runningConf: join(directory, "running.conf"),
      runningJson: join(directory, "running.json"),
      history: join(directory, "history"),
    };
    for (const one of [directory, paths.history]) sweepTemporaries(one);
    const running = readRunningDocument({ ...where, encodeText });
    if (running.refused !== null) setRefusedAside(paths, running, logger);
    mkdirSync(paths.history, { recursive: true, mode: 0o700 });
    const { entries, newest } = readHistory(where.stateDir, logger);
    const store = new RevisionStore(where, paths, entries, logger);
    const revision = newerOf(newest, asRevision(running, paths, tools));
    if (running.witness === "running.json" && newest !== null && running.ref !== null) {
      if (sameRef(newest.ref, running.ref)) return { store, revision: newest };
    }
    logger.info(
      { ref: revision.ref, witness: running.witness },
      "running.conf and its history are written anew",
    );
    await store.#write(revision);
    return { store, revision };
  }

  /** Returns up to `limit` entries, newest first. */
  history(limit: number): HistoryEntry[] {
    return this.#entries.slice(-limit).reverse();
  }

  /** Whether any revision in the history has this digest. */
  hasDigest(digest: string): boolean {
    return this.#digests.has(digest);
  }

  /**
   * Rewrites the running revision if its files were changed or damaged, because starting services read them. Returns
   * whether it had to. Throws QuorateError DISK_FULL.
   */
  async repair(revision: StoredDocument): Promise<boolean> {
    if (this.#isWriting || this.#isIntact(revision)) return false;
    this.#logger.error(
      { ref: revision.ref },
      "running.conf is not what was written there; it is written anew",
    );
    await this.#write(revision);
    return true;
  }

  #isIntact(revision: StoredDocument): boolean {
    try {
      const { witness, ref, bytes } = readRunningDocument({ ...this.#where, encodeText });
      if (witness !== "running.json" || ref === null) return false;
      return sameRef(ref, revision.ref) && decodeText(bytes) === revision.text;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      return false;
    }
  }

  /**
   * Stores a revision durably, and returns a failure instead of throwing it. `surelyAbsent` guarantees that no restart
   * will find the revision.
   */
  async write(revision: StoredDocument): Promise<StoreResult> {
    this.#isWriting = true;
    try {
      await this.#write(revision);
      return { ok: true };
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      const path = join(this.#paths.history, documentEntryName(revision.ref));
      return { ok: false, surelyAbsent: isSurelyAbsent(path), error };
    } finally {
      this.#isWriting = false;
    }
  }

  async #write(revision: StoredDocument): Promise<void> {
    const { ref, from, reason, stickinessDue, text } = revision;
    const storedAt = new Date().toISOString();
    const path = join(this.#paths.history, documentEntryName(ref));
    await writeStateFile(path, { ref, storedAt, from, reason, stickinessDue, text });
    await writeFileDurably(this.#paths.runningConf, encodeText(text), { mode: 0o600 });
    await writeStateFile(this.#paths.runningJson, { ...ref, from, storedAt, reason, stickinessDue });
    this.#entries = this.#entries.filter((entry) => compareConfigRefs(entry.ref, ref) !== 0);
    this.#entries.push({ ref, storedAt, from, reason });
    this.#entries.sort((left, right) => compareConfigRefs(left.ref, right.ref));
    this.#digests.add(ref.digest);
    this.#prune();
  }

  /**
   * Of consecutive entries with the same content, retains the first and the last. Then drops the oldest beyond the
   * limit.
   */
  #prune(): void {
    const retained: HistoryEntry[] = [];
    const dropped: HistoryEntry[] = [];
    for (const [index, entry] of this.#entries.entries()) {
      const before = this.#entries[index - 1];
      const after = this.#entries[index + 1];
      const isMiddle =
        before !== undefined &&
        after !== undefined &&
        sameContent(before.ref, entry.ref) &&
        sameContent(after.ref, entry.ref);
      (isMiddle ? dropped : retained).push(entry);
    }
    while (retained.length > HISTORY_LIMIT) {
      const oldest = retained.shift();
      if (oldest !== undefined) dropped.push(oldest);
    }
    this.#entries = retained;
    for (const entry of dropped) {
      try {
        unlinkSync(join(this.#paths.history, documentEntryName(entry.ref)));
      } catch (error) {
        this.#logger.warn({ error: String(error) }, "an old document could not be removed");
      }
    }
    this.#digests.clear();
    for (const entry of retained) this.#digests.add(entry.ref.digest);
  }
}

function isSurelyAbsent(path: string): boolean {
  try {
    statSync(path);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ENOENT";
  }
}

/** Sets a rejected file aside for diagnosis, because it is about to be overwritten. */
function setRefusedAside(paths: StorePaths, running: RunningDocument, logger: Logger): void {
  const { refused, witness } = running;
  if (refused === null) return;
  logger.error({ code: refused.code, hint: refused.hint, witness }, refused.message);
  if (witness === "running.json") return;
  try {
    if (readStateFile(paths.runningJson, RunningSchema) !== null) setAside(paths.runningConf, refused);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    setAside(paths.runningJson, error);
  }
}

/** Builds the stored revision, with as much metadata as the source that vouches for it provides. */
function asRevision(
  running: RunningDocument,
  paths: StorePaths,
  tools: Pick<DocumentTools, "read">,
): StoredDocument {
  const text = decodeText(running.bytes);
  const known = { text, from: null, stickinessDue: false };
  switch (running.witness) {
    case "running.json": {
      const json = readStateFile(paths.runningJson, RunningSchema);
      if (json !== null && json.digest === documentDigest(text)) {
        const { term, version, digest, from, reason, stickinessDue } = json;
        return { ref: { term, version, digest }, text, from, reason, stickinessDue };
      }
      break;
    }
    case "history":
    case "evaluator":
    case "operator's file":
    case "placed by hand":
      break;
    default:
      return assertNever(running.witness);
  }
  const reason = {
    code: "RECOVERED",
    message: `Recovered from the files that were left on the disk (${running.witness}).`,
  };
  if (running.ref !== null) return { ...known, ref: running.ref, reason };
  // `running.conf` has no ref after an earlier version's `quorate init`, or after an operator replaced a lost disk.
  // Term 0 is older than anything the evaluator has promised, so the config store catches up before it is relied on.
  const verdict = tools.read(text, paths.runningConf);
  if (!verdict.ok) {
    throw new QuorateError(
      verdict.reason.code === "CONFIG_SYNTAX" ? "CONFIG_SYNTAX" : "CONFIG_INVALID",
      `The configuration cannot be used: ${verdict.reason.message}`,
      "Copy config/running.conf of another node into the state folder, and nothing else.",
    );
  }
  const ref = { term: 0, version: verdict.config.configVersion, digest: documentDigest(text) };
  const init = { code: "INIT", message: "Written by `quorate init`." };
  return { ...known, ref, reason: running.witness === "placed by hand" ? init : reason };
}

function newerOf(entry: StoredDocument | null, running: StoredDocument): StoredDocument {
  return entry !== null && compareConfigRefs(entry.ref, running.ref) >= 0 ? entry : running;
}

/** Returns all readable history entries, oldest first, and the newest intact revision. */
function readHistory(
  stateDir: string,
  logger: Logger,
): { entries: HistoryEntry[]; newest: StoredDocument | null } {
  const entries: HistoryEntry[] = [];
  let newest: StoredDocument | null = null;
  const leaveOut = (path: string, error: QuorateError) => {
    const { code, hint, message } = setAside(path, error);
    logger.warn(
      { code, hint },
      `An old version of the configuration cannot be used and is ignored: ${message}`,
    );
  };
  for (const entry of readDocumentHistory(stateDir, encodeText, leaveOut)) {
    const { ref, storedAt, from, reason, stickinessDue, text } = entry;
    entries.push({ ref, storedAt, from, reason });
    if (newest === null || compareConfigRefs(ref, newest.ref) > 0) {
      newest = { ref, text, from, reason, stickinessDue };
    }
  }
  entries.sort((left, right) => compareConfigRefs(left.ref, right.ref));
  return { entries, newest };
}
