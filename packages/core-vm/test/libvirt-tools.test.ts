import type { VmRules } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { type InstanceEnd, objectionToToolStart } from "../src/index.ts";
import { HostBench, OURS, recordAt, running } from "./support/host-bench.ts";
import { instance, record, TOKEN_US, withRunningVm } from "./support/master-bench.ts";
import { RulesBench } from "./support/rules-bench.ts";
import { CASES } from "./support/tool-start-cases.ts";

function following(onShutdown?: VmRules["onShutdown"]): HostBench {
  const bench = running();
  const rules = [{ vm: "a", onShutdown }];
  bench.input({ kind: "config", config: { ...bench.state.config, followsTools: true, rules } });
  bench.run(100_000);
  return bench;
}

function wantedAfter(bench: HostBench, how: InstanceEnd, grants: "lease" | "none" = "lease") {
  Object.assign(bench, { copies: [], ends: { a: how } });
  bench.input({ kind: "changed" });
  bench.run(2 * TOKEN_US, grants);
  expect(bench.state.vms["a"]?.instance).toBeNull();
  return bench.state.vms["a"]?.saved?.wanted;
}

describe("an end under libvirt_tools: follow", () => {
  const STOPS = ["shut-down", "destroyed", "saved", "reverted"] as const;

  it.each(STOPS)("is a stop if the VM was %s, unless on_shutdown or the mode says otherwise", (how) => {
    const benches = [following(), following("restart"), running()];
    expect(benches.map((bench) => wantedAfter(bench, how))).toEqual(["stopped", "running", "running"]);
  });

  it.each(["died", "terminated", "panicked", "hung", "host-shutdown"] as const)("is no stop: %s", (how) => {
    expect(wantedAfter(following(), how)).toBe("running");
  });

  it.each(STOPS)("is no stop without a lease: %s", (how) => {
    const bench = following();
    bench.run(2 * TOKEN_US, "none");
    expect(wantedAfter(bench, how, "none")).toBe("running");
  });
});

describe("a tool's start of a VM that counts as running", () => {
  it("releases the placement without a failure, and without a call that would wait for that start", () => {
    const bench = following();
    bench.copies = [];
    bench.input({ kind: "tool-start", vm: "a" });
    bench.run(TOKEN_US);
    expect(bench.done).toContainEqual(
      expect.objectContaining({ kind: "destroy-instance", vm: "a", isGone: true }),
    );
    expect(bench.kinds()).not.toContain("start-instance");
    const released = { wanted: "running", firstNode: bench.state.config.node, released: { to: null } };
    expect(bench.reports.at(-1)).toMatchObject({ failures: [], records: [released] });
  });

  it("gets a new placement on the same host", () => {
    const master = withRunningVm();
    const released = record({ revision: 2, firstNode: 2, released: { to: null } });
    master.hosts.set(2, { copies: [], records: [released], change: {} });
    master.advance([1, 2, 3], TOKEN_US);
    expect(master.runsAt()).toEqual([2]);
    expect(master.orderTo(2)).not.toMatchObject({ placement: released.placement });
  });

  it("is refused during a move, and the VM is then restarted", () => {
    const bench = following();
    bench.failing.add("migrate-instance");
    bench.assign([{ kind: "migrate", vm: "a", placement: OURS, to: 3, target: { ...OURS, number: 99 } }]);
    bench.run(100_000);
    expect(objectionToToolStart(bench.state, "a", bench.nowUs)).toContain("moved");
    bench.input({ kind: "tool-start", vm: "a" });
    expect(wantedAfter(bench, "reverted")).toBe("running");
  });
});

describe("a VM that only a tool may start", () => {
  it.each(Object.entries(CASES))("%s", (_rule, holds) => {
    expect(holds()).toBe(true);
  });
});

describe("a hold", () => {
  const held = { wanted: "stopped", hold: { id: "one", node: 3 }, revision: 2 } as const;
  const started = { definition: record().definition, gated: true };

  it("is placed on its host only after the guest has ended", () => {
    const master = withRunningVm();
    master.hosts.set(2, { copies: [instance()], records: [record({ ...held, started })], change: {} });
    master.advance([1, 2, 3], 2 * TOKEN_US);
    expect([master.orderTo(2)?.kind, master.runsAt()]).toEqual(["stop", []]);
    master.hosts.set(2, { copies: [], records: [record({ ...held, released: { to: null } })], change: {} });
    master.advance([1, 2, 3], 2 * TOKEN_US);
    expect(master.runsAt()).toEqual([3]);
  });

  it("is never taken for the guest", () => {
    const master = withRunningVm();
    const records = [record({ revision: 2, started: { ...started, hold: "one" } })];
    master.hosts.set(2, { copies: [instance()], records, change: {} });
    master.advance([1, 2, 3], 2 * TOKEN_US);
    expect(master.orderTo(2)?.kind).toBe("stop");
  });

  it("boots no guest if it has ended since the master's order", () => {
    const before = { ...recordAt({ term: 0, number: 0 }), released: { to: null } };
    const bench = new HostBench([{ ...before, wanted: "stopped", revision: 3 }]);
    bench.run(1_200_000);
    bench.assign([{ kind: "run", vm: "a", placement: OURS, record: { ...before, ...held }, waitUs: 0 }]);
    bench.run(300_000);
    expect(bench.done.filter(({ kind }) => kind === "start-instance")).toMatchObject([
      { record: { started: { hold: "one" } } },
    ]);
  });
});

describe("a start that a tool waits for", () => {
  /** Node 2 reports that `a` has ended, and that a tool is starting it. */
  function endedByTool(bench: RulesBench, hasRun: boolean): number[] {
    const change = { toolStarts: [{ vm: "a", hasRun }] };
    const ended = record({ firstNode: 2, revision: 2, released: { to: null } });
    const { copies = [], records = [] } = bench.hosts.get(2) ?? {};
    const isOther = ({ vm }: { vm: string }) => vm !== "a";
    bench.hosts.set(2, {
      copies: copies.filter(isOther),
      records: [ended, ...records.filter(isOther)],
      change,
    });
    bench.answer(2);
    bench.advance([1, 2, 3]);
    return bench.runsAt();
  }

  it("is reported until it is over, also for a stopped VM", () => {
    const bench = following();
    const reportedAfter = (kind: "tool-start" | "tool-done") => {
      bench.input({ kind, vm: "a" });
      bench.run(2 * TOKEN_US);
      return bench.reports.at(-1)?.toolStarts;
    };
    bench.copies = [];
    expect(reportedAfter("tool-start")).toEqual([{ vm: "a", hasRun: true }]);
    expect(reportedAfter("tool-done")).toBeUndefined();
    bench.assign([]);
    expect(reportedAfter("tool-start")).toEqual([{ vm: "a", hasRun: false }]);
  });

  it("does not wait for the start order", () => {
    const bench = new RulesBench([{ vm: "a", after: ["db"] }], { a: 2, db: 3 });
    bench.guests["db"] = { health: { state: "booting" } };
    bench.pass(1);
    expect(endedByTool(bench, false)).toEqual([2]);
    expect(bench.codes).not.toContain("VM_ORDER_TIMEOUT");
  });

  it("keeps the host of a VM that has just run, even while the cluster is disarmed", () => {
    const disarmed = () => {
      const bench = Object.assign(new RulesBench([], { a: 2 }), { disarmed: true });
      bench.pass(1);
      return bench;
    };
    expect([endedByTool(disarmed(), true), endedByTool(disarmed(), false)]).toEqual([[2], []]);
  });

  it.each([{ apart: [["a", "b"]] }, { blocked: [2] }])("keeps that host in spite of %j", (change) => {
    const hostAfter = (hasRun: boolean) => {
      const bench = new RulesBench([], { a: 2, b: 2 });
      const { config } = bench.state;
      bench.state = { ...bench.state, config: { ...config, policy: { ...config.policy, ...change } } };
      return endedByTool(bench, hasRun);
    };
    expect([hostAfter(true), hostAfter(false)]).toEqual([[2], [expect.toBeOneOf([1, 3])]]);
  });

  it("does not keep a host whose rule no longer allows the VM", () => {
    expect(endedByTool(new RulesBench([{ vm: "a", hosts: [3] }], { a: 2 }), true)).toEqual([3]);
  });
});
