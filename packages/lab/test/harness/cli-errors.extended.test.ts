import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { ROOT } from "../stand-in-plan.ts";

const MAIN = join(ROOT, "packages/lab/src/main.ts");

function run(args: string[], uid = 0) {
  const result = spawnSync(process.execPath, [MAIN, ...args], { uid, gid: uid, encoding: "utf8", cwd: "/" });
  return { code: result.status, output: result.stderr };
}

describe("quorate-lab says what is missing", () => {
  it("without root", () => {
    const result = run(["up", "--lab", "test-refusals"], 65_534);
    expect(result).toEqual({ code: 1, output: expect.stringContaining("which only root may") });
    expect(result.output).toContain("as root (sudo)");
  });

  it("for a lab that does not exist", () => {
    expect(run(["status", "--lab", "test-refusals"])).toEqual({
      code: 64,
      output: expect.stringContaining("quorate-lab up --lab test-refusals"),
    });
  });

  it("on a wrong command line", () => {
    expect(run(["loss", "four", "3"]).code).toBe(64);
    expect(run(["status", "--lab", "../x"])).toEqual({
      code: 64,
      output: expect.stringContaining("no name for a lab"),
    });
  });
});
