import { createHash } from "node:crypto";
import { chmodSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { DatabaseSync, type StatementSync } from "node:sqlite";
import { type NodeId, type VmRecord, VmRecordSchema, type VmReport } from "@quorate/contracts";
import { isCorruption } from "@quorate/journal-file";

const TABLES = `
  CREATE TABLE IF NOT EXISTS record (node INTEGER NOT NULL, vm TEXT NOT NULL, body TEXT NOT NULL,
    PRIMARY KEY (node, vm)) STRICT;
  CREATE TABLE IF NOT EXISTS definition (digest TEXT PRIMARY KEY, xml TEXT NOT NULL) STRICT;`;

class FailedCheck extends Error {}

interface Seen {
  readonly incarnation: number;
  readonly sequence: number;
  /** The rows of the node, by VM. */
  readonly bodies: ReadonlyMap<string, string>;
}

/**
 * This node's replica of every node's VM records, from which a new master learns what failed hosts were running. Each
 * node is the only writer of its own records; this store only copies them. A change is lost if its writer dies before
 * it is replicated, and the VM then starts with its previous definition.
 */
export class InventoryStore {
  readonly #database: DatabaseSync;
  /** Prepared once, because it runs for every record of every changed report. */
  readonly #findDefinition: StatementSync;
  readonly #seen = new Map<NodeId, Seen>();

  private constructor(database: DatabaseSync) {
    this.#database = database;
    this.#findDefinition = database.prepare("SELECT 1 FROM definition WHERE digest = ?");
  }

  /**
   * Opens or creates the replica. A damaged file is renamed to `<path>.corrupt`, and `setAside` gives the reason. The
   * next report of each live node restores that node's records. Throws if the disk is full or the file is locked.
   */
  static open(path: string): { store: InventoryStore; setAside: string | null } {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    try {
      return { store: InventoryStore.#try(path), setAside: null };
    } catch (error) {
      if (!(error instanceof FailedCheck) && !isCorruption(error)) throw error;
      for (const end of ["-wal", "-shm"]) rmSync(path + end, { force: true });
      renameSync(path, `${path}.corrupt`);
      return { store: InventoryStore.#try(path), setAside: (error as Error).message };
    }
  }

  static #try(path: string): InventoryStore {
    const database = new DatabaseSync(path, { timeout: 1000 });
    try {
      chmodSync(path, 0o600);
      database.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA cache_size = -512;");
      database.exec(TABLES);
      const [{ quick_check: verdict } = { quick_check: "nothing" }] = database
        .prepare("PRAGMA quick_check(1)")
        .all() as { quick_check: string }[];
      if (verdict !== "ok") throw new FailedCheck(verdict);
    } catch (error) {
      database.close();
      throw error;
    }
    return new InventoryStore(database);
  }

  /**
   * Stores the records of a node's report, and returns whether they changed. Reports that arrive out of order are
   * ignored.
   */
  applyReport(report: VmReport): boolean {
    const { node, incarnation, sequence } = report;
    const known = this.#seen.get(node);
    if (known !== undefined) {
      const older =
        incarnation < known.incarnation || (incarnation === known.incarnation && sequence <= known.sequence);
      if (older) return false;
    }
    // When a host has lost its records, the replicas are the only remaining source, so earlier records are retained.
    const records = report.recordsLost === true ? this.#withEarlierRecords(report) : report.records;
    const bodies = new Map(records.map((record) => [record.vm, JSON.stringify(record)]));
    const changed = this.#replace(node, known?.bodies, bodies);
    this.#seen.set(node, { incarnation, sequence, bodies });
    return changed;
  }

  #withEarlierRecords({ node, records }: VmReport): VmRecord[] {
    const named = new Set(records.map(({ vm }) => vm));
    const earlier = this.records().filter((each) => each.node === node && !named.has(each.record.vm));
    return [...records, ...earlier.map(({ record }) => record)];
  }

  /** Writes only the rows that differ from `before`, or all if that is unknown. Returns whether it wrote any. */
  #replace(node: NodeId, before: Seen["bodies"] | undefined, bodies: Seen["bodies"]): boolean {
    const changed = [...bodies].filter(([vm, body]) => before?.get(vm) !== body);
    const removed = [...(before?.keys() ?? [])].filter((vm) => !bodies.has(vm));
    if (before !== undefined && changed.length + removed.length === 0) return false;
    const insert = this.#database.prepare("INSERT OR REPLACE INTO record (node, vm, body) VALUES (?, ?, ?)");
    const remove = this.#database.prepare("DELETE FROM record WHERE node = ? AND vm = ?");
    this.#database.exec("BEGIN IMMEDIATE");
    try {
      if (before === undefined) this.#database.prepare("DELETE FROM record WHERE node = ?").run(node);
      for (const vm of removed) remove.run(node, vm);
      for (const [vm, body] of changed) insert.run(node, vm, body);
      this.#database.exec("COMMIT");
      return true;
    } catch (error) {
      this.#database.exec("ROLLBACK");
      throw error;
    }
  }

  /**
   * Returns every node's records, sorted. A record in an earlier version's format is skipped until its node reports it
   * again.
   */
  records(): { node: NodeId; record: VmRecord }[] {
    const rows = this.#database.prepare("SELECT node, body FROM record ORDER BY node, vm").all() as {
      node: NodeId;
      body: string;
    }[];
    return rows.flatMap(({ node, body }) => {
      const record = VmRecordSchema.safeParse(JSON.parse(body));
      return record.success ? [{ node, record: record.data }] : [];
    });
  }

  hasDefinition(digest: string): boolean {
    return this.#findDefinition.get(digest) !== undefined;
  }

  definition(digest: string): string | null {
    const row = this.#database.prepare("SELECT xml FROM definition WHERE digest = ?").get(digest) as
      | { xml: string }
      | undefined;
    return row?.xml ?? null;
  }

  /** Stores a definition. Returns false if the text does not match the digest. */
  addDefinition(digest: string, xml: string): boolean {
    if (createHash("sha256").update(xml).digest("hex") !== digest) return false;
    this.#database.prepare("INSERT OR IGNORE INTO definition (digest, xml) VALUES (?, ?)").run(digest, xml);
    return true;
  }

  /** Deletes the definitions that no record refers to. */
  sweep(): void {
    const named = new Set(
      this.records().flatMap(({ record }) => [record.definition, record.started?.definition ?? []].flat()),
    );
    const all = this.#database.prepare("SELECT digest FROM definition").all() as { digest: string }[];
    const drop = this.#database.prepare("DELETE FROM definition WHERE digest = ?");
    for (const { digest } of all) if (!named.has(digest)) drop.run(digest);
  }

  close(): void {
    this.#database.close();
  }
}
