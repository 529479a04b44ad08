import { spawnSync } from "node:child_process";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterEach, beforeEach, expect, it } from "vitest";
import { z } from "zod";
import { readStateFile, loadStateFile, writeStateFileSync } from "../src/index.ts";
import { temporaryDirectory } from "./nats-fixture.ts";

const StateSchema = z.object({ term: z.int(), note: z.string() });
const WRITER = fileURLToPath(new URL("./killed-writer.ts", import.meta.url));
const OLD = { term: 1, note: "the old one" };
const NEW = { term: 2, note: "the new one" };
let directory: string;
let path: string;

beforeEach(() => {
  directory = temporaryDirectory();
  path = join(directory, "state.json");
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

function write(kind: string, step: number | string): { signal: string | null; calls: number } {
  const { signal, stdout, stderr } = spawnSync(process.execPath, [
    WRITER,
    path,
    NEW.note,
    kind,
    String(step),
  ]);
  if (signal === null && stdout.length === 0) throw new Error(stderr.toString());
  return { signal, calls: Number(stdout.toString()) };
}

it.each([
  ["sync", 8],
  ["async", 8],
  ["slots", 5],
])(
  "a writer killed at any step leaves the old or the new state, %s",
  { timeout: 120_000 },
  (kind, leastCalls) => {
    const { calls } = write(kind, -1);
    expect(readStateFile(path, StateSchema)).toEqual(NEW);
    expect(calls).toBeGreaterThanOrEqual(leastCalls);
    const left: number[] = [];
    const steps = Array.from({ length: calls }, (_, call) => call);
    for (const step of kind === "slots" ? steps : ["half", ...steps]) {
      writeStateFileSync(path, OLD);
      expect(write(kind, step).signal).toBe("SIGKILL");
      const { state, refused } = loadStateFile(path, StateSchema);
      expect(refused).toBeNull();
      expect([OLD, NEW]).toContainEqual(state);
      left.push(state?.term ?? 0);
      // The killed writer's temporary file has been removed.
      expect(readdirSync(directory)).toEqual(["state.json"]);
    }
    // The state is the old one up to some step, and the new one from then on.
    expect(left).toEqual(left.toSorted((one, other) => one - other));
    expect(left).toContain(1);
    expect(left).toContain(2);
  },
);
