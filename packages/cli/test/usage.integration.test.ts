import { parseDuration, parseMoment } from "@quorate/queries";
import { mentioning } from "@quorate/testing";
import { Command } from "commander";
import { expect, test, vi } from "vitest";
import { choicesOption, collectList } from "../src/argument-types.ts";
import { runProgram } from "./run-program.ts";

async function usageError(...args: string[]): Promise<string> {
  const { code, errors } = await runProgram(...args);
  expect(code).toBe(64);
  return errors;
}

test.each([
  [["stauts"], "quorate status?"],
  [["drain", "3"], "quorate node drain?"],
  [["start", "web"], "quorate vm start?"],
  [["show", "web"], "quorate config show or quorate vm show?"],
  [["node", "drian", "3"], "quorate node drain?"],
  [["vm", "aply"], "quorate config apply?"],
  [["vm", "reboot", "web"], "mean quorate vm restart?"],
  [["vm", "shutdown", "web"], "mean quorate vm stop?"],
  [["shutdown", "--within", "240"], "--within 240s"],
  [["status", "--JSON"], "--json?"],
  [["vm", "list", "--jsn"], "--json?"],
  [["node", "list"], "quorate nodes?"],
  [["disarm", "--for", "10", "s"], "10s"],
  [["node", "drain", "3", "--for", "1", "hour"], "1hour"],
  [["frobnicate"], "what to do: quorate --help"],
  [["node", "prio", "3", "-1"], "what to do: quorate node prio --help"],
  [["log", "--level", "loud"], "detail, notable, important"],
  [["disarm"], "what to do: quorate disarm --help"],
  [["init"], "quorate up localhost"],
  [["disarm", "--for", "30"], "--for 30m"],
  [["disarm", "--for", "-5m"], "-5m is not a time"],
])("%j is refused with a remedy", async (args, remedy) => {
  expect(await usageError(...args)).toContain(remedy);
});

test("in a container, commands that need the Debian package are refused before they do anything", async () => {
  vi.stubEnv("QUORATE_IN_CONTAINER", "1");
  try {
    for (const args of [["node", "add", "node9.invalid"], ["keys", "rotate"], ["up"], ["invite"]]) {
      const { code, errors } = await runProgram(...args);
      expect([code, errors]).toEqual([1, expect.stringContaining(`\`quorate ${args.slice(0, 2).join(" ")}`)]);
      expect(errors).toContain("deploy/compose/README.md");
    }
    // Without ssh on the PATH, no name is looked up and no host is contacted.
    vi.stubEnv("PATH", "/nonexistent");
    const { errors } = await runProgram("keys", "--via", "node9.invalid");
    expect(errors).toContain("ssh");
    expect(errors).not.toContain("container");
  } finally {
    vi.unstubAllEnvs();
  }
});

test("parses a duration with its unit", () => {
  expect(
    ["90s", "10 sec", "30m", "1h30m", "2 hours", "7d", " 1d "].map((text) => parseDuration(text)),
  ).toEqual([90_000, 10_000, 1_800_000, 5_400_000, 7_200_000, 604_800_000, 86_400_000]);
  for (const text of ["", "30", "500ms", "8d", "0s", "+5m", "soon"])
    expect(() => parseDuration(text), text).toThrow(mentioning("1 s", "7 d"));
});

test("parses a list separated by spaces or commas, in upper or lower case", () => {
  const parsed = (...args: string[]) => {
    const command = new Command().addOption(choicesOption("--of <name...>", "", ["a", "b", "c"]));
    return command.parse(args, { from: "user" }).opts();
  };
  for (const args of [["--of", "a", "B"], ["--of", "a,b"], ["--of=a, b"], ["--of", "a", "--of", "b"]])
    expect(parsed(...args), args.join(" ")).toEqual({ of: ["a", "b"] });
  expect(collectList("node-3, 4", undefined)).toEqual(["node-3", "4"]);
});

test("parses a time in the past", () => {
  const nowMs = Date.UTC(2026, 10, 22, 10);
  for (const text of ["90m ago", "90 min ago", "1h30m", "1h 30m AGO"])
    expect(parseMoment(text, nowMs), text).toBe(nowMs - 5_400_000);
});
