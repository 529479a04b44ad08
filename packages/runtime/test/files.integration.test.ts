import {
  closeSync,
  openSync,
  truncateSync,
  writeSync,
  chmodSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { z } from "zod";
import {
  identifyProcess,
  isAlive,
  pidFilePath,
  readPidFile,
  readStateFile,
  refusedStateFiles,
  TwoSlotStateFile,
  loadStateFile,
  writeFileDurably,
  writeFileDurablySync,
  writeStateFile,
  writeStateFileSync,
} from "../src/index.ts";
import { processStartTime } from "../src/process/pid-file.ts";
import { temporaryDirectory } from "./nats-fixture.ts";

const StateSchema = z.object({ term: z.int(), note: z.string() });
let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

describe("durable files", () => {
  it("replace the whole content and mode, and leave nothing else behind", async () => {
    const path = join(directory, "file");
    await writeFileDurably(path, "one", { mode: 0o644 });
    writeFileDurablySync(path, "two", { mode: 0o400 });
    expect(readFileSync(path, "utf8")).toBe("two");
    expect(statSync(path).mode & 0o777).toBe(0o400);
    expect(readdirSync(directory)).toEqual(["file"]);
  });

  it("keep the old content when the new one cannot be written", async () => {
    const path = join(directory, "gone", "file");
    await expect(writeFileDurably(path, "x")).rejects.toMatchObject({ code: "DISK_FULL" });
    expect(() => writeFileDurablySync(path, "x")).toThrow(/Cannot write/);
    mkdirSync(join(directory, "target"));
    writeFileSync(join(directory, "target", "inside"), "");
    expect(() => writeFileDurablySync(join(directory, "target"), "x")).toThrow(/Cannot write/);
    expect(readdirSync(directory)).toEqual(["target"]);
  });
});

describe("state files", () => {
  it("return what was written, or null if the file is missing", async () => {
    const path = join(directory, "state.json");
    expect(readStateFile(path, StateSchema)).toBeNull();
    await writeStateFile(path, { term: 1, note: "äöü\n" });
    expect(readStateFile(path, StateSchema)).toEqual({ term: 1, note: "äöü\n" });
    writeStateFileSync(path, { term: 2, note: "" });
    expect(readStateFile(path, StateSchema)).toEqual({ term: 2, note: "" });
    chmodSync(path, 0o600);
  });

  it("are rejected after truncation to any length or a flip of any bit", () => {
    const path = join(directory, "state.json");
    writeStateFileSync(path, { term: 7, note: "a note of some length, with \ufffd and ä" });
    const good = readFileSync(path);
    for (let length = 0; length < good.length; length++) {
      writeFileSync(path, good.subarray(0, length));
      expect(() => readStateFile(path, StateSchema)).toThrow(expect.objectContaining({ code: "STATE_TORN" }));
    }
    for (let bit = 0; bit < good.length * 8; bit++) {
      const bad = Buffer.from(good);
      bad[bit >> 3] = (bad[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      writeFileSync(path, bad);
      expect(() => readStateFile(path, StateSchema)).toThrow(
        expect.objectContaining({ code: expect.stringMatching(/^STATE_(CORRUPT|TORN|FOREIGN)$/) }),
      );
    }
    writeFileSync(path, Buffer.concat([good, Buffer.from("x\n")]));
    expect(() => readStateFile(path, StateSchema)).toThrow(
      expect.objectContaining({ code: "STATE_CORRUPT" }),
    );
    writeFileSync(path, "quorate-state 3 anything\n{}\n");
    expect(() => readStateFile(path, StateSchema)).toThrow(
      expect.objectContaining({ code: "STATE_FOREIGN" }),
    );
  });

  it("are moved aside and reported once they are rejected, and do not affect the next start", () => {
    const path = join(directory, "state.json");
    writeFileSync(path, "quorate-state 1 sha");
    writeFileSync(join(directory, `.state.json.${2 ** 22 + 1}.1.tmp`), "left by a writer that was killed");
    writeFileSync(join(directory, `.state.json.${process.pid}.1.tmp`), "of a writer that lives");
    expect(loadStateFile(path, StateSchema)).toMatchObject({
      state: null,
      refused: { code: "STATE_TORN", message: expect.stringContaining(`${path}.refused`) },
    });
    expect(loadStateFile(path, StateSchema)).toEqual({ state: null, refused: null });
    expect(readdirSync(directory).sort()).toEqual([`.state.json.${process.pid}.1.tmp`, "state.json.refused"]);
    expect(refusedStateFiles(directory)).toMatchObject([{ path: `${path}.refused`, code: "STATE_TORN" }]);
    writeStateFileSync(path, { term: 1, note: "" });
    expect(loadStateFile(path, StateSchema).state).toEqual({ term: 1, note: "" });
    expect(refusedStateFiles(join(directory, "none"))).toEqual([]);
  });

  it("are rejected if they are intact but do not match the schema", () => {
    const path = join(directory, "state.json");
    writeStateFileSync(path, { term: "seven", note: "" });
    expect(() => readStateFile(path, StateSchema)).toThrow(
      expect.objectContaining({ code: "STATE_FOREIGN", message: expect.stringContaining("agreed form") }),
    );
  });
});

describe("pid files", () => {
  it("distinguish a process from a later one with the same pid", () => {
    const self = identifyProcess(process.pid);
    expect(self).not.toBeNull();
    if (self === null) return;
    expect(isAlive(self)).toBe(true);
    expect(isAlive({ ...self, startTime: "1" })).toBe(false);
    expect(processStartTime(2 ** 22 + 1)).toBeNull();
    mkdirSync(join(directory, "pids"));
    const path = pidFilePath(directory, "x");
    writeFileSync(path, `${self.pid} ${self.startTime}\n`);
    expect(readPidFile(path)).toEqual(self);
    for (const text of ["", "abc", `${self.pid}`, `${self.pid} 1\n`, `${self.pid} ${self.startTime} more`]) {
      writeFileSync(path, text);
      expect(readPidFile(path)).toBeNull();
    }
  });
});

describe("a state file with two slots", () => {
  const long = { term: 3, note: "x".repeat(9_000) };

  it("returns the last write: the first, later and larger ones, after the other format, and after the file was removed", () => {
    const path = join(directory, "state.json");
    writeStateFileSync(path, { term: 1, note: "" });
    const file = new TwoSlotStateFile(path);
    for (const state of [
      { term: 2, note: "äöü\n\u2028 " },
      { term: 3, note: "" },
      { term: 4, note: " " },
      long,
    ]) {
      file.write(state);
      expect(readStateFile(path, StateSchema)).toEqual(state);
    }
    expect(statSync(path)).toMatchObject({ size: 6 * 4096, mode: 0o100600 });
    rmSync(path);
    file.write(long);
    expect(loadStateFile(path, StateSchema)).toEqual({ state: long, refused: null });
    new TwoSlotStateFile(path).write({ term: 5, note: "of the next process" });
    expect(readStateFile(path, StateSchema)?.term).toBe(5);
    expect(readdirSync(directory)).toEqual(["state.json"]);
  });

  it("is overwritten in place", () => {
    const path = join(directory, "state.json");
    const file = new TwoSlotStateFile(path);
    file.write({ term: 1, note: "" });
    const { ino } = statSync(path);
    file.write({ term: 2, note: "" });
    expect(statSync(path).ino).toBe(ino);
    mkdirSync(join(directory, "target"));
    expect(() => new TwoSlotStateFile(join(directory, "target")).write({})).toThrow(/Cannot write/);
  });

  it("returns the old state after an interrupted write, whichever sectors reached the disk", () => {
    const path = join(directory, "state.json");
    const file = new TwoSlotStateFile(path);
    const old = { term: 1, note: "the old one".padEnd(2_000, ".") };
    const next = { term: 2, note: "the new one".padEnd(3_000, ".") };
    file.write({ term: 0, note: "" });
    file.write(old);
    const before = readFileSync(path);
    file.write(next);
    const after = readFileSync(path);
    const changed = Array.from({ length: before.length / 512 }, (_, sector) => sector * 512).filter(
      (at) => !before.subarray(at, at + 512).equals(after.subarray(at, at + 512)),
    );
    expect(changed).toHaveLength(8);
    for (let reached = 0; reached < 256; reached++) {
      const torn = Buffer.from(before);
      for (const [index, at] of changed.entries())
        if ((reached >> index) & 1) after.copy(torn, at, at, at + 512);
      writeFileSync(path, torn);
      expect(readStateFile(path, StateSchema)).toEqual(reached === 255 ? next : old);
    }
  });

  it("is rejected after any truncation or any wrong byte", { timeout: 240_000 }, () => {
    const path = join(directory, "state.json");
    new TwoSlotStateFile(path).write(long);
    const good = readFileSync(path);
    const lengths: number[] = [];
    for (let length = 0; length < good.length; length += length % 512 === 511 ? 1 : 73) lengths.push(length);
    // The file is truncated in place, because ext4 waits for the disk when a file is emptied and rewritten.
    for (const length of lengths.toReversed()) {
      truncateSync(path, length);
      expect(() => readStateFile(path, StateSchema)).toThrow(expect.objectContaining({ code: "STATE_TORN" }));
    }
    writeFileSync(path, good);
    const file = openSync(path, "r+");
    for (let at = 0; at < good.length; at++) {
      writeSync(file, Buffer.of((good[at] ?? 0) ^ (1 << (at & 7))), 0, 1, at);
      expect(() => readStateFile(path, StateSchema)).toThrow(
        expect.objectContaining({ code: "STATE_CORRUPT" }),
      );
      writeSync(file, good, at, 1, at);
    }
    closeSync(file);
    expect(readStateFile(path, StateSchema)).toEqual(long);
  });

  it("is recreated after a failed write, which leaves its slot in an unknown state", () => {
    const path = join(directory, "state.json");
    const file = new TwoSlotStateFile(path);
    file.write({ term: 1, note: "" });
    const elsewhere = join(directory, "elsewhere");
    renameSync(path, elsewhere);
    symlinkSync(elsewhere, path);
    expect(() => file.write({ term: 2, note: "" })).toThrow(/Cannot write/);
    file.write({ term: 3, note: "" });
    expect(lstatSync(path).isFile()).toBe(true);
    expect(readStateFile(path, StateSchema)?.term).toBe(3);
    expect(readStateFile(elsewhere, StateSchema)?.term).toBe(1);
  });
});
