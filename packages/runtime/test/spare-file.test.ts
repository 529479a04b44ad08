import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import promises, { type FileHandle } from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { z } from "zod";
import {
  readStateFile,
  removeReservedStateFile,
  reserveStateFile,
  writeReservedStateFile,
  writeStateFile,
} from "../src/index.ts";

/** A disk that can be full, and can end the writer at any call. It notes which content a power cut could expose. */
const disk = {
  isFull: false,
  callsLeft: Number.POSITIVE_INFINITY,
  isRenamePending: false,
  unflushed: new Set<string>(),
  hazards: [] as string[],
};

const fs = { ...promises };

function simulatedCalls() {
  const noSpace = () => Object.assign(new Error("no space"), { code: "ENOSPC" });
  const call = () => {
    if (disk.callsLeft-- <= 0) throw new Error("killed");
  };
  const simulate = (file: FileHandle, path: string, flags: string): FileHandle => {
    const sync = async () => {
      call();
      if (flags === "r") disk.isRenamePending = false;
      disk.unflushed.delete(path);
    };
    const writeFile = async (content: string) => {
      const bytes = Buffer.from(content);
      if (flags === "r+" && disk.isRenamePending) disk.hazards.push("the old file is overwritten");
      disk.unflushed.add(path);
      const { size } = await file.stat();
      await file.write(bytes, 0, Math.min(size, 80), 0);
      call();
      if (disk.isFull && bytes.length > size) throw noSpace();
      await file.write(bytes, 0, bytes.length, 0);
    };
    return Object.assign(file, { sync, writeFile });
  };
  return {
    open: async (path: string, flags: string) => simulate(await fs.open(path, flags), path, flags),
    link: async (from: string, to: string) => {
      call();
      await fs.link(from, to);
    },
    rename: async (from: string, to: string) => {
      call();
      if (disk.unflushed.has(from)) disk.hazards.push("the new file is not flushed");
      await fs.rename(from, to);
      disk.isRenamePending = true;
    },
  };
}

describe("a state file with a reserve", () => {
  let [directory, path] = ["", ""];
  const read = () => readStateFile(path, z.string());

  function reset(): void {
    Object.assign(disk, { isFull: false, callsLeft: Number.POSITIVE_INFINITY, hazards: [] });
    path = join(mkdtempSync(join(directory, "case-")), "a.state");
  }

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "quorate-spare-"));
    reset();
    Object.assign(promises, simulatedCalls());
    syncBuiltinESMExports();
  });
  afterEach(() => {
    Object.assign(promises, { open: fs.open, link: fs.link, rename: fs.rename });
    syncBuiltinESMExports();
    rmSync(directory, { recursive: true });
  });

  it("is rewritten on a full disk again and again, also if 1.1.0 wrote it, until it outgrows the reserve", async () => {
    await writeStateFile(path, "a".repeat(10_000));
    await reserveStateFile(path);
    disk.isFull = true;
    for (const state of ["b".repeat(15_000), "ü".repeat(7500), "d", "e".repeat(15_000)]) {
      await writeReservedStateFile(path, state);
      expect(read()).toBe(state);
    }
    await expect(writeReservedStateFile(path, "f".repeat(30_000))).rejects.toMatchObject({
      code: "DISK_FULL",
    });
    expect(read()).toBe("e".repeat(15_000));
  });

  it("leaves nothing behind when it is removed", async () => {
    await writeReservedStateFile(path, "a");
    await removeReservedStateFile(path);
    expect(readdirSync(join(path, ".."))).toEqual([]);
  });

  it("has the old or the new state wherever its writer ends, and keeps its reserve", async () => {
    const write = fc.record({ isFull: fc.nat(4).map(Boolean), calls: fc.nat(9) });
    await fc.assert(
      fc.property(fc.array(write, { minLength: 8, maxLength: 8 }), async (writes) => {
        reset();
        await writeReservedStateFile(path, "first");
        for (const [index, { isFull, calls }] of writes.entries()) {
          const [before, state] = [read(), `state ${index}`];
          Object.assign(disk, { isFull, callsLeft: calls });
          const isDone = await writeReservedStateFile(path, state).then(
            () => true,
            () => false,
          );
          expect(isDone ? [state] : [before, state]).toContain(read());
          if (isDone && isFull) expect(disk.isRenamePending).toBe(false);
        }
        Object.assign(disk, { isFull: true, callsLeft: Number.POSITIVE_INFINITY });
        await writeReservedStateFile(path, "last");
        expect([read(), statSync(path).nlink, disk.hazards]).toEqual(["last", 1, []]);
      }),
    );
  });
});
