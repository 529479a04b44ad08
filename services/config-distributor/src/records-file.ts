import { createHash } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { type RecordsDelta, RecordsDeltaSchema, type RecordsStatus } from "@quorate/contracts";
import type { RecordsDisk, StoredRecords } from "@quorate/core-config";
import type { Logger } from "@quorate/runtime";

const TABLES = `
  CREATE TABLE IF NOT EXISTS head (id INTEGER PRIMARY KEY CHECK (id = 1), body TEXT NOT NULL,
    committed INTEGER NOT NULL, complete INTEGER NOT NULL) STRICT;
  CREATE TABLE IF NOT EXISTS entry (key TEXT PRIMARY KEY, body TEXT NOT NULL) STRICT;
  CREATE TABLE IF NOT EXISTS document (digest TEXT PRIMARY KEY, text TEXT NOT NULL) STRICT;`;

const NOTHING: StoredRecords = { table: null, isCommitted: false, isComplete: false };
/** SQLite's SQLITE_CORRUPT and SQLITE_NOTADB. Any other failure, such as a full disk, says nothing about the file. */
const DAMAGED = new Set([11, 26]);

function digestOf(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

/** Stores the cluster's VM records on this host's disk. The first write creates the file. */
export class RecordsFile implements RecordsDisk {
  readonly #path: string;
  readonly #logger: Logger;
  #database: DatabaseSync | null = null;
  /**
   * The digests of the texts added since the last sweep. The entries that refer to them may not have been written yet.
   */
  #recent = new Set<string>();

  constructor(path: string, logger: Logger) {
    this.#path = path;
    this.#logger = logger;
  }

  /** An unreadable file counts as empty, and the master sends the records again. A damaged file is also set aside. */
  load(): StoredRecords {
    if (!existsSync(this.#path)) return NOTHING;
    try {
      return this.#read();
    } catch (error) {
      this.close();
      const { errcode } = error as { errcode?: number };
      if (errcode === undefined || DAMAGED.has(errcode % 256)) {
        for (const end of ["-wal", "-shm"]) rmSync(this.#path + end, { force: true });
        renameSync(this.#path, `${this.#path}.corrupt`);
      }
      this.#logger.error({ error: String(error) }, "this host's copy of the VM records cannot be read");
      return NOTHING;
    }
  }

  #read(): StoredRecords {
    const database = this.#open();
    const verdict = database.prepare("PRAGMA quick_check(1)").get()?.["quick_check"];
    if (verdict !== "ok") throw new Error(String(verdict));
    const head = database.prepare("SELECT body, committed, complete FROM head").get();
    if (head === undefined) return NOTHING;
    const rows = database.prepare("SELECT body FROM entry").all();
    const { ref, origin, entries } = RecordsDeltaSchema.parse({
      ...(JSON.parse(String(head["body"])) as object),
      since: null,
      entries: rows.map(({ body }): unknown => JSON.parse(String(body))),
    });
    const table = { ref, origin, entries: new Map(entries.map((entry) => [entry.key, entry])) };
    return { table, isCommitted: head["committed"] === 1, isComplete: head["complete"] === 1 };
  }

  write({ ref, origin, since, entries }: RecordsDelta): boolean {
    return this.#transact("FULL", (database) => {
      if (since === null) database.exec("DELETE FROM entry");
      const put = database.prepare("INSERT OR REPLACE INTO entry (key, body) VALUES (?, ?)");
      for (const entry of entries) put.run(entry.key, JSON.stringify(entry));
      database
        .prepare(
          "INSERT INTO head VALUES (1, ?, 0, 0) ON CONFLICT DO UPDATE SET body = excluded.body, committed = 0",
        )
        .run(JSON.stringify({ ref, origin }));
    });
  }

  note({ isCommitted, isComplete }: Omit<RecordsStatus, "ref">): void {
    this.#transact("NORMAL", (database) => {
      database
        .prepare("UPDATE head SET committed = ?, complete = ?")
        .run(Number(isCommitted), Number(isComplete));
    });
  }

  /**
   * Returns false if the texts were not stored. They become durable with the next `write`, which syncs the same log.
   */
  addTexts(texts: readonly string[]): boolean {
    if (texts.length === 0) return true;
    return this.#transact("NORMAL", (database) => {
      const put = database.prepare("INSERT OR REPLACE INTO document (digest, text) VALUES (?, ?)");
      for (const text of texts) {
        const digest = digestOf(text);
        put.run(digest, text);
        this.#recent.add(digest);
      }
    });
  }

  /** Returns the text with this digest, or null if it is missing or damaged. */
  readText(digest: string): string | null {
    let text: unknown;
    try {
      text = this.#database?.prepare("SELECT text FROM document WHERE digest = ?").get(digest)?.["text"];
    } catch (error) {
      this.#logger.error({ error: String(error), digest }, "a stored VM definition cannot be read");
    }
    return typeof text === "string" && digestOf(text) === digest ? text : null;
  }

  /** Deletes the texts that are not in `named`, except those added since the last sweep. */
  sweep(named: ReadonlySet<string>): void {
    if (this.#database === null) return;
    this.#transact("NORMAL", (database) => {
      const drop = database.prepare("DELETE FROM document WHERE digest = ?");
      for (const row of database.prepare("SELECT digest FROM document").all()) {
        const digest = String(row["digest"]);
        if (!named.has(digest) && !this.#recent.has(digest)) drop.run(digest);
      }
    });
    this.#recent = new Set();
  }

  close(): void {
    this.#database?.close();
    this.#database = null;
  }

  #transact(synchronous: "FULL" | "NORMAL", act: (database: DatabaseSync) => void): boolean {
    try {
      const database = this.#open();
      database.exec(`PRAGMA synchronous = ${synchronous}; BEGIN IMMEDIATE`);
      act(database);
      database.exec("COMMIT");
      return true;
    } catch (error) {
      if (this.#database?.isTransaction === true) this.#database.exec("ROLLBACK");
      this.#logger.error({ error: String(error) }, "the VM records could not be written");
      return false;
    }
  }

  #open(): DatabaseSync {
    if (this.#database !== null) return this.#database;
    mkdirSync(dirname(this.#path), { recursive: true, mode: 0o700 });
    const database = new DatabaseSync(this.#path, { timeout: 1000 });
    try {
      chmodSync(this.#path, 0o600);
      // With an exclusive lock the log needs no shared-memory file, so the records can be read on a full disk.
      database.exec("PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA cache_size = -256;");
      database.exec(TABLES);
    } catch (error) {
      database.close();
      throw error;
    }
    this.#database = database;
    return database;
  }
}
