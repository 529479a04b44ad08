import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseConfiguration } from "@quorate/queries";
import { type EvaluatorState, JOURNAL_FILE, votersOf } from "@quorate/contracts";
import { revisionDigest } from "@quorate/corosync-conf";
import { initialState } from "@quorate/core-quorum";
import { JournalStore } from "@quorate/journal-file";
import { writeStateFileSync } from "@quorate/runtime";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { temporaryDirectory, CLUSTER_CONF } from "@quorate/testing";
import { M, SLAVE, WON, decisions, peer } from "@quorate/queries/test/journal-fixture";
import { runProgram } from "../run-program.ts";

describe("the commands, on a node that does not run", () => {
  let directory: string;
  let where: string[];

  beforeAll(() => {
    directory = temporaryDirectory();
    const { config } = parseConfiguration(CLUSTER_CONF, "test.conf");
    mkdirSync(join(directory, "config"));
    writeFileSync(join(directory, "config", "running.conf"), CLUSTER_CONF);
    const ref = { term: 0, version: 1, digest: revisionDigest(CLUSTER_CONF) };
    const state: EvaluatorState = { ...initialState(config, ref, 4), voters: votersOf(config) };
    writeStateFileSync(join(directory, "evaluator.json"), state);
    where = ["--state-dir", directory, "--run-dir", join(directory, "none")];
  });
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  it("why reports a missing journal, explains an existing one, and refuses unknown subjects", async () => {
    expect((await runProgram("why", ...where)).code).toBe(105);
    const { store } = JournalStore.open(join(directory, JOURNAL_FILE));
    store.insert(
      decisions([...SLAVE, [60_950, M, "silent", "Silent.", peer(2, "failed", { silentMs: 1000 })], ...WON]),
    );
    store.close();
    const result = await runProgram("why", ...where);
    expect(result.code).toBe(0);
    expect(result.out).toMatch(/^Cause: .*node 2.*\nEffect: .*10:01:01.*node 4.*\nNow: .*\n\n/i);
    expect((await runProgram("why", "--verbose", ...where)).out).toMatch(
      /\nRule .*\n(?:.*\n)*Otherwise .*\n/,
    );
    expect(result.out).not.toMatch(/\b[a-z]+(?:Us|Ms)\b/);
    expect(result.out).toMatch(/\nNote: .*journal/);
    const json = JSON.parse((await runProgram("why", "term:2", "--json", ...where)).out) as {
      cause: { kind: string };
    };
    expect(json.cause.kind).toBe("peer-silent");
    const unknown = await runProgram("why", "term:99", ...where);
    expect([unknown.code, unknown.errors]).toEqual([105, expect.stringContaining("term 99")]);
    expect((await runProgram("why", "25:99", ...where)).code).toBe(64);
    expect((await runProgram("why", "node:99", ...where)).code).toBe(105);
  });

  it("log gives a process's times in local time, and with --raw as they are stored", async () => {
    const time = new Date(2026, 10, 22, 10).toISOString();
    mkdirSync(join(directory, "log"), { recursive: true });
    const entry = JSON.stringify({ time, level: "info", message: "one" });
    writeFileSync(join(directory, "log", "membership.log"), `${entry}\n`);
    const log = async (argument: string) => (await runProgram("log", argument, ...where)).out;
    expect(await log("membership")).toBe("2026-11-22 10:00:00.000 membership info: one\n");
    expect(await log("--raw")).toBe(`${time} membership info: one\n`);
  });

  it("log lists the journal, with filters", async () => {
    const lines = async (...args: string[]) =>
      (await runProgram("log", ...args, ...where)).out.trim().split("\n");
    expect((await lines("--level", "important")).at(-1)).toContain("Node 4 is master of term 2.");
    expect(await lines("--service", "membership")).toHaveLength(1);
    expect((await lines("--node", "2", "-n", "1"))[0]).toContain("Silent.");
    expect(JSON.parse((await lines("--json", "-n", "1"))[0] ?? "")).toMatchObject({ code: "MASTER_KNOWN" });
    expect((await runProgram("log", "--since", "nonsense", ...where)).code).toBe(64);
    expect((await runProgram("log", "--level", "loud", ...where)).code).toBe(64);
  });

  it("incident lists the incidents, and shows one with the hosts that can be queried", async () => {
    const list = await runProgram("incident", ...where);
    expect(list.out).toMatch(/^\d{4}-\d\d-\d\d 10:01:01 {2}Node 2 .* Node 4 /m);
    const one = await runProgram("incident", "term:2", "--format", "markdown", ...where);
    expect(one.code).toBe(0);
    expect(one.out).toMatch(/^# .*\n\nAt 10:01:01/);
    expect(one.out).toMatch(/\nNode 2 /);
    expect((await runProgram("incident", "term:99", ...where)).code).toBe(105);
    expect((await runProgram("incident", "--format", "pdf", ...where)).code).toBe(64);
  });

  it("a damaged journal is reported as an error", async () => {
    writeFileSync(join(directory, JOURNAL_FILE), "no database at all, only words ".repeat(100));
    const result = await runProgram("why", ...where);
    expect(result.code).toBe(1);
    expect(result.errors).toContain("cannot be read");
  });
});
