import { mkdirSync, statSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import {
  assertNever,
  compareConfigRefs,
  type ConfigRef,
  ConfigRefSchema,
  NodeIdSchema,
  QuorateError,
  type Reason,
  ReasonSchema,
} from "@quorate/contracts";
import { revisionBytes } from "@quorate/contracts/revision-text";
import { type RevisionTools, type StoredRevision, sameContent, sameRef } from "@quorate/core-config";
import { revisionDigest } from "@quorate/corosync-conf";
import {
  type RevisionPaths,
  revisionEntryName,
  type Logger,
  type RunningRevision,
  readRevisionHistory,
  readRunningRevision,
  readStateFile,
  setAside,
  sweepTemporaries,
  writeFileDurably,
  writeStateFile,
} from "@quorate/runtime";
import { z } from "zod";

/** The number of revisions that the history retains. */
export const HISTORY_LIMIT = 200;
/** The number of applied files that it retains even if they are older. The first version counts as one. */
const APPLIED_LIMIT = 20;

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

interface KeptEntry extends HistoryEntry {
  /** The public keys of its hosts and its witness. */
  readonly hostKeys: readonly string[];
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
  readonly #where: RevisionPaths;
  readonly #paths: StorePaths;
  readonly #logger: Logger;
  #isWriting = false;
  /** The history, oldest first. */
  #entries: KeptEntry[];
  readonly #digests = new Set<string>();

  private constructor(where: RevisionPaths, paths: StorePaths, entries: KeptEntry[], logger: Logger) {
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
    where: RevisionPaths,
    tools: Pick<RevisionTools, "read">,
    logger: Logger,
  ): Promise<{ store: RevisionStore; revision: StoredRevision }> {
    const directory = join(where.stateDir, "config");
    const paths: StorePaths = {
      runningConf: join(directory, "running.conf"),
      runningJson: join(directory, "running.json"),
      history: join(directory, "history"),
    };
    for (const one of [directory, paths.history]) sweepTemporaries(one);
    const running = readRunningRevision(where);
    if (running.refused !== null) setRefusedAside(paths, running, logger);
    mkdirSync(paths.history, { recursive: true, mode: 0o700 });
    const { entries, newest } = readHistory(where.stateDir, logger);
    const store = new RevisionStore(where, paths, entries, logger);
    const revision = newerOf(newest, asRevision(running, paths, tools));
    if (running.source === "running.json" && newest !== null && running.ref !== null) {
      if (sameRef(newest.ref, running.ref)) return { store, revision: newest };
    }
    logger.info(
      { ref: revision.ref, witness: running.source },
      "running.conf and its history are written anew",
    );
    await store.#write(revision);
    return { store, revision };
  }

  /** Returns up to `limit` entries, newest first. */
  history(limit: number): HistoryEntry[] {
    return this.#entries
      .slice(-limit)
      .reverse()
      .map(({ hostKeys: _keys, ...entry }) => entry);
  }

  digestsWith(hostKey: string): string[] {
    return this.#entries.flatMap(({ ref, hostKeys }) => (hostKeys.includes(hostKey) ? ref.digest : []));
  }

  /** Whether any revision in the history has this digest. */
  hasDigest(digest: string): boolean {
    return this.#digests.has(digest);
  }

  /**
   * Rewrites the running revision if its files were changed or damaged, because starting services read them. Returns
   * whether it had to. Throws QuorateError DISK_FULL.
   */
  async repair(revision: StoredRevision): Promise<boolean> {
    if (this.#isWriting || this.#isIntact(revision)) return false;
    this.#logger.error(
      { ref: revision.ref },
      "running.conf is not what was written there; it is written anew",
    );
    await this.#write(revision);
    return true;
  }

  #isIntact(revision: StoredRevision): boolean {
    try {
      const { source, ref, text } = readRunningRevision(this.#where);
      if (source !== "running.json" || ref === null) return false;
      return sameRef(ref, revision.ref) && text === revision.text;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      return false;
    }
  }

  /**
   * Stores a revision durably, and returns a failure instead of throwing it. `surelyAbsent` guarantees that no restart
   * will find the revision.
   */
  async write(revision: StoredRevision): Promise<StoreResult> {
    this.#isWriting = true;
    try {
      await this.#write(revision);
      return { ok: true };
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      const path = join(this.#paths.history, revisionEntryName(revision.ref));
      return { ok: false, surelyAbsent: isSurelyAbsent(path), error };
    } finally {
      this.#isWriting = false;
    }
  }

  async #write(revision: StoredRevision): Promise<void> {
    const { ref, from, reason, stickinessDue, text } = revision;
    const storedAt = new Date().toISOString();
    const path = join(this.#paths.history, revisionEntryName(ref));
    await writeStateFile(path, { ref, storedAt, from, reason, stickinessDue, text });
    await writeFileDurably(this.#paths.runningConf, revisionBytes(text), { mode: 0o600 });
    await writeStateFile(this.#paths.runningJson, { ...ref, from, storedAt, reason, stickinessDue });
    this.#entries = this.#entries.filter((entry) => compareConfigRefs(entry.ref, ref) !== 0);
    this.#entries.push({ ref, storedAt, from, reason, hostKeys: hostKeysIn(text) });
    this.#entries.sort((left, right) => compareConfigRefs(left.ref, right.ref));
    this.#digests.add(ref.digest);
    this.#prune();
  }

  /**
   * Of consecutive entries with the same content, retains the first and the last. Then drops the oldest beyond the
   * limit, except for the last one with each key, which shows that the key was revoked, and for the last applied
   * files, with which `config apply` compares their next edit.
   */
  #prune(): void {
    const retained: KeptEntry[] = [];
    const dropped: KeptEntry[] = [];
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
    const applied = retained
      .filter(({ reason }) => reason.code === "operator_apply" || reason.code === "INIT")
      .slice(-APPLIED_LIMIT);
    for (const [index, entry] of retained.slice(0, -HISTORY_LIMIT).entries()) {
      const isLastWithKey = entry.hostKeys.some(
        (key) => retained[index + 1]?.hostKeys.includes(key) !== true,
      );
      if (!isLastWithKey && !applied.includes(entry)) dropped.push(entry);
    }
    this.#entries = retained.filter((entry) => !dropped.includes(entry));
    for (const entry of dropped) {
      try {
        unlinkSync(join(this.#paths.history, revisionEntryName(entry.ref)));
      } catch (error) {
        this.#logger.warn({ error: String(error) }, "an old document could not be removed");
      }
    }
    this.#digests.clear();
    for (const entry of this.#entries) this.#digests.add(entry.ref.digest);
  }
}

/** Ignores keys in comments. The keys are cloned, because V8 would keep the whole text in memory for as long as a substring exists. */
function hostKeysIn(text: string): string[] {
  const values = text.replace(/^\s*#.*/gm, "").match(/host_key\s*:[^#\n]*/g) ?? [];
  return structuredClone(values.flatMap((value) => value.match(/[\w-]{44}/g) ?? []));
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
function setRefusedAside(paths: StorePaths, running: RunningRevision, logger: Logger): void {
  const { refused, source } = running;
  if (refused === null) return;
  logger.error({ code: refused.code, hint: refused.hint, witness: source }, refused.message);
  if (source === "running.json") return;
  try {
    if (readStateFile(paths.runningJson, RunningSchema) !== null) setAside(paths.runningConf, refused);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    setAside(paths.runningJson, error);
  }
}

/** Builds the stored revision, with as much metadata as the source that vouches for it provides. */
function asRevision(
  running: RunningRevision,
  paths: StorePaths,
  tools: Pick<RevisionTools, "read">,
): StoredRevision {
  const { text } = running;
  const known = { text, from: null, stickinessDue: false };
  switch (running.source) {
    case "running.json": {
      const json = readStateFile(paths.runningJson, RunningSchema);
      if (json !== null && json.digest === revisionDigest(text)) {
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
      return assertNever(running.source);
  }
  const reason: Reason = {
    code: "RECOVERED",
    message: `Recovered from the files that were left on the disk (${running.source}).`,
  };
  if (running.ref !== null) return { ...known, ref: running.ref, reason };
  // `running.conf` has no ref after an earlier version's `quorate init`, or after an operator replaced a lost disk.
  // Term 0 is older than anything the evaluator has promised, so the config store catches up before it is relied on.
  const verdict = tools.read(text, paths.runningConf);
  if (!verdict.ok) {
    throw new QuorateError(
      verdict.reason.code === "CONFIG_SYNTAX" ? "CONFIG_SYNTAX" : "CONFIG_INVALID",
      `The configuration cannot be used: ${verdict.reason.message}`,
      "Copy config/running.conf of another node into the state directory, and nothing else.",
    );
  }
  const ref = { term: 0, version: verdict.config.configVersion, digest: revisionDigest(text) };
  const init: Reason = { code: "INIT", message: "Written by `quorate init`." };
  return { ...known, ref, reason: running.source === "placed by hand" ? init : reason };
}

function newerOf(entry: StoredRevision | null, running: StoredRevision): StoredRevision {
  return entry !== null && compareConfigRefs(entry.ref, running.ref) >= 0 ? entry : running;
}

/** Returns all readable history entries, oldest first, and the newest intact revision. */
function readHistory(
  stateDir: string,
  logger: Logger,
): { entries: KeptEntry[]; newest: StoredRevision | null } {
  const entries: KeptEntry[] = [];
  let newest: StoredRevision | null = null;
  const leaveOut = (path: string, error: QuorateError) => {
    const { code, hint, message } = setAside(path, error);
    logger.warn(
      { code, hint },
      `An old version of the configuration cannot be used and is ignored: ${message}`,
    );
  };
  for (const entry of readRevisionHistory(stateDir, leaveOut)) {
    const { ref, storedAt, from, reason, stickinessDue, text } = entry;
    entries.push({ ref, storedAt, from, reason, hostKeys: hostKeysIn(text) });
    if (newest === null || compareConfigRefs(ref, newest.ref) > 0) {
      newest = { ref, text, from, reason, stickinessDue };
    }
  }
  entries.sort((left, right) => compareConfigRefs(left.ref, right.ref));
  return { entries, newest };
}
