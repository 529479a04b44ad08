import { expect, test } from "vitest";
import { colorsFor } from "../src/output.ts";

function colored(isTerminal: boolean, environment: NodeJS.ProcessEnv): string[] {
  const { good, bad, faint } = colorsFor({ write: () => {}, writeError: () => {}, isTerminal }, environment);
  return [good("up"), bad("down"), faint("more")];
}

test("a terminal gets colours, even if NO_COLOR is empty", () => {
  expect(colored(true, { NO_COLOR: "" })).toEqual([
    "\u001b[32mup\u001b[39m",
    "\u001b[31mdown\u001b[39m",
    "\u001b[2mmore\u001b[22m",
  ]);
});

test("a pipe and NO_COLOR get plain text", () => {
  expect(colored(false, {})).toEqual(["up", "down", "more"]);
  expect(colored(true, { NO_COLOR: "1" })).toEqual(["up", "down", "more"]);
});
