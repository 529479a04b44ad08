import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EXIT_CODES } from "@quorate/contracts";
import { type RunOptions, runSeed } from "@quorate/sim";
import { temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { readSavedRun, SearchDirectory } from "../src/commands/sim/search-directory.ts";
import { runProgram } from "./run-program.ts";

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});
afterEach(() => {
  rmSync(directory, { recursive: true });
});

const sim = (...args: string[]) => runProgram("sim", ...args);

/** Saves a failed run. The master's kernel is suspended, which is outside the safety assumptions and violates INV-1. */
async function saveFailedRun(): Promise<string> {
  const run: RunOptions = {
    seed: 4,
    nodes: 3,
    tokenMs: 1000,
    faultUs: 10_000_000,
    healUs: 10_000_000,
    schedule: {
      noise: { loss: 0, duplicate: 0, late: 0, replay: 0, busLate: 0 },
      actions: [{ atUs: 5_000_000, kind: "suspend-host", node: "master:a", forUs: 3_000_000 }],
    },
  };
  const result = await runSeed(run);
  expect(result.violations.map(({ invariant }) => invariant)).toEqual(["INV-1"]);
  return new SearchDirectory(directory).saveRun(run, result, false);
}

describe("a search for faults", () => {
  const brief = ["--minutes", "0.01", "--seconds", "20", "--generator", "clean-cut", "--workers", "1"];

  it("resumes where it stopped", async () => {
    expect((await sim(...brief, "--keep", directory)).code).toBe(EXIT_CODES.ok);
    const first = new SearchDirectory(directory).progress();
    expect(first?.seeds).toBeGreaterThan(0);
    await sim(...brief, "--keep", directory, "--resume");
    const second = new SearchDirectory(directory).progress();
    expect((second?.next ?? 0) - (first?.next ?? 0)).toBe((second?.seeds ?? 0) - (first?.seeds ?? 0));
    expect(second?.seeds).toBeGreaterThan(first?.seeds ?? 0);
  });

  it("saves a failed run as a file that reproduces the failure, and shrinks it", async () => {
    const file = await saveFailedRun();
    expect((await sim("--replay", file)).code).toBe(EXIT_CODES.error);
    const { out } = await sim(...brief, "--keep", directory);
    expect(out).toContain(`again: quorate sim --replay ${file}`);
    expect(readSavedRun(file)).toMatchObject({ isShrunk: true, violations: ["INV-1"] });
    expect((await sim("--replay", file)).out).toContain("VIOLATED");
  });

  it("reports when a saved run no longer fails", async () => {
    const file = await saveFailedRun();
    const saved = JSON.parse(readFileSync(file, "utf8")) as { run: { schedule: { actions: unknown[] } } };
    saved.run.schedule.actions = [];
    writeFileSync(file, JSON.stringify(saved));
    expect(await sim("--replay", file)).toMatchObject({ code: EXIT_CODES.ok });
  });

  it.each([
    ["a file that is none of its own", "{}", "run: "],
    ["a file that was cut off", '{"run": {', "cannot be read"],
  ])("refuses %s", async (_what, text, why) => {
    const file = join(directory, "seed-1.json");
    writeFileSync(file, text);
    const { code, errors } = await sim("--replay", file);
    expect(code).toBe(EXIT_CODES.usage);
    expect(errors).toContain(why);
    expect(readdirSync(directory)).toEqual(["seed-1.json"]);
  });

  it("refuses to resume in an empty directory", async () => {
    expect(await sim(...brief, "--keep", directory, "--resume")).toMatchObject({ code: EXIT_CODES.usage });
  });
});
