import type { VmRules } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { READY, RulesBench } from "./support/rules-bench.ts";

const FAILED = { health: { state: "failed", why: "no answer" } } as const;
const PLACED = { a: 1, b: 2, c: 3, d: 1 };

function cluster(change: Partial<Record<string, Partial<VmRules>>> = {}): RulesBench {
  const rules = Object.keys(PLACED).map(
    (vm): VmRules => ({
      vm,
      probe: { kind: "agent" },
      probeTimeoutMs: 5000,
      onFailure: "restart",
      ...change[vm],
    }),
  );
  const bench = new RulesBench(rules, PLACED);
  bench.guests = { a: READY, b: READY, c: READY, d: READY };
  bench.pass(1);
  return bench;
}

function fail(bench: RulesBench, ...vms: string[]): void {
  for (const vm of vms) bench.guests[vm] = { health: { state: "failing" } };
  bench.pass(2);
  for (const vm of vms) bench.guests[vm] = FAILED;
  bench.pass(3);
}

const holdOf = (bench: RulesBench, vm: string) => bench.state.masterState?.table[vm]?.restartHold?.code;

describe("a failed guest", () => {
  it.each([
    ["probe", FAILED],
    ["panic", { state: "paused", held: true, pausedBy: "panic" }],
    ["watchdog", { state: "paused", held: true, pausedBy: "watchdog" }],
  ] as const)("is restarted once on its host after its %s", (cause, guest) => {
    const bench = cluster();
    bench.guests["a"] = guest;
    bench.pass(10);
    expect(bench.history).toEqual(["stop a", "start a"]);
    expect(bench.state.masterState?.table["a"]?.state.owner).toBe(1);
    expect(bench.recorded.find(({ code }) => code === "VM_GUEST_RESTARTED")?.facts).toEqual({
      vm: "a",
      node: 1,
      cause,
    });
  });

  it("is left alone by default", () => {
    const bench = cluster({ a: { onFailure: undefined } });
    fail(bench, "a");
    expect(bench.history).toEqual([]);
  });

  it("is left alone while its host exempts it, while it migrates, and while failover is off", () => {
    const bench = cluster();
    bench.guests["a"] = { health: { ...FAILED.health, exemption: "a backup" } };
    bench.pass(3);
    expect(holdOf(bench, "a")).toBe("VM_RESTART_HELD");
    bench.guests["a"] = { ...FAILED, state: "migrating" };
    bench.pass(3);
    bench.disarmed = true;
    fail(bench, "a");
    expect(bench.history).toEqual([]);
  });

  it("is left alone while two others fail with it, and for a probe_timeout after that", () => {
    const bench = cluster();
    fail(bench, "a", "b", "c");
    bench.pass(30);
    Object.assign(bench.guests, { b: READY, c: READY });
    bench.pass(4);
    expect(bench.history).toEqual([]);
    bench.pass(4);
    expect(bench.history).toEqual(["stop a", "start a"]);
  });

  it("is left alone if every probe on its host fails with it", () => {
    const bench = cluster();
    fail(bench, "a", "d");
    expect(bench.history).toEqual([]);
  });

  it("is left alone if those that need it have become unreachable with it", () => {
    const bench = cluster({ b: { after: ["a"] }, c: { after: ["a"] } });
    for (const vm of ["a", "b", "c"])
      bench.guests[vm] = { health: { ...FAILED.health, isUnreachable: true } };
    bench.members = [3, 2, 1];
    bench.pass(20);
    expect(bench.history).toEqual([]);
  });

  it("is left alone while a VM that it needs is stopped on purpose", () => {
    const bench = cluster({ b: { after: ["a"] } });
    bench.command("a", { wanted: "stopped" });
    fail(bench, "b");
    bench.pass(20);
    expect(bench.history).toEqual(["stop a"]);
  });

  it("is left alone if it could not start again", () => {
    const bench = cluster({ a: { hosts: [3] } });
    bench.fence(3);
    fail(bench, "a");
    expect([bench.history, holdOf(bench, "a")]).toEqual([["start c"], "VM_RESTART_HELD"]);
  });

  it("is restarted although others have long been failing", () => {
    const bench = cluster({ b: { onFailure: "report" }, c: { onFailure: "report" } });
    fail(bench, "b", "c");
    bench.pass(10);
    fail(bench, "a");
    expect(bench.history).toEqual(["stop a", "start a"]);
  });

  it("is restarted, and those that fail because they need it are not", () => {
    const bench = cluster({ b: { after: ["a"] }, c: { after: ["a"] }, d: { after: ["a"] } });
    fail(bench, "a", "b", "c", "d");
    bench.pass(20);
    expect(bench.history).toEqual(["stop a", "start a"]);
  });
});

describe("a crash loop", () => {
  const startsOf = ({ history }: RulesBench) => history.filter((each) => each === "start a").length;

  it("ends the restarts of a hung guest after max_restarts, until the hour is over", () => {
    const bench = cluster();
    for (let times = 0; times < 5; times += 1) fail(bench, "a");
    expect([startsOf(bench), holdOf(bench, "a")]).toEqual([3, "VM_CRASH_LOOP"]);
    bench.nowUs += 3_600_000_000;
    bench.pass(3);
    expect(startsOf(bench)).toBe(4);
  });

  it("keeps a VM down after max_restarts, until a command", () => {
    const bench = cluster({ a: { onFailure: "report", maxRestarts: 2 } });
    for (let times = 0; times < 4; times += 1) {
      bench.crash("a");
      bench.pass(12);
    }
    expect([startsOf(bench), bench.state.blocked["a"]?.code]).toEqual([2, "VM_CRASH_LOOP"]);
    bench.command("a");
    bench.pass(2);
    expect(startsOf(bench)).toBe(3);
  });

  it("does not limit the restarts by default, nor count a failover", () => {
    const bench = cluster({ a: { onFailure: "report" }, c: { maxRestarts: 0 } });
    for (let times = 0; times < 5; times += 1) {
      bench.crash("a");
      bench.pass(12);
    }
    expect(startsOf(bench)).toBe(5);
    bench.fence(3);
    bench.pass(2);
    expect(bench.history).toContain("start c");
  });
});
