import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Decision } from "@quorate/contracts";
import { JournalStore, readJournal } from "@quorate/journal-file";
import { decisionOf } from "@quorate/journal-file/test/decision";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { Intake, MAX_BUFFERED_DECISIONS } from "../src/store/intake.ts";

const BOOT = "0123456789abcdef";
let directory: string;
let path: string;
let gaps: string[];
let disk: Array<string | null>;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "journal-intake-"));
  path = join(directory, "journal.sqlite");
  gaps = [];
  disk = [];
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

function decision(run: string, seq: number, change: Partial<Decision> = {}): Decision {
  return decisionOf({ run, seq, ...change });
}

const refuses = (): JournalStore => {
  throw new Error("unable to open database file");
};

function intakeOn(store: JournalStore | null, open: () => JournalStore = refuses): Intake {
  return new Intake(store, {
    node: 4,
    bootId: BOOT,
    open,
    onDisk: (problem) => disk.push(problem),
    onGap: (run, _service, first, last) => gaps.push(`${run} ${first}-${last}`),
  });
}

const stored = () => readJournal(path, { limit: 100_000 }).map(({ run, seq }) => `${run} ${seq}`);

describe("the journal's intake", () => {
  it("asks for missing decisions, ignores duplicates and reports gaps", async () => {
    const intake = intakeOn(JournalStore.open(path).store);
    expect(intake.handleHello("a", "membership", 1)).toBe(0);
    for (const seq of [1, 2, 2, 1]) intake.take(decision("a", seq));
    expect(intake.handleHello("a", "membership", 1)).toBe(2);
    // The sender's ring buffer lost 3 and 4 while the journal was down.
    expect(intake.handleHello("a", "membership", 5)).toBe(4);
    intake.take(decision("a", 5));
    intake.take(decision("a", 8));
    expect(gaps).toEqual(["a 3-4", "a 6-7"]);
    await intake.close();
    expect(stored()).toEqual(["a 1", "a 2", "a 5", "a 8"]);
  });

  it("resumes from the stored sequence numbers after a restart", async () => {
    const first = intakeOn(JournalStore.open(path).store);
    first.take(decision("a", 1));
    first.take(decision("b", 1));
    await first.close();
    const second = intakeOn(JournalStore.open(path).store);
    expect(second.handleHello("a", "membership", 1)).toBe(1);
    second.take(decision("a", 2));
    await second.close();
    expect(gaps).toEqual([]);
    expect(stored().toSorted((left, right) => left.localeCompare(right))).toEqual(["a 1", "a 2", "b 1"]);
  });

  it("adds the evaluator's last term to other services' decisions", async () => {
    const intake = intakeOn(JournalStore.open(path).store);
    intake.take(decision("e", 1, { service: "quorum-evaluator", term: 7, view: "7.1", config: 3 }));
    intake.take(decision("a", 2));
    await intake.close();
    expect(readJournal(path, { limit: 9 }).map(({ term }) => term)).toEqual([7, 7]);
  });

  it("buffers a bounded number of decisions while the disk refuses them, and writes them later", async () => {
    let allowed: JournalStore | null = null;
    const intake = intakeOn(null, () => allowed ?? refuses());
    for (let seq = 1; seq <= MAX_BUFFERED_DECISIONS + 3; seq++)
      intake.take(decision("a", seq, { wallMs: Date.now() }));
    intake.maintain();
    expect(intake.waiting).toHaveLength(MAX_BUFFERED_DECISIONS);
    // The service records a gap as a decision, which would overflow the buffer again.
    expect(gaps).toEqual([]);
    expect(disk).toEqual(["unable to open database file"]);
    allowed = JournalStore.open(path).store;
    intake.maintain();
    expect(intake.waiting).toHaveLength(0);
    expect(gaps).toEqual(["a 1-3"]);
    expect(intake.problem).toBeNull();
    await intake.close();
    expect(stored()).toHaveLength(MAX_BUFFERED_DECISIONS);
  });

  it("reports a failing disk once, and reports its recovery", async () => {
    const { store } = JournalStore.open(path);
    const insert = store.insert.bind(store);
    let isFull = true;
    store.insert = (decisions) => {
      if (isFull) throw Object.assign(new Error("database or disk is full"), { errcode: 13 });
      insert(decisions);
    };
    const intake = intakeOn(store);
    intake.take(decision("a", 1));
    intake.maintain();
    intake.take(decision("a", 2));
    intake.maintain();
    expect(intake.problem).toMatch(/full/);
    isFull = false;
    intake.maintain();
    expect(disk).toEqual(["database or disk is full", null]);
    await intake.close();
    expect(stored()).toEqual(["a 1", "a 2"]);
  });

  it("creates a new file if the journal was removed", async () => {
    const intake = intakeOn(JournalStore.open(path).store, () => JournalStore.open(path).store);
    intake.take(decision("a", 1));
    intake.maintain();
    for (const suffix of ["", "-wal", "-shm"]) rmSync(path + suffix, { force: true });
    intake.take(decision("a", 2));
    intake.maintain();
    await intake.close();
    expect(stored()).toEqual(["a 2"]);
  });
});
