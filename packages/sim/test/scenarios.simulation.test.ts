import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { mentioning, temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { firstDifference } from "../src/scenario/difference.ts";
import { expectedLog, readScenario, SCENARIOS_DIRECTORY, scenarioNames } from "../src/scenario/directory.ts";
import { indexPage } from "../src/scenario/index-page.ts";
import { lineOfPath } from "../src/scenario/json-line.ts";
import { runScenario } from "../src/scenario/run-scenario.ts";

const names = scenarioNames();

describe("every scenario", () => {
  test.for(names)("%s: its log is as expected and the invariants hold", async (name) => {
    const scenario = readScenario(name);
    const { log, violations } = await runScenario(scenario);
    expect(violations).toEqual([]);
    expect(firstDifference(expectedLog(scenario) ?? "", log)).toBeNull();
  });

  test.for(names)("%s: its README begins with its name and has 10 to 25 lines", (name) => {
    const lines = readFileSync(join(SCENARIOS_DIRECTORY, name, "README.md"), "utf8")
      .trimEnd()
      .split("\n");
    expect(lines[0]).toMatch(new RegExp(`^# ${name}: .`));
    expect(lines.length).toBeGreaterThanOrEqual(10);
    expect(lines.length).toBeLessThanOrEqual(25);
  });

  test("there are at least 25, and the index names them all", () => {
    expect(names.length).toBeGreaterThanOrEqual(25);
    expect(readFileSync(join(SCENARIOS_DIRECTORY, "README.md"), "utf8")).toBe(indexPage());
  });
});

test("the same scenario twice gives the same log, with or without a trace", async () => {
  const scenario = readScenario("death-1");
  const first = await runScenario(scenario);
  const second = await runScenario(scenario, { trace: true });
  expect(second.log).toBe(first.log);
  expect(first.trace).toEqual([]);
  expect(second.trace.length).toBeGreaterThan(0);
});

test("lineOfPath finds the line of a JSON value, or of the longest existing prefix of its path", () => {
  const text = '{\n  "a": [1,\n    { "b\\"c": "}],",\n      "d": null },\n    [true]\n  ]\n}';
  expect(JSON.parse(text)).toEqual({ a: [1, { 'b"c': "}],", d: null }, [true]] });
  expect(lineOfPath(text, [])).toBe(1);
  expect(lineOfPath(text, ["a", 0])).toBe(2);
  expect(lineOfPath(text, ["a", 1, 'b"c'])).toBe(3);
  expect(lineOfPath(text, ["a", 1, "d"])).toBe(4);
  expect(lineOfPath(text, ["a", 2, 0])).toBe(5);
  expect(lineOfPath(text, ["a", 1, "missing", "deeper"])).toBe(3);
});

describe("an invalid scenario is reported with the location of the error", () => {
  let directory = "";
  const own = (file: string) => join(directory, "death-1", file);

  beforeEach(() => {
    directory = temporaryDirectory();
    cpSync(join(SCENARIOS_DIRECTORY, "death-1"), join(directory, "death-1"), { recursive: true });
  });

  afterEach(() => rmSync(directory, { recursive: true }));

  function refusal(act: () => unknown): QuorateError {
    try {
      act();
    } catch (error) {
      if (error instanceof QuorateError) return error;
      throw error;
    }
    throw new Error("it was taken");
  }

  function refusedScript(change: (text: string) => string): QuorateError {
    writeFileSync(own("script.json"), change(readFileSync(own("script.json"), "utf8")));
    return refusal(() => readScenario("death-1", directory));
  }

  test("an unknown name gets the closest names as a hint", () => {
    const { code, hint } = refusal(() => readScenario("daeth-1", directory));
    expect(code).toBe("SCENARIO_UNKNOWN");
    expect(hint).toMatch(mentioning("death-1?"));
    expect(refusal(() => readScenario("zebra", directory)).hint).toMatch(mentioning("death-1"));
  });

  test("an extra file, a missing file, and an entry that is not a scenario", () => {
    writeFileSync(own("notes.txt"), "");
    expect(refusal(() => readScenario("death-1", directory)).message).toContain("death-1/notes.txt");
    rmSync(own("notes.txt"));
    rmSync(own("cluster.conf"));
    expect(refusal(() => readScenario("death-1", directory)).message).toMatch(
      mentioning("death-1/cluster.conf", "missing"),
    );
    writeFileSync(join(directory, "stray.txt"), "");
    expect(refusal(() => scenarioNames(directory)).message).toMatch(mentioning("stray.txt"));
  });

  test("an unknown step gets its line, its path and a suggestion", () => {
    const { code, message } = refusedScript((text) => text.replace('"power-cut"', '"power-cat"'));
    expect(code).toBe("SCENARIO_INVALID");
    expect(message).toContain("script.json:4: steps[0]");
    expect(message).toMatch(mentioning("power-cut?"));
  });

  test("a duration without a unit, an unknown field, invalid JSON, and a step after the end", () => {
    expect(refusedScript((text) => text.replace('"6s"', '"6"')).message).toMatch(
      mentioning("script.json:4: steps[0].for:", "duration"),
    );
    expect(refusedScript((text) => text.replace('"6"', '"6s", "colour": 1')).message).toContain("colour");
    expect(
      refusedScript((text) => text.replace(', "colour": 1', "").replace('"1s"', '"99s"')).message,
    ).toMatch(mentioning("script.json:4: steps[0].at:", '"until"'));
    expect(refusedScript((text) => text.replace("{", "{ oops")).message).toMatch(/script\.json:1: /);
  });

  test("an invalid configuration, and one that the simulator does not model", () => {
    const conf = readFileSync(own("cluster.conf"), "utf8");
    writeFileSync(own("cluster.conf"), conf.replace("token: 1000", "token: soon"));
    expect(refusal(() => readScenario("death-1", directory)).code).toBe("CONFIG_INVALID");
    writeFileSync(own("cluster.conf"), conf.replace("10.0.0.100", "10.0.0.101"));
    expect(refusal(() => readScenario("death-1", directory)).message).toContain("one cluster address");
  });

  test("a step without a target, and one that waits for a reason that is never logged", async () => {
    const script = readFileSync(own("script.json"), "utf8");
    writeFileSync(own("script.json"), script.replace('"node": "master"', '"node": 9'));
    await expect(runScenario(readScenario("death-1", directory))).rejects.toThrow("steps[0] (power-cut)");
    writeFileSync(own("script.json"), script.replace('"at": "1s"', '"after": "NEVER_SAID"'));
    await expect(runScenario(readScenario("death-1", directory))).rejects.toThrow("nobody said NEVER_SAID");
  });
});
