import { mkdtempSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { AUDIT_CODES, type Decision } from "@quorate/contracts";
import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { asRows, isCorruption, JOURNAL_BOUNDS, JournalStore, readJournal } from "../src/index.ts";

let directory: string;
let path: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "journal-file-"));
  path = join(directory, "journal.sqlite");
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

function decision(seq: number, change: Partial<Decision> = {}): Decision {
  return {
    run: "0123456789abcdef/membership/7-1",
    seq,
    service: "membership",
    node: 4,
    bootId: "0123456789abcdef",
    wallMs: 1_700_000_000_000 + seq,
    monoUs: seq * 1000,
    code: "silent",
    message: `decision ${seq}`,
    facts: { peer: 2, silentMs: 1000 },
    event: "membership.peer_state_changed",
    old: "joined",
    new: "failed",
    eventId: null,
    causeId: null,
    term: 7,
    view: "7.2",
    config: 3,
    ...change,
  };
}

const all = { limit: 1_000_000 };

describe("the journal file", () => {
  it("returns each inserted decision once and in order, also after it is reopened", () => {
    const { store, setAside } = JournalStore.open(path);
    expect(setAside).toBeNull();
    store.insert([decision(2), decision(1), decision(2, { message: "again" })]);
    expect(store.newestByRun("0123456789abcdef")).toEqual(new Map([["0123456789abcdef/membership/7-1", 2]]));
    expect(store.newestByRun("fedcba9876543210").size).toBe(0);
    store.close();
    const again = JournalStore.open(path).store;
    again.insert([decision(3)]);
    const rows = readJournal(path, all);
    expect(rows.map(({ seq }) => seq)).toEqual([1, 2, 3]);
    expect(rows[1]).toMatchObject({ ...decision(2), weight: "notable" });
    again.close();
  });

  it("orders by boot, then by the monotonic clock", () => {
    const { store } = JournalStore.open(path);
    const late = { bootId: "1111111111111111", run: "b", wallMs: 5 };
    store.insert([
      decision(1, { monoUs: 900 }),
      decision(2, { monoUs: 100 }),
      decision(1, { ...late, monoUs: 7 }),
    ]);
    expect(readJournal(path, all).map(({ monoUs }) => monoUs)).toEqual([100, 900, 7]);
    store.close();
  });

  it("prunes by age and by separate row limits for details and important rows", () => {
    const { store } = JournalStore.open(path, {
      ...JOURNAL_BOUNDS,
      detailRows: 20,
      importantRows: 10,
      ageMs: 1_000_000,
    });
    const nowMs = 1_700_000_000_000;
    for (let seq = 1; seq <= 100; seq++) {
      const important = seq % 10 === 0;
      store.insert([
        decision(seq, {
          wallMs: nowMs,
          event: null,
          code: important ? "duplicate-node-id" : "link-silent",
        }),
      ]);
    }
    store.prune(nowMs);
    const rows = readJournal(path, all);
    expect(rows.filter(({ weight }) => weight === "detail")).toHaveLength(20);
    expect(rows.filter(({ weight }) => weight === "important")).toHaveLength(10);
    expect(store.prune(nowMs)).toBe(0);
    expect(store.prune(nowMs + 1_000_001)).toBe(30);
    expect(store.count()).toBe(0);
    store.close();
  });

  it("keeps a user's audit rows, whatever other decisions, users and strangers add", () => {
    const bounds = { ...JOURNAL_BOUNDS, detailRows: 5, importantRows: 5, commandRows: 4, accessRows: 3 };
    const { store } = JournalStore.open(path, bounds);
    let seq = 0;
    const add = (count: number, code: string, by: string | null, service = "journal") =>
      store.insert(
        Array.from({ length: count }, () =>
          decision((seq += 1), { service, code, event: null, facts: { by } }),
        ),
      );
    for (const code of AUDIT_CODES) add(1, code, "anna");
    add(1, "duplicate-node-id", null, "membership");
    add(20, "CONSOLE_LOGIN", "viewer");
    add(20, "LOGIN_FAILED", null);
    add(20, "CONSOLE_ORDER", "berta");
    store.prune(1_700_000_000_000);
    expect(readJournal(path, { ...all, services: ["membership"] })).toHaveLength(1);
    expect(readJournal(path, all).map(({ code }) => code)).not.toContain("LOGIN_FAILED");
    add(20, "duplicate-node-id", null, "membership");
    add(20, "link-silent", null, "membership");
    store.prune(1_700_000_000_000);
    const trail = readJournal(path, { ...all, codes: AUDIT_CODES });
    const ofUser = (by: string | null) => trail.filter(({ facts }) => facts["by"] === by).length;
    expect(["anna", "viewer", null, "berta"].map(ofUser)).toEqual([AUDIT_CODES.length, 3, 3, 4]);
    store.close();
  });

  it("sets aside a file that is not a database, is truncated or has another format, and creates a new one", () => {
    writeFileSync(path, "this is no database, and long enough to be taken for one ".repeat(40));
    const first = JournalStore.open(path);
    expect(first.setAside).toMatch(/not a database/);
    expect(readFileSync(`${path}.corrupt`, "utf8")).toContain("this is no database");
    first.store.insert(Array.from({ length: 500 }, (_, index) => decision(index + 1)));
    first.store.close();
    truncateSync(path, statSync(path).size - 5000);
    const second = JournalStore.open(path);
    expect(second.setAside).toMatch(/malformed|page|corrupt|Tree/i);
    expect(second.store.count()).toBe(0);
    second.store.close();
    const other = new DatabaseSync(path);
    other.exec("PRAGMA user_version = 99");
    other.close();
    const third = JournalStore.open(path);
    expect(third.setAside).toMatch(/format 99/);
    third.store.close();
  });

  it("opens or sets aside a file with random damage, and never returns a malformed row", async () => {
    const { store } = JournalStore.open(path);
    store.insert(Array.from({ length: 60 }, (_, index) => decision(index + 1)));
    store.close();
    const intact = readFileSync(path);
    await fc.assert(
      fc.property(
        fc.array(fc.tuple(fc.nat(intact.length - 1), fc.nat(255)), { minLength: 1, maxLength: 12 }),
        (edits) => {
          const bytes = Buffer.from(intact);
          for (const [at, value] of edits) bytes[at] = value;
          for (const suffix of ["", "-wal", "-shm", ".corrupt"]) rmSync(path + suffix, { force: true });
          writeFileSync(path, bytes);
          let { store: opened } = JournalStore.open(path);
          try {
            opened.insert([decision(1000)]);
          } catch (error) {
            // Damage that the integrity check misses shows up when the file is used.
            expect(isCorruption(error)).toBe(true);
            opened.close();
            opened = JournalStore.open(path, JOURNAL_BOUNDS, "it broke").store;
            opened.insert([decision(1000)]);
          }
          for (const row of readJournal(path, all)) expect(row.facts).toBeTypeOf("object");
          opened.close();
        },
      ),
      { numRuns: 60 },
    );
  });

  it("can be read while it is open for writing, and notices when the file is removed", () => {
    const { store } = JournalStore.open(path);
    store.insert([decision(1)]);
    expect(readJournal(path, all)).toHaveLength(1);
    expect(store.isInPlace()).toBe(true);
    rmSync(path);
    expect(store.isInPlace()).toBe(false);
    expect(() => readJournal(path, all)).toThrow(/does not exist/);
    store.close();
  });

  it("filters by time, service, weight and row id", () => {
    const { store } = JournalStore.open(path);
    store.insert([
      decision(1, { wallMs: 100 }),
      decision(2, { wallMs: 200, service: "journal", run: "j" }),
      decision(3, { wallMs: 300, event: null, code: "link-silent" }),
    ]);
    const seqs = (query: Parameters<typeof readJournal>[1]) => readJournal(path, query).map(({ seq }) => seq);
    expect(seqs({ limit: 9, fromMs: 150 })).toEqual([2, 3]);
    expect(seqs({ limit: 9, untilMs: 150 })).toEqual([1]);
    expect(seqs({ limit: 9, services: ["journal"] })).toEqual([2]);
    expect(seqs({ limit: 9, notableOnly: true })).toEqual([1, 2]);
    expect(seqs({ limit: 1 })).toEqual([3]);
    expect(seqs({ limit: 9, afterId: 2 })).toEqual([3]);
    store.close();
  });

  it("converts unwritten decisions to rows without duplicating stored ones", () => {
    const { store } = JournalStore.open(path);
    store.insert([decision(1)]);
    const rows = readJournal(path, all);
    expect(asRows([decision(1), decision(2)], rows).map(({ seq, id }) => [seq, id])).toEqual([[2, 2]]);
    store.close();
  });
});
