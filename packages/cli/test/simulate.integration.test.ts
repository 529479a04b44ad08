import { EXIT_CODES } from "@quorate/contracts";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { runProgram } from "./run-program.ts";

const run = (...args: string[]) => runProgram("sim", ...args);

describe("quorate sim", () => {
  test("runs seeds on threads and ends with one line of JSON", async () => {
    const { code, out } = await run(
      "--seconds",
      "20",
      "--seeds",
      "2",
      "--from",
      "5",
      "--generator",
      "clean-cut",
      "--json",
    );
    expect(code).toBe(EXIT_CODES.ok);
    const last = JSON.parse(out.trimEnd().split("\n").at(-1) ?? "") as Record<string, unknown>;
    expect(last).toMatchObject({ seeds: 2, from: 5, violations: 0, generators: { "clean-cut": 2 } });
    expect(out).toContain("seeds per second");
    expect(out).toContain("violations: none");
  });

  test("replays a seed deterministically, with its full trace", async () => {
    const replay = () => run("--seed", "9", "--trace", "--seconds", "20", "--generator", "freeze-near-cut");
    const [first, second] = [await replay(), await replay()];
    expect(first.code).toBe(EXIT_CODES.ok);
    expect(second.out).toBe(first.out);
    expect(first.out).toMatch(/ELECTED: .*term 1\b/);
    expect(first.out).toMatch(/no violation; \d+ events, digest \d+-[0-9a-f]+/);
  });

  test("finds the checkout's scenarios when run as the bundle too", async () => {
    const quorate = join(import.meta.dirname, "../bin/quorate");
    const { stdout } = await promisify(execFile)(quorate, ["sim", "--list", "--json"]);
    expect(JSON.parse(stdout)).toContainEqual(expect.objectContaining({ name: "partition-1" }));
  });

  test("exits only after a slow reader of the pipe has all of a long output", async () => {
    const main = join(import.meta.dirname, "../src/main.ts");
    const replay = `"${process.execPath}" "${main}" sim --seed 1 --trace --generator mixed`;
    const { stdout } = await promisify(execFile)(
      "sh",
      ["-c", `${replay} | { dd bs=1 count=20000 status=none; cat; }`],
      { maxBuffer: 10 * 1024 * 1024 },
    );
    // A pipe buffers 64 KiB, so exiting early would truncate the output there.
    expect(stdout.length).toBeGreaterThan(65_536);
    expect(stdout).toMatch(/no violation; \d+ events, digest \d+-[0-9a-f]+\n$/);
  });

  for (const [what, args, remedy] of [
    ["an unknown generator", ["--generator", "chaos"], "mixed"],
    ["a trace of no seed", ["--trace"], "--seed 7 --trace"],
    ["two nodes", ["--nodes", "2"], "3 to 64"],
    ["65 nodes", ["--nodes", "65"], "3 to 64"],
    ["no seeds", ["--seeds", "0"], "from 1"],
    ["half a seed", ["--from", "1.5"], "whole"],
  ] as const) {
    test(`says what to do about ${what}`, async () => {
      const { code, out, errors } = await run(...args);
      expect(code).toBe(EXIT_CODES.usage);
      expect(errors).toContain(remedy);
      expect(out).toBe("");
    });
  }
});
