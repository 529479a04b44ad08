import { existsSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { AUDIT_CODES, type Decision, decisionWeight, QuorateError } from "@quorate/contracts";
import { JOURNAL_FORMAT, type JournalRow, asReasonCode, rowOf } from "./schema.ts";

export interface JournalQuery {
  /** The time range on the wall clock, in milliseconds since 1970. */
  fromMs?: number;
  untilMs?: number;
  /** The maximum number of rows. The newest ones are returned. */
  limit: number;
  /** Selects only rows with a higher id. */
  afterId?: number;
  services?: readonly string[];
  /** The audit trail's details are read only by their codes, so that a stranger's attempts do not use up `limit`. */
  codes?: readonly string[];
  /** Omits rows of the weight `detail`. */
  notableOnly?: boolean;
}

/**
 * Returns the matching rows of the journal, oldest first. It opens the file read-only, and works whether or not the
 * node is running. Throws QuorateError JOURNAL_MISSING or JOURNAL_UNREADABLE.
 */
export function readJournal(path: string, query: JournalQuery): JournalRow[] {
  if (!existsSync(path)) {
    throw new QuorateError(
      "JOURNAL_MISSING",
      `${path} does not exist, so this node has no journal yet.`,
      "The journal is created when the node is started. If it runs already, name its state directory with --state-dir.",
    );
  }
  try {
    const database = new DatabaseSync(path, { readOnly: true, timeout: 2000 });
    try {
      return select(database, query);
    } finally {
      database.close();
    }
  } catch (error) {
    if (error instanceof QuorateError) throw error;
    throw new QuorateError(
      "JOURNAL_UNREADABLE",
      `${path} cannot be read: ${(error as Error).message}.`,
      "Run the command as root. If the journal is damaged, it is replaced when the journal service restarts; until then use `quorate log --raw`.",
      { cause: error },
    );
  }
}

function select(database: DatabaseSync, query: JournalQuery): JournalRow[] {
  const { user_version: format } = database.prepare("PRAGMA user_version").get() as { user_version: number };
  if (format !== JOURNAL_FORMAT)
    throw new Error(`it has format ${format}, this version knows ${JOURNAL_FORMAT}`);
  const conditions: string[] = [];
  const values: Array<string | number> = [];
  const where = (sql: string, ...more: Array<string | number>) => {
    conditions.push(sql);
    values.push(...more);
  };
  if (query.fromMs !== undefined) where("wall_ms >= ?", query.fromMs);
  if (query.untilMs !== undefined) where("wall_ms <= ?", query.untilMs);
  if (query.afterId !== undefined) where("id > ?", query.afterId);
  if (query.notableOnly === true) where("weight <> 'detail'");
  if (query.services !== undefined && query.services.length > 0) {
    where(`service IN (${query.services.map(() => "?").join(", ")})`, ...query.services);
  }
  const codes = query.codes ?? AUDIT_CODES;
  const hasCode = `code IN (${codes.map(() => "?").join(", ")})`;
  where(query.codes === undefined ? `NOT (weight = 'detail' AND ${hasCode})` : hasCode, ...codes);
  const stored = database
    .prepare(`SELECT * FROM decision WHERE ${conditions.join(" AND ")} ORDER BY id DESC LIMIT ?`)
    .all(...values, query.limit);
  return inOrder(stored.map(rowOf).filter((row) => row !== null));
}

/** Sorts rows by boot, in the order of first appearance, and then by the host's monotonic clock. */
export function inOrder(rows: readonly JournalRow[]): JournalRow[] {
  const firstOfBoot = new Map<string, number>();
  for (const row of rows) {
    firstOfBoot.set(row.bootId, Math.min(firstOfBoot.get(row.bootId) ?? row.id, row.id));
  }
  const boot = (row: JournalRow) => firstOfBoot.get(row.bootId) ?? 0;
  return rows.toSorted(
    (left, right) => boot(left) - boot(right) || left.monoUs - right.monoUs || left.id - right.id,
  );
}

/**
 * Converts decisions that are not on disk yet to rows. It skips those in `known`, and numbers the others after them.
 */
export function asRows(decisions: readonly Decision[], known: readonly JournalRow[]): JournalRow[] {
  const names = new Set(known.map(({ run, seq }) => `${run} ${seq}`));
  const newest = Math.max(0, ...known.map(({ id }) => id));
  return decisions
    .filter(({ run, seq }) => !names.has(`${run} ${seq}`))
    .map((decision, index) => ({
      ...decision,
      code: asReasonCode(decision.code),
      id: newest + 1 + index,
      weight: decisionWeight(decision.service, decision.code, decision.event),
    }));
}
