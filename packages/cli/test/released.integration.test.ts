/**
 * Checks compatibility with the released versions: their command line, and reading the state directory of a stopped
 * node.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { breakingChanges } from "@quorate/contracts";
import { beforeAll, describe, expect, it } from "vitest";
import { temporaryDirectory } from "@quorate/testing";
import { helpAsData } from "./help-as-data.ts";
import { runProgram } from "./run-program.ts";

const RELEASES = [
  {
    release: "998cd12",
    commands: 34,
    newest: { term: 2, version: 5 },
    versions: { 2: 7, 4: 7, 8: 7 },
    decided: [
      [2, "vm1"],
      [4, "vm2"],
      [8, "vm3"],
    ],
  },
  {
    release: "7f31c106",
    commands: 69,
    newest: { term: 4, version: 3 },
    versions: { 2: 5, 4: 5, 8: 5 },
    decided: [
      [2, "vm1"],
      [2, "vm2"],
      [8, "vm3"],
    ],
  },
  {
    release: "5d979295",
    commands: 90,
    newest: { term: 4, version: 5 },
    versions: { 2: 7, 4: 7, 8: 7 },
    decided: [
      [2, "vm1"],
      [8, "vm2"],
      [2, "vm3"],
    ],
  },
  {
    release: "7fccb395",
    commands: 102,
    newest: { term: 4, version: 6 },
    versions: { 2: 9, 4: 8, 8: 9 },
    decided: [
      [2, "vm1"],
      [8, "vm2"],
      [2, "vm3"],
    ],
  },
  {
    release: "a7e66e5a",
    commands: 99,
    newest: { term: 4, version: 6 },
    versions: { 2: 9, 4: 8, 8: 9 },
    decided: [
      [2, "vm1"],
      [8, "vm2"],
      [2, "vm3"],
    ],
  },
] as const;

const fileOf = (release: string, path: string) =>
  join(import.meta.dirname, "../../contracts/test/released", release, path);
const surface = (release: string, name: string) => readFileSync(fileOf(release, `surface/${name}`), "utf8");

it.each(RELEASES)(
  "every command, argument and option of $release is still there",
  async ({ release, commands }) => {
    const text = surface(release, "help.txt").replace(/^\$ quorate --help\n/, "");
    const [top = "", ...rest] = text.split(/^(?:##|\$) quorate /m);
    const released = rest.map((section) => [
      /^.*?(?=( --help)?\n)/.exec(section)?.[0] ?? "",
      section.replace(/^.*\n/, ""),
    ]);
    expect(released.length).toBe(commands);
    for (const [command = "", help = ""] of [["", top], ...released]) {
      const { out } = await runProgram(...command.split(" ").filter((word) => word !== ""), "--help");
      expect(breakingChanges(helpAsData(help), helpAsData(out)), `quorate ${command} --help`).toEqual([]);
    }
  },
);

describe.each(RELEASES)(
  "a disk of $release, its node not running",
  ({ release, newest, versions, decided }) => {
    let directory: string;
    beforeAll(() => {
      directory = temporaryDirectory();
      for (const id of [2, 4, 8]) {
        mkdirSync(join(directory, String(id)));
        execFileSync("tar", [
          "-xzf",
          fileOf(release, `state/node-${id}.tar.gz`),
          "-C",
          join(directory, String(id)),
        ]);
      }
      return () => rmSync(directory, { recursive: true });
    });

    async function ask(id: number, ...args: string[]): Promise<string> {
      const paths = [
        "--state-dir",
        join(directory, String(id), "state"),
        "--run-dir",
        join(directory, "none"),
      ];
      const { code, out } = await runProgram(...args, ...paths, "--json");
      expect(code, out).toBe(0);
      return out;
    }

    it("has the same journal, line by line", async () => {
      const lines = (text: string) =>
        text
          .trimEnd()
          .split("\n")
          .map((line) => JSON.parse(line));
      const now = lines(await ask(2, "log", "--limit", "1000"));
      expect(breakingChanges(lines(surface(release, "log.jsonl")), now)).toEqual([]);
    });

    it.each([2, 4, 8] as const)("has all versions of the configuration on node %i", async (id) => {
      // Each node has its own time and source for an entry, and without a running node the newest is not known to be
      // committed.
      const own = new Set(["storedAt", "from", "doubt", "reason"]);
      const now = JSON.parse(await ask(id, "config", "log"));
      // A new master stamps the unchanged version with its term, and each node keeps only the last such entry.
      const log = JSON.parse(surface(release, "config-log.json")) as { reason: { code: string } }[];
      const then = log.filter(({ reason }) => reason.code !== "RESTAMPED");
      expect(breakingChanges(then, now, own)).toEqual([]);
      expect(now.length).toBe(versions[id]);
      expect(now[0]).toMatchObject({ ref: newest, doubt: "not known to be committed" });
    });

    it.each<readonly [number, string]>(decided)(
      "explains on node %i what was decided about %s",
      async (id, vm) => {
        const result = JSON.parse(await ask(id, "why", vm));
        expect(result).toMatchObject({ node: id, decision: { facts: { vm } } });
      },
    );
  },
);
