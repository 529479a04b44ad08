import {
  type ClusterConfig,
  compareConfigRefs,
  type ConfigRef,
  type NodeId,
  QuorateError,
  type ReceivedReason,
} from "@quorate/contracts";
import { type Bus, type RevisionEntry, readRevisionHistory } from "@quorate/runtime";
import { parseConfiguration } from "./configuration-file.ts";
import type { VersionLine } from "./config-history-schema.ts";

const HISTORY_LIMIT_MS = 2000;
const ELSEWHERE_LIMIT_MS = 500;
const ALL_ENTRIES = 1000;

/**
 * Returns, for each entry (newest first), why it may not be committed, or null if there is no doubt.
 * If a later term has an older version, or the same version with other content, that term began without the entry. No
 * quorum can have stored it then, because a committed revision is never lost (INV-5).
 * `elsewhere` lists the revisions of other nodes. A node that was cut off with its own revision has not seen what
 * replaced it.
 */
export function commitDoubts(
  entries: readonly { ref: ConfigRef }[],
  committed: ConfigRef | null,
  elsewhere: readonly ConfigRef[],
): ("never committed" | "not known to be committed" | null)[] {
  const known = [...entries.map(({ ref }) => ref), ...elsewhere];
  return entries.map(({ ref }, index) => {
    const wasPassedOver = known.some(
      (other) =>
        other.term > ref.term &&
        (other.version < ref.version || (other.version === ref.version && other.digest !== ref.digest)),
    );
    if (wasPassedOver) return "never committed";
    return index === 0 && committed?.digest !== ref.digest ? "not known to be committed" : null;
  });
}

/** Returns the history entries of the other nodes that answer. */
async function versionsElsewhere(bus: Bus, own: NodeId, text: string): Promise<Version[]> {
  const { nodes } = parseConfiguration(text, "running.conf").config;
  const asked = nodes
    .filter(({ id }) => id !== own)
    .map(({ id }) =>
      bus.request("config-distributor", "history", id, { limit: ALL_ENTRIES }, ELSEWHERE_LIMIT_MS),
    );
  const answers = await Promise.allSettled(asked);
  return answers.flatMap((answer) => (answer.status === "fulfilled" ? answer.value.entries : []));
}

type Version = Omit<RevisionEntry, "text" | "stickinessDue">;

export interface Versions {
  /** Newest first. */
  entries: readonly Version[];
  committed: ConfigRef | null;
  elsewhere: readonly ConfigRef[];
  /** The error messages of history files that could not be read. */
  leftOut: readonly string[];
}

/** Fetches the config history of this node and of the others. Throws QuorateError if this node does not answer. */
export async function askVersions(bus: Bus, nodeId: NodeId, limit: number): Promise<Versions> {
  const [{ entries }, { committed, text }] = await Promise.all([
    bus.request("config-distributor", "history", nodeId, { limit }, HISTORY_LIMIT_MS),
    bus.request("config-distributor", "status", nodeId, {}, HISTORY_LIMIT_MS),
  ]);
  const elsewhere = (await versionsElsewhere(bus, nodeId, text)).map(({ ref }) => ref);
  return { entries, committed, elsewhere, leftOut: [] };
}

export interface RevisionHistory {
  /** The versions that this node has, oldest first. */
  readonly revisions: readonly { readonly version: number; readonly text: string }[];
  /** Why each version was made, as far as any node remembers. */
  readonly reasons: ReadonlyMap<number, ReceivedReason>;
}

/** These say how a node came by a version, not why it was made. */
const COPY_CODES: ReadonlySet<string> = new Set(["RESTAMPED", "CAUGHT_UP", "REPAIRED", "RECOVERED"]);

/** Leaves out what was never committed. The other nodes give the reasons of versions that this one has missed. */
export async function revisionHistory(
  bus: Bus,
  { nodeId, stateDir }: { nodeId: NodeId; stateDir: string },
): Promise<RevisionHistory> {
  const { text } = await bus.request("config-distributor", "status", nodeId, {}, HISTORY_LIMIT_MS);
  const elsewhere = await versionsElsewhere(bus, nodeId, text);
  return mergedHistory(storedRevisions(stateDir).toArray(), elsewhere);
}

export function mergedHistory(
  own: readonly Pick<RevisionEntry, "ref" | "reason" | "text">[],
  elsewhere: readonly Pick<RevisionEntry, "ref" | "reason">[],
): RevisionHistory {
  const all = [...own, ...elsewhere];
  const doubts = commitDoubts(all, null, []);
  const isCommitted = (_: unknown, index: number) => doubts[index] !== "never committed";
  const reasons = new Map<number, ReceivedReason>();
  for (const { ref, reason } of all.filter(isCommitted)) {
    // A host that has joined later has INIT for the version that it began with.
    const isKnown = (reasons.get(ref.version)?.code ?? "INIT") !== "INIT";
    if (!isKnown && !COPY_CODES.has(reason.code)) reasons.set(ref.version, reason);
  }
  const revisions = own.filter(isCommitted).map(({ ref, text }) => ({ version: ref.version, text }));
  return { revisions: revisions.sort((left, right) => left.version - right.version), reasons };
}

function* storedRevisions(stateDir: string): Generator<RevisionEntry> {
  try {
    yield* readRevisionHistory(stateDir, () => undefined);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
}

/**
 * Reads the config history from the state directory, which does not record whether the newest revision is committed.
 */
export function readVersions(stateDir: string, limit: number): Versions {
  const entries: Version[] = [];
  const leftOut: string[] = [];
  const refuse = (_: string, error: QuorateError) => leftOut.push(error.message);
  try {
    for (const { ref, storedAt, from, reason } of readRevisionHistory(stateDir, refuse)) {
      entries.push({ ref, storedAt, from, reason });
    }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === "EACCES") {
      throw new QuorateError("NOT_ROOT", `Only root may read it: ${message}`, "Run the command as root.");
    }
    if (code !== "ENOENT") throw error;
  }
  if (entries.length === 0) {
    throw new QuorateError(
      "NOTHING_KNOWN",
      `There is no version of the configuration in ${stateDir} yet.`,
      "The node stores one at its first start. Check that this is its state directory (--state-dir).",
    );
  }
  entries.sort((left, right) => compareConfigRefs(right.ref, left.ref));
  return { entries: entries.slice(0, limit), committed: null, elsewhere: [], leftOut };
}

export function versionList({ entries, committed, elsewhere }: Versions): VersionLine[] {
  const doubts = commitDoubts(entries, committed, elsewhere);
  return entries.map((entry, index) => ({ ...entry, doubt: doubts[index] ?? null }));
}

/** Returns the text of a config revision, or null if it is not in this node's history. */
export function versionText(stateDir: string, digest: string): string | null {
  return storedRevisions(stateDir).find(({ ref }) => ref.digest === digest)?.text ?? null;
}

/**
 * Returns whether a revision before the running one had the key of a host or witness. All nodes are asked, because a
 * node's history lacks the time before it joined and while it was down. Throws QuorateError if this node does not answer.
 */
export async function wasKeyListed(
  bus: Bus,
  own: NodeId,
  running: ClusterConfig,
  hostKey: string,
): Promise<boolean> {
  const ask = (id: NodeId) =>
    bus.request("config-distributor", "history", id, { limit: ALL_ENTRIES, hostKey }, HISTORY_LIMIT_MS);
  const answers = await Promise.all(
    running.nodes.map(({ id }) => (id === own ? ask(id) : ask(id).catch(() => null))),
  );
  const digests = new Set(answers.flatMap((answer) => answer?.digestsWithKey ?? []));
  const entries = answers.flatMap((answer) => answer?.entries ?? []);
  const listing = entries.filter(({ ref }) => digests.has(ref.digest) && ref.version < running.configVersion);
  return commitDoubts(
    listing,
    null,
    entries.map(({ ref }) => ref),
  ).some((doubt) => doubt !== "never committed");
}
