import { HostNames } from "@quorate/contracts/host-names";
import type { VmLine } from "@quorate/queries";
import { describe, expect, it } from "vitest";
import { vmOf } from "../bench/cluster.ts";
import type { ActionEnd } from "../src/send-action.ts";
import { type BulkResult, roundsOf, runRounds, whySkipped } from "../src/vm/bulk.ts";
import { rowsOf, type TableFilter } from "../src/vm/rows.ts";

const line = (vm: string, change: Partial<VmLine> = {}): VmLine => ({ ...vmOf(0, 1), vm, ...change });

describe("the table of VMs", () => {
  const hosts = new HostNames([
    { id: 1, name: "h10" },
    { id: 2, name: "h9" },
  ]);
  const lines = [
    line("app", { memoryMib: 512, storage: "local" }),
    line("db", { node: 2, memoryMib: 16_384, health: { state: "failed" } }),
    line("old", { state: "stopped", wanted: "stopped" }),
    line("web", { node: 2, state: "unknown" }),
  ];
  it.each<[Partial<TableFilter>, string]>([
    [{ sort: "-name" }, "web old db app"],
    [{ sort: "-memory" }, "db old web app"],
    [{ sort: "host" }, "db web app old"],
    [{ sort: "state" }, "db web app old"],
    [{ sort: "nonsense", show: "nonsense" }, "app db old web"],
    [{ show: "attention" }, "db web"],
    [{ show: "no-failover" }, "app"],
    [{ host: "1", show: "running" }, "app"],
    [{ search: " H9  running" }, "db"],
  ])("shows for %j: %s", (filter, names) => {
    const rows = rowsOf(lines, { search: "", host: "", show: "", sort: "", ...filter }, hosts);
    expect(rows.map(({ vm }) => vm).join(" ")).toBe(names);
  });
});

describe("a bulk action", () => {
  it("starts VMs in their order and shuts them down in reverse, also across one that is not selected", () => {
    const all = [
      line("web", { rules: { after: ["app"] } }),
      line("app", { rules: { after: ["db"] } }),
      line("db"),
      line("dns"),
    ];
    const names = ["web", "db", "dns"];
    expect(roundsOf(names, all, { action: "vm.start" })).toEqual([["db", "dns"], ["web"]]);
    expect(roundsOf(names, all, { action: "vm.stop" })).toEqual([["web"], ["db", "dns"]]);
  });

  it("starts a VM that has used up its restarts, although it is set to run", () => {
    const skipped = (change: Partial<VmLine>) =>
      whySkipped(line("db", change), { action: "vm.start" }) !== null;
    expect([skipped({}), skipped({ isCrashLoop: true })]).toEqual([true, false]);
  });

  /** `ends` has the answers to a VM's successive commands, after which they succeed. */
  async function run(
    rounds: string[][],
    ends: Record<string, ActionEnd[]>,
    stopAfter = Number.POSITIVE_INFINITY,
  ) {
    const states: Record<string, BulkResult["state"]> = {};
    const sent: string[] = [];
    await runRounds(rounds, {
      send: (vm) => {
        sent.push(vm);
        return Promise.resolve({ end: ends[vm]?.shift() ?? "succeeded", output: "" });
      },
      pause: () => Promise.resolve(),
      report: (vm, { state }) => {
        states[vm] = state;
      },
      isStopped: () => sent.length >= stopAfter,
    });
    return { states, sent };
  }

  it("repeats only what a busy node refused, goes on after a failure, and finishes a round first", async () => {
    expect(await run([["a", "b"], ["c"]], { a: ["busy", "busy"], b: ["failed"] })).toEqual({
      states: { a: "succeeded", b: "failed", c: "succeeded" },
      sent: ["a", "b", "a", "a", "c"],
    });
  });

  it("sends no more after a lost answer, a lost login, or when it is stopped", async () => {
    const rounds = [["a"], ["b"]];
    expect((await run(rounds, { a: ["lost"] })).states).toEqual({ a: "unknown", b: "not sent" });
    expect((await run(rounds, { a: ["logged-out"] })).states).toEqual({ a: "failed", b: "not sent" });
    expect((await run(rounds, {}, 1)).states).toEqual({ a: "succeeded", b: "not sent" });
  });
});
