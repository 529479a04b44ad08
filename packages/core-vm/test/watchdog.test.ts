import type { InstanceReport, NodeId, VmOrder, VmRecord } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { createRelocatorState, createVmHostState, departureOf } from "../src/index.ts";
import { HostBench, OURS, recordAt } from "./support/host-bench.ts";
import { instance, MasterBench, OLD, record, SETTLE_US, TOKEN_US } from "./support/master-bench.ts";
import { relocatorConfig } from "./support/model.ts";

const WATCHDOG_US = 10_000_000;
const ERROR = { code: "TOOL_FAILED" as const, message: "No.", hint: "None." };
const GUARANTEE = { gated: false, watchdogUs: WATCHDOG_US };

function order(change: Partial<VmRecord> = {}): VmOrder & { kind: "run" } {
  return { kind: "run", vm: "a", placement: OURS, record: { ...recordAt(OURS), ...change }, waitUs: 0 };
}

/** Returns a host with a watchdog and a lease that was ordered to run the VM. */
function ordered(change: Partial<VmRecord> = {}, records: VmRecord[] = []): HostBench {
  const bench = new HostBench(records, 1, WATCHDOG_US);
  bench.run(1_200_000);
  bench.assign([order(change)]);
  return bench;
}

/** Returns a host with a lease whose watchdog cannot be armed. */
function unarmed(): HostBench {
  const bench = new HostBench([], 1, WATCHDOG_US);
  bench.failing.add("arm-watchdog");
  bench.run(1_200_000);
  return bench;
}

/** Returns the watchdog steps that were carried out, including every feed. */
function watchdog(bench: HostBench): string[] {
  return bench.kinds().filter((kind) => kind.endsWith("-watchdog"));
}

function saved(bench: HostBench): VmRecord | null | undefined {
  return bench.state.vms["a"]?.saved;
}

describe("the watchdog of a host", () => {
  it("is armed before an ungated VM starts, and the guarantee is stored first", () => {
    const bench = ordered({ gated: false });
    bench.run(300_000);
    const kinds = bench.kinds();
    const at = (kind: string) => kinds.indexOf(kind);
    expect(at("arm-watchdog")).toBeGreaterThan(-1);
    expect(at("arm-watchdog")).toBeLessThan(at("save-records"));
    expect(at("save-records")).toBeLessThan(at("start-instance"));
    expect(saved(bench)).toMatchObject(GUARANTEE);
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ vm: "a", watchdogOnTime: true }]);
  });

  it("is armed for an ungated instance that has migrated here, although the VM's definition is gated", () => {
    const bench = new HostBench([], 1, WATCHDOG_US);
    bench.run(1_200_000);
    bench.assign([{ kind: "incoming", vm: "a", placement: OURS, from: 2, record: recordAt(OLD) }]);
    bench.run(300_000);
    bench.copies = [{ vm: "a", state: "incoming-complete" }];
    bench.input({ kind: "changed" });
    bench.run(300_000);
    bench.assign([order({ placement: OLD, released: { to: OURS, ranWith: "older", wasUngated: true } })]);
    bench.run(300_000);
    expect(saved(bench)).toMatchObject({ watchdogUs: WATCHDOG_US, started: { gated: false } });
  });

  it.each([
    ["is gated", {}],
    ["has a local disk", { gated: false, storage: "local" as const }],
  ])("is not armed for a VM that %s", (_, change) => {
    const bench = ordered(change);
    bench.run(5_000_000);
    expect(bench.kinds()).toContain("start-instance");
    expect(watchdog(bench)).toEqual([]);
  });

  it("is fed five times per timeout under the lease, and disarmed once the VM's release is stored", () => {
    const bench = ordered({ gated: false });
    bench.run(WATCHDOG_US);
    expect(watchdog(bench).filter((kind) => kind === "feed-watchdog").length).toBeGreaterThanOrEqual(4);
    bench.done = [];
    bench.copies = [];
    bench.assign([{ kind: "stop", vm: "a", placement: OURS }]);
    bench.held.add("save-records");
    bench.run(1_000_000);
    expect(watchdog(bench)).not.toContain("disarm-watchdog");
    bench.held.clear();
    bench.run(100_000);
    expect(watchdog(bench)).toContain("disarm-watchdog");
    expect(bench.state.watchdog).toBeNull();
  });

  it.each([false, true])("is disarmed before a stopping host may go (whole cluster: %s)", (stopsCluster) => {
    const bench = ordered({ gated: false });
    bench.run(1_000_000);
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    const mayGo = () => departureOf(bench.state, relocator, bench.nowUs).mayGo;
    // The master gives no order, so the host ends the VM at its own deadline.
    const endUs = bench.nowUs + 20_000_000;
    do {
      bench.input({ kind: "leave", leftUs: endUs - bench.nowUs, stopsCluster });
      bench.run(100_000);
    } while (!mayGo() && bench.nowUs < endUs);
    expect([mayGo(), watchdog(bench).at(-1)]).toEqual([true, "disarm-watchdog"]);
    expect(bench.reasons).not.toContain("WATCHDOG_STARVES");
  });

  it("is not fed after the lease lapses, which is recorded, and is fed again when the lease is back", () => {
    const bench = ordered({ gated: false });
    bench.run(500_000);
    bench.run(1_000_000, "none");
    bench.done = [];
    bench.run(6_000_000, "none");
    expect(watchdog(bench)).toEqual([]);
    expect(bench.reasons.filter((code) => code.startsWith("WATCHDOG"))).toEqual(["WATCHDOG_STARVES"]);
    bench.run(200_000);
    expect(watchdog(bench)).toEqual(["feed-watchdog"]);
    expect(bench.reasons.filter((code) => code.startsWith("WATCHDOG"))).toEqual([
      "WATCHDOG_STARVES",
      "WATCHDOG_FED",
    ]);
  });

  it("that cannot be armed does not block a VM without a guarantee, and gives it none", () => {
    const bench = unarmed();
    bench.assign([order({ gated: false })]);
    bench.run(300_000);
    expect(bench.kinds()).toContain("start-instance");
    expect(saved(bench)?.watchdogUs).toBeUndefined();
    expect(bench.reasons).toContain("TOOL_FAILED");
  });

  it("that cannot be armed blocks the start of a VM with a guarantee, which is reported to the master", () => {
    const bench = unarmed();
    bench.assign([order(GUARANTEE)]);
    bench.run(1_000_000);
    expect(bench.kinds()).not.toContain("start-instance");
    expect(bench.reports.at(-1)?.failures).toMatchObject([{ vm: "a", code: "WATCHDOG_MISSING" }]);
    expect(saved(bench)).toMatchObject({ ...GUARANTEE, released: { to: null } });
  });

  it("that cannot be armed also blocks an incoming migration, and no record is written", () => {
    const bench = unarmed();
    bench.assign([{ ...order(GUARANTEE), kind: "incoming", from: 2 }]);
    bench.run(1_000_000);
    expect(bench.kinds()).not.toContain("receive-instance");
    expect(bench.reports.at(-1)).toMatchObject({ copies: [], records: [] });
    expect(bench.reports.at(-1)?.failures).toMatchObject([{ placement: OURS, code: "WATCHDOG_MISSING" }]);
  });

  it("is required by a stored guarantee that neither the order nor the configuration has any more", () => {
    const earlier = { ...recordAt({ term: 1, number: 5 }), ...GUARANTEE, released: { to: null } };
    const bench = new HostBench([earlier], 1, null);
    bench.failing.add("arm-watchdog");
    bench.run(1_200_000);
    bench.assign([order({ gated: false })]);
    bench.run(1_000_000);
    expect(bench.kinds()).not.toContain("start-instance");
    expect(saved(bench)).toMatchObject(GUARANTEE);
  });

  it("is required for a VM with a guarantee even if its disk is local by now", () => {
    const bench = unarmed();
    bench.assign([order({ ...GUARANTEE, storage: "local" })]);
    bench.run(1_000_000);
    expect(bench.kinds()).not.toContain("start-instance");
  });

  it("that could not be armed is tried again for the next VM, however long ago that was", () => {
    const bench = ordered({ gated: false });
    bench.state.failedSteps["watchdog/arm-watchdog"] = {
      failures: 5,
      sinceUs: 0,
      retryAtUs: bench.nowUs,
      error: ERROR,
    };
    bench.state.watchdog = null;
    bench.assign([order({ gated: false })]);
    bench.run(500_000);
    expect(saved(bench)).toMatchObject(GUARANTEE);
    expect(bench.kinds()).toContain("start-instance");
  });

  it("is not armed for a VM that is already running without a guarantee", () => {
    const bench = new HostBench([{ ...recordAt(OURS), gated: false }], 2, WATCHDOG_US);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.run(1_200_000);
    bench.assign([order({ gated: false })]);
    bench.run(2_000_000);
    expect(bench.kinds()).toContain("resume-instance");
    expect(watchdog(bench)).toEqual([]);
  });
});

describe("the watchdog that an earlier incarnation left armed", () => {
  const left = (records: VmRecord[]) => {
    const bench = new HostBench(records, 2, WATCHDOG_US);
    bench.armedUs = WATCHDOG_US;
    return bench;
  };
  const adopted = (bench: HostBench) => bench.done.some(({ kind }) => kind === "adopt-watchdog");

  it("is adopted only under a lease, and before the VM is resumed", () => {
    const bench = left([{ ...recordAt(OURS), ...GUARANTEE }]);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.run(1_500_000, "none");
    expect(adopted(bench)).toBe(false);
    expect(bench.reasons).toContain("WATCHDOG_STARVES");
    bench.held.add("adopt-watchdog");
    bench.run(300_000);
    expect(bench.kinds()).toContain("pause-instance");
    bench.assign([order(GUARANTEE)]);
    bench.run(300_000);
    expect(bench.kinds()).not.toContain("resume-instance");
    bench.held.clear();
    bench.run(300_000);
    expect(bench.kinds()).toContain("resume-instance");
    expect(bench.state.watchdog?.timeoutUs).toBe(WATCHDOG_US);
  });

  it("is adopted and disarmed without a lease when no VM needs it", () => {
    const bench = left([{ ...recordAt(OURS), ...GUARANTEE, released: { to: null } }]);
    bench.run(100_000, "none");
    expect(watchdog(bench)).toEqual(["disarm-watchdog"]);
  });

  it("is fed only under a lease while a VM runs whose record is lost", () => {
    const bench = left([]);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.run(1_500_000, "none");
    expect(adopted(bench)).toBe(false);
    bench.run(WATCHDOG_US);
    expect(watchdog(bench)).toContain("feed-watchdog");
    expect(watchdog(bench)).not.toContain("disarm-watchdog");
  });

  it.each([
    ["is disarmed beside an unmanaged domain if no record was lost", null, true],
    ["stays armed for it if an incarnation in between has lost the records", WATCHDOG_US, false],
  ])("%s", (_, armedUs, isDisarmed) => {
    const first = new HostBench([], 1, WATCHDOG_US);
    const bench = left([]);
    first.armedUs = armedUs;
    for (const each of [first, bench]) each.copies = [{ vm: "b", state: "running", identity: "unknown" }];
    first.run(1_200_000);
    first.assign([order({ gated: false })]);
    first.run(500_000);
    const stored = first.done.findLast((step) => step.kind === "save-records") ?? { records: [] };
    bench.state = createVmHostState(bench.state.config, stored, 2, bench.nowUs);
    bench.run(2_000_000);
    expect(watchdog(bench).includes("disarm-watchdog")).toBe(isDisarmed);
  });

  it("continues to be fed if it cannot be disarmed", () => {
    const bench = left([]);
    bench.failing.add("disarm-watchdog");
    bench.run(WATCHDOG_US);
    expect(watchdog(bench).filter((kind) => kind === "feed-watchdog").length).toBeGreaterThanOrEqual(4);
  });
});

describe("a VM whose host has lost its watchdog", () => {
  const lose = (bench: HostBench) => {
    for (const kind of ["feed-watchdog", "adopt-watchdog", "arm-watchdog"] as const) bench.failing.add(kind);
  };

  it("is destroyed while the lease is valid, and the master is told not to rely on a reset", () => {
    const bench = ordered({ gated: false });
    bench.run(500_000);
    expect(bench.copies).toHaveLength(1);
    lose(bench);
    bench.held.add("destroy-instance");
    bench.run(WATCHDOG_US);
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ vm: "a", unguarded: true }]);
    expect(bench.reasons).toContain("WATCHDOG_LOST");
    bench.held.clear();
    bench.run(2_000_000);
    expect(bench.copies).toEqual([]);
    expect(saved(bench)).toMatchObject({ ...GUARANTEE, released: { to: null } });
    expect(bench.reports.at(-1)?.failures).toMatchObject([{ code: "WATCHDOG_MISSING" }]);
  });

  it("is not started if the loss came between its claim and its start", () => {
    const bench = new HostBench([], 1, WATCHDOG_US);
    bench.run(1_200_000);
    bench.assign([{ ...order({ gated: false }), waitUs: 5_000_000 }]);
    bench.run(500_000);
    expect(saved(bench)).toMatchObject({ ...GUARANTEE, released: null });
    lose(bench);
    bench.run(10_000_000);
    expect(bench.kinds()).not.toContain("start-instance");
    expect(saved(bench)?.released).toMatchObject({ to: null });
  });

  it("keeps running when the watchdog can be adopted again at once", () => {
    const bench = ordered({ gated: false });
    bench.run(500_000);
    bench.armedUs = WATCHDOG_US;
    bench.failing.add("feed-watchdog");
    bench.run(3_000_000);
    bench.failing.clear();
    bench.run(WATCHDOG_US);
    expect(bench.copies).toHaveLength(1);
    expect(bench.kinds()).not.toContain("destroy-instance");
    expect(bench.state.watchdog).not.toBeNull();
  });

  it("is not started while the watchdog is being disarmed", () => {
    const bench = ordered({ gated: false });
    bench.run(500_000);
    bench.copies = [];
    bench.held.add("disarm-watchdog");
    bench.assign([{ kind: "stop", vm: "a", placement: OURS }]);
    bench.run(500_000);
    expect(bench.steps.map(({ step }) => step.kind)).toContain("disarm-watchdog");
    bench.done = [];
    bench.assign([{ ...order(GUARANTEE), placement: { term: 1, number: 11 } }]);
    bench.run(500_000);
    expect(bench.kinds()).not.toContain("start-instance");
    bench.held.clear();
    bench.run(500_000);
    const kinds = bench.kinds();
    expect(kinds.indexOf("arm-watchdog")).toBeGreaterThan(-1);
    expect(kinds.indexOf("arm-watchdog")).toBeLessThan(kinds.indexOf("start-instance"));
  });
});

const ON_TIME = instance({ watchdogOnTime: true });

/** Returns a cluster in which node 2 has died with the VM and is fenced. `last` is what it last reported. */
function afterOwnerDied(change: Partial<VmRecord>, last: InstanceReport | null = ON_TIME): MasterBench {
  const master = new MasterBench();
  if (last !== null) {
    master.hosts.set(2, { copies: [last], records: [record({ ...GUARANTEE, ...change })], change: {} });
    master.answer(2);
  }
  master.replica([{ node: 2, record: record({ ...GUARANTEE, ...change }) }]);
  master.members = [1, 3];
  master.fences = [{ node: 2, verdict: "yes", atUs: master.nowUs }];
  return master;
}

const RESET_US = Math.ceil((TOKEN_US + 3 * (WATCHDOG_US + 1_000_000)) * 1.02);

/** Returns the hosts, other than its own, on which the VM is ordered to run. */
function elsewhere(master: MasterBench): NodeId[] {
  return master.runsAt().filter((node) => node !== 2);
}

describe("a VM on a silent host with a watchdog", () => {
  it("starts elsewhere without an operator once the host has certainly been reset and its writes have settled", () => {
    const master = afterOwnerDied({});
    master.advance([1, 3], RESET_US - 200_000);
    expect(master.orderTo(1) ?? master.orderTo(3)).toBeUndefined();
    expect(master.codes).toContain("VM_WAITS_FOR_RESET");
    expect(master.codes).not.toContain("VM_NEEDS_HUMAN");
    master.advance([1, 3], 400_000);
    const given = master.orderTo(1) ?? master.orderTo(3);
    if (given?.kind !== "run") throw new Error("it is not given to anybody");
    expect(given.waitUs).toBeGreaterThan(0);
    expect(given.waitUs).toBeLessThanOrEqual(Math.ceil(SETTLE_US * 1.02));
  });

  it.each([
    ["may reset it only at its second expiry", instance()],
    ["was on time under another placement", { ...ON_TIME, placement: { term: 0, number: 1 } }],
    ["was never reported to this master", null],
  ])("waits for twice each timeout if the watchdog %s", (_, last) => {
    const master = afterOwnerDied({}, last);
    const lateUs = Math.ceil((TOKEN_US + 6 * (WATCHDOG_US + 1_000_000)) * 1.02);
    master.advance([1, 3], lateUs - 200_000);
    expect(elsewhere(master)).toEqual([]);
    master.advance([1, 3], 400_000);
    expect(elsewhere(master)).toHaveLength(1);
  });

  it("waits for an operator if that host still reports it after the reset was due", () => {
    const master = afterOwnerDied({});
    const reported = { copies: [ON_TIME], records: [record(GUARANTEE)], change: {} };
    master.hosts.set(2, reported);
    master.advance([1, 2, 3], RESET_US + 2_000_000);
    expect(elsewhere(master)).toEqual([]);
    expect(master.state.blocked["a"]).toMatchObject({ code: "VM_NEEDS_HUMAN" });
    expect(master.state.blocked["a"]?.message).toMatch(mentioning("watchdog", "reset"));
    master.advance([1, 3], 2 * RESET_US);
    expect(elsewhere(master)).toEqual([]);
  });

  it("starts elsewhere only when that host has not reported it for a token", () => {
    const master = afterOwnerDied({});
    master.hosts.set(2, { copies: [ON_TIME], records: [record(GUARANTEE)], change: {} });
    master.advance([1, 2, 3], RESET_US - 200_000);
    master.advance([1, 3], 600_000);
    expect(elsewhere(master)).toEqual([]);
    master.advance([1, 3], 600_000);
    expect(elsewhere(master)).toHaveLength(1);
  });

  it("waits for an operator if that host last reported its watchdog as lost", () => {
    const master = afterOwnerDied({});
    master.hosts.set(2, {
      copies: [instance({ unguarded: true })],
      records: [record(GUARANTEE)],
      change: {},
    });
    master.advance([1, 2, 3], 300_000);
    master.advance([1, 3], 2 * RESET_US);
    expect(elsewhere(master)).toEqual([]);
    expect(master.state.blocked["a"]).toMatchObject({ code: "VM_NEEDS_HUMAN" });
  });

  it("goes to a host that has such a watchdog, and to no other", () => {
    const master = afterOwnerDied({});
    for (const [node, watchdogUs] of [
      [1, null],
      [3, WATCHDOG_US],
    ] as const)
      master.hosts.set(node, { copies: [], records: [], change: { watchdogUs } });
    master.advance([1, 3], RESET_US + 500_000);
    expect(master.runsAt()).toEqual([3]);
  });

  it("waits for an operator if another host is silent too, which may have been given the VM since", () => {
    const master = afterOwnerDied({});
    master.members = [1];
    master.fences = [2, 3].map((node) => ({ node, verdict: "yes" as const, atUs: master.nowUs }));
    master.advance([1], 2 * RESET_US);
    expect(master.state.blocked["a"]).toMatchObject({ code: "VM_NEEDS_HUMAN", facts: { node: 3 } });
  });

  it("waits for an operator if it has no watchdog guarantee", () => {
    const master = new MasterBench();
    master.replica([{ node: 2, record: record({ gated: false, placement: OLD }) }]);
    master.members = [1, 3];
    master.fences = [{ node: 2, verdict: "yes", atUs: master.nowUs }];
    master.advance([1, 3], 2 * RESET_US);
    expect(master.state.blocked["a"]).toMatchObject({ code: "VM_NEEDS_HUMAN" });
  });
});
