import { chmodSync, existsSync, renameSync, rmSync, statSync } from "node:fs";
import { open } from "node:fs/promises";
import { DatabaseSync, type StatementSync } from "node:sqlite";
import { AUDIT_CODES, COMMAND_AUDIT_CODES, type Decision, decisionWeight } from "@quorate/contracts";
import { CREATE_TABLES, JOURNAL_FORMAT, type JournalRow, rowOf } from "./schema.ts";

export interface JournalBounds {
  /** Rows of the weight `detail` have their own limit, so they never displace notable or important ones. */
  detailRows: number;
  importantRows: number;
  /** The audit trail has these limits for each code and user, so that nothing else displaces a user's rows. */
  commandRows: number;
  accessRows: number;
  ageMs: number;
}

/** These bounds keep the file at about 12 MB, and the audit trail at about 10 MB for each user. */
export const JOURNAL_BOUNDS: JournalBounds = {
  detailRows: 20_000,
  importantRows: 10_000,
  commandRows: 5000,
  accessRows: 2000,
  ageMs: 180 * 24 * 3600 * 1000,
};

/**
 * SQLite's primary result codes for transient errors: PERM, BUSY, LOCKED, NOMEM, READONLY, IOERR, FULL and CANTOPEN.
 */
const TRANSIENT_ERROR_CODES: readonly number[] = [3, 5, 6, 7, 8, 10, 13, 14];

/** Whether an SQLite error can only be caused by a damaged file, in its pages or in its tables. */
export function isCorruption(error: unknown): boolean {
  const code = (error as { errcode?: unknown }).errcode;
  return typeof code === "number" && !TRANSIENT_ERROR_CODES.includes(code & 0xff);
}

/**
 * Write access to the node's journal. Only the journal service writes, and readers do not block it. A commit reaches
 * the kernel's page cache, so it survives a crash of the process. `sync` makes it survive a power cut.
 */
export class JournalStore {
  readonly path: string;
  readonly #database: DatabaseSync;
  readonly #bounds: JournalBounds;
  readonly #insert: StatementSync;
  readonly #inode: number;

  private constructor(path: string, database: DatabaseSync, bounds: JournalBounds) {
    this.path = path;
    this.#database = database;
    this.#bounds = bounds;
    this.#inode = statSync(path).ino;
    this.#insert = database.prepare(
      `INSERT OR IGNORE INTO decision (run, seq, service, node, boot, wall_ms, mono_us, code, message, facts, event,
        old, new, event_id, cause_id, term, view, config, weight)
       VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
    );
  }

  /**
   * Opens or creates the journal. A damaged file is renamed to `<path>.corrupt`, replacing any earlier one, and a new
   * journal is created; `setAside` then gives the reason. A non-null `knownDamage` forces that, whatever the integrity
   * check would find. Throws SQLite's error if no journal can be created at all, as on a full disk.
   */
  static open(
    path: string,
    bounds: JournalBounds = JOURNAL_BOUNDS,
    knownDamage: string | null = null,
  ): { store: JournalStore; setAside: string | null } {
    try {
      if (knownDamage !== null) throw new Corrupt(knownDamage);
      return { store: JournalStore.#try(path, bounds), setAside: null };
    } catch (error) {
      if (!isCorruption(error) && !(error instanceof UnknownFormat)) throw error;
      setAside(path);
      return { store: JournalStore.#try(path, bounds), setAside: (error as Error).message };
    }
  }

  static #try(path: string, bounds: JournalBounds): JournalStore {
    const database = new DatabaseSync(path, { timeout: 1000 });
    // SQLite gives its -wal and -shm files the same mode.
    chmodSync(path, 0o600);
    try {
      database.exec(
        "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA cache_size = -512; PRAGMA wal_autocheckpoint = 256;",
      );
      const { user_version: format } = database.prepare("PRAGMA user_version").get() as {
        user_version: number;
      };
      const { count } = database.prepare("SELECT count(*) AS count FROM sqlite_schema").get() as {
        count: number;
      };
      if (format !== JOURNAL_FORMAT && count > 0) throw new UnknownFormat(format);
      const { integrity_check: verdict } = database.prepare("PRAGMA integrity_check(1)").get() as {
        integrity_check: string;
      };
      if (verdict !== "ok") throw new Corrupt(verdict);
      if (count === 0) database.exec(CREATE_TABLES);
      return new JournalStore(path, database, bounds);
    } catch (error) {
      database.close();
      throw error;
    }
  }

  /** Inserts the decisions in one transaction. One whose run and sequence number are already stored is ignored. */
  insert(decisions: readonly Decision[]): void {
    this.#database.exec("BEGIN IMMEDIATE");
    try {
      for (const one of decisions) {
        this.#insert.run(
          one.run,
          one.seq,
          one.service,
          one.node,
          one.bootId,
          one.wallMs,
          one.monoUs,
          one.code,
          one.message,
          JSON.stringify(one.facts),
          one.event,
          JSON.stringify(one.old ?? null),
          JSON.stringify(one.new ?? null),
          one.eventId,
          one.causeId,
          one.term,
          one.view,
          one.config,
          decisionWeight(one.service, one.code, one.event),
        );
      }
      this.#database.exec("COMMIT");
    } catch (error) {
      if (this.#database.isTransaction) this.#database.exec("ROLLBACK");
      throw error;
    }
  }

  /** Returns the highest sequence number of each run in that boot. */
  newestByRun(bootId: string): Map<string, number> {
    const rows = this.#database
      .prepare("SELECT run, max(seq) AS newest FROM decision WHERE boot = ? GROUP BY run")
      .all(bootId) as Array<{ run: string; newest: number }>;
    return new Map(rows.map(({ run, newest }) => [run, newest]));
  }

  /** Returns the newest stored decision of `service`, or of any service if none is given. */
  last(service?: string): JournalRow | null {
    const row =
      service === undefined
        ? this.#database.prepare("SELECT * FROM decision ORDER BY id DESC LIMIT 1").get()
        : this.#database
            .prepare("SELECT * FROM decision WHERE service = ? ORDER BY id DESC LIMIT 1")
            .get(service);
    return row === undefined ? null : rowOf(row);
  }

  /** Deletes the rows that exceed the bounds, and returns their number. It writes nothing if there are none. */
  prune(nowMs: number): number {
    const { detailRows, importantRows, commandRows, accessRows, ageMs } = this.#bounds;
    const remove = (sql: string, ...values: number[]) =>
      Number(this.#database.prepare(sql).run(...values).changes);
    const beyond = (weights: string, rows: number) => {
      const filter = `weight IN (${weights}) AND NOT ${hasCode(AUDIT_CODES)}`;
      return remove(
        `DELETE FROM decision WHERE ${filter} AND id <=
          (SELECT id FROM decision WHERE ${filter} ORDER BY id DESC LIMIT 1 OFFSET ?)`,
        rows,
      );
    };
    const beyondAudit = () =>
      remove(
        `DELETE FROM decision WHERE id IN (SELECT id FROM
          (SELECT id, code, row_number() OVER (PARTITION BY code, iif(json_valid(facts), facts ->> 'by', NULL) ORDER BY id DESC) AS place
            FROM decision WHERE ${hasCode(AUDIT_CODES)})
          WHERE place > iif(${hasCode(COMMAND_AUDIT_CODES)}, ?, ?))`,
        commandRows,
        accessRows,
      );
    return (
      // Rows from a time when the wall clock was far ahead are dated in the future. Only the row limits remove those.
      remove("DELETE FROM decision WHERE wall_ms < ?", nowMs - ageMs) +
      beyond("'detail'", detailRows) +
      beyond("'notable', 'important'", importantRows) +
      beyondAudit()
    );
  }

  count(): number {
    return (this.#database.prepare("SELECT count(*) AS count FROM decision").get() as { count: number })
      .count;
  }

  /** Makes the committed rows survive a power cut, without blocking the event loop. */
  async sync(): Promise<void> {
    for (const path of [`${this.path}-wal`, this.path]) {
      if (!existsSync(path)) continue;
      const file = await open(path, "r");
      try {
        await file.sync();
      } finally {
        await file.close();
      }
    }
  }

  /** Returns false if the file was removed or replaced, in which case no reader would see further writes. */
  isInPlace(): boolean {
    try {
      return statSync(this.path).ino === this.#inode;
    } catch {
      return false;
    }
  }

  close(): void {
    this.#database.close();
  }
}

function hasCode(codes: readonly string[]): string {
  return `code IN (${codes.map((code) => `'${code}'`).join(", ")})`;
}

class UnknownFormat extends Error {
  constructor(format: number) {
    super(`the journal has format ${format}, this version knows ${JOURNAL_FORMAT}`);
  }
}

class Corrupt extends Error {
  readonly errcode = 11;
}

function setAside(path: string): void {
  rmSync(`${path}.corrupt`, { force: true });
  renameSync(path, `${path}.corrupt`);
  for (const suffix of ["-wal", "-shm"]) rmSync(path + suffix, { force: true });
}
