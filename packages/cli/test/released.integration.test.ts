/** Checks the command line against the previous release's, and reads the state directory of every release. */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { breakingChanges, EvaluatorStateSchema } from "@quorate/contracts";
import { readStateFile } from "@quorate/runtime";
import {
  PREVIOUS_STATE,
  previousSurface,
  STORED_NODES,
  STORED_STATES,
  temporaryDirectory,
  unpackStoredState,
} from "@quorate/testing";
import { beforeAll, describe, expect, it } from "vitest";
import { helpAsData } from "./help-as-data.ts";
import { runProgram } from "./run-program.ts";

let directory: string;

beforeAll(() => {
  directory = temporaryDirectory();
  for (const stored of STORED_STATES) unpackStoredState(stored, join(directory, stored.release));
  return () => rmSync(directory, { recursive: true });
});

const stateDirOf = (release: string, node: number) => join(directory, release, String(node), "state");

async function ask(release: string, node: number, ...args: string[]): Promise<string> {
  const paths = ["--state-dir", stateDirOf(release, node), "--run-dir", join(directory, "none")];
  const { code, out } = await runProgram(...args, ...paths, "--json");
  expect(code, out).toBe(0);
  return out;
}

function parseLines(text: string) {
  return text
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
}

describe("compared with the previous release", () => {
  const { release } = PREVIOUS_STATE;

  it("every command, argument and option is still there", async () => {
    const text = previousSurface("help.txt").replace(/^\$ quorate --help\n/, "");
    const [top = "", ...rest] = text.split(/^(?:##|\$) quorate /m);
    const released = rest.map((section) => [
      /^.*?(?=( --help)?\n)/.exec(section)?.[0] ?? "",
      section.replace(/^.*\n/, ""),
    ]);
    expect(released.length).toBe(99);
    for (const [command = "", help = ""] of [["", top], ...released]) {
      const { out } = await runProgram(...command.split(" ").filter((word) => word !== ""), "--help");
      expect(breakingChanges(helpAsData(help), helpAsData(out)), `quorate ${command} --help`).toEqual([]);
    }
  });

  it("its journal is printed the same, line by line", async () => {
    const now = parseLines(await ask(release, 2, "log", "--limit", "1000"));
    expect(breakingChanges(parseLines(previousSurface("log.jsonl")), now)).toEqual([]);
  });

  it.each(STORED_NODES)("its history of the configuration is printed the same on node %i", async (node) => {
    // Each node has its own time and source for an entry. Without a running node, the newest is not known to be committed.
    const varying = new Set(["storedAt", "from", "doubt", "reason"]);
    // A new master stamps the unchanged version with its term, and each node keeps only the last such entry.
    const log = JSON.parse(previousSurface("config-log.json")) as { reason: { code: string } }[];
    const then = log.filter(({ reason }) => reason.code !== "RESTAMPED");
    const now = JSON.parse(await ask(release, node, "config", "log"));
    expect(breakingChanges(then, now, varying)).toEqual([]);
  });
});

describe.each(STORED_STATES)("a stopped node's disk of $release", (stored) => {
  const { release, newest } = stored;

  it("has its journal", async () => {
    const lines = parseLines(await ask(release, 2, "log", "--limit", "1000"));
    expect(lines.length).toBeGreaterThanOrEqual(stored.logLines);
  });

  it.each(STORED_NODES)("has all versions of the configuration on node %i", async (node) => {
    const log = JSON.parse(await ask(release, node, "config", "log"));
    expect(log.length).toBe(stored.revisions[node]);
    expect(log[0]).toMatchObject({ ref: newest, doubt: "not known to be committed" });
    expect(readdirSync(join(stateDirOf(release, node), "config/history"))).toHaveLength(log.length);
  });

  it.each(STORED_NODES)("has the votes of node %i", (node) => {
    const votes = readStateFile(join(stateDirOf(release, node), "evaluator.json"), EvaluatorStateSchema);
    expect(votes).toMatchObject({ node, term: newest.term });
  });

  it.each(stored.vms)("explains on node $node what was decided about $vm", async ({ node, vm }) => {
    const result = JSON.parse(await ask(release, node, "why", vm));
    expect(result).toMatchObject({ node, decision: { facts: { vm } } });
  });
});
