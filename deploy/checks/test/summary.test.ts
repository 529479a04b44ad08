import { expect, test } from "vitest";
import { type Outcome, summarize } from "../summary.ts";

const good: Outcome = { name: "unit", passed: 5, failures: [], files: [], seconds: 1 };
const bad: Outcome = { name: "lab", passed: 2, failures: [{ what: "a" }, { what: "b" }], seconds: 1 };
const leftOut: Outcome = { name: "privileged", obstacle: "needs root" };

test.each<[string, Outcome[], boolean, string, boolean]>([
  ["checks that pass", [good, good], true, "10 passed, 0 failed", true],
  ["failures before a check that passes", [bad, good], false, "7 passed, 2 failed", false],
  ["a check that is left out", [good, leftOut], false, "5 passed, 0 failed", true],
  ["a check that is left out in CI", [good, leftOut], true, "5 passed, 1 failed", false],
  ["nothing but checks that are left out", [leftOut], false, "0 passed, 0 failed", false],
])("the total and the verdict of %s", (_what, outcomes, isStrict, lastLine, isOk) => {
  const summary = summarize(outcomes, isStrict);
  expect([summary.text.trimEnd().split("\n").at(-1), summary.isOk]).toEqual([lastLine, isOk]);
  for (const { name } of outcomes) expect(summary.text).toContain(name);
});
