import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import type { Mutation } from "./mutation.ts";
import type { Row } from "./run-table.ts";

type StoredResults = Record<string, { key: string; row: Omit<Row, "mutation"> }>;

/**
 * Stores the results of earlier runs by guard, so that the table can be built in parts. A result is ignored once the
 * mutation's edits or seeds change. Changes to the product are not detected, so the user must judge whether results are
 * still current.
 */
export class Records {
  private readonly path: string;
  private rows: StoredResults;

  constructor(path: string) {
    this.path = path;
    this.rows = read(path);
  }

  of(mutation: Mutation): Row | null {
    const stored = this.rows[mutation.name];
    return stored !== undefined && stored.key === keyOf(mutation) ? { ...stored.row, mutation } : null;
  }

  store({ mutation, ...row }: Row): void {
    // Another run may have stored results in the meantime.
    this.rows = read(this.path);
    this.rows[mutation.name] = { key: keyOf(mutation), row };
    mkdirSync(dirname(this.path), { recursive: true });
    const temporary = `${this.path}.${process.pid}`;
    writeFileSync(temporary, JSON.stringify(this.rows, null, 1));
    renameSync(temporary, this.path);
  }
}

function read(path: string): StoredResults {
  try {
    return JSON.parse(readFileSync(path, "utf8")) as StoredResults;
  } catch {
    // A missing or unreadable file only means that the mutations run again.
    return {};
  }
}

function keyOf({ edits, attempts, breaks }: Mutation): string {
  return JSON.stringify({ edits, attempts, breaks });
}
