import type { VmOrder, VmRecord } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { refusalsToUnprotect } from "../src/index.ts";
import { HostBench, OURS, recordAt, running } from "./support/host-bench.ts";
import { instance, MasterBench, record, withRunningVm } from "./support/master-bench.ts";
import { failed } from "./support/model.ts";

const recordOn = (bench: HostBench) => bench.reports.at(-1)?.records[0];
const isEndless = (bench: HostBench) =>
  bench.done.some((step) => step.kind === "renew-gates" && step.open.some(({ endless }) => endless === true));

function requestProtection(bench: HostBench, isProtected: boolean): void {
  bench.input({ kind: "protection", vms: ["a"], protected: isProtected, by: null });
  bench.answerAll();
}

function marked(of: VmRecord | undefined): VmOrder {
  return { kind: "run", vm: "a", placement: OURS, record: of ?? recordAt(OURS), waitUs: 0, marked: true };
}

function unprotected(): HostBench {
  const bench = running();
  requestProtection(bench, false);
  bench.assign([marked(recordOn(bench))]);
  bench.run(500_000);
  return bench;
}

describe("a host that is asked to make a VM unprotected", () => {
  it("opens an endless gate only after the master confirms that the mark is committed, and that is stored", () => {
    const bench = running();
    requestProtection(bench, false);
    bench.run(2_000_000);
    bench.held.add("save-records");
    bench.assign([marked(recordOn(bench))]);
    bench.run(1_000_000);
    expect(isEndless(bench)).toBe(false);
    bench.held.clear();
    bench.run(500_000);
    expect(isEndless(bench)).toBe(true);
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ unprotected: true }]);
  });

  it("does not accept the confirmation of an earlier request for this one", () => {
    const bench = running();
    requestProtection(bench, false);
    const earlier = recordOn(bench);
    requestProtection(bench, true);
    requestProtection(bench, false);
    bench.assign([marked(earlier)]);
    bench.run(1_000_000);
    expect(isEndless(bench)).toBe(false);
  });

  it("abandons the request when the mark is not committed", () => {
    const bench = running();
    requestProtection(bench, false);
    bench.run(9_000_000);
    expect(recordOn(bench)?.unprotected?.stage).toBe("asked");
    bench.run(1_100_000);
    expect(recordOn(bench)?.unprotected).toBeUndefined();
  });

  it("neither pauses the VM nor cuts it off without a quorum, and can be readmitted with it", () => {
    const bench = unprotected();
    bench.done = [];
    bench.run(5_000_000, "out");
    expect(bench.kinds()).toEqual([]);
    expect(bench.clean).toBe(1);
  });

  it("leaves the VM as it finds it after a restart without a quorum", () => {
    const bench = new HostBench([recordOn(unprotected()) ?? recordAt(OURS)], 2);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.open = [{ vm: "a", network: true, storage: true, remainingUs: 10 ** 15 }];
    bench.run(3_000_000, "out");
    expect(bench.kinds()).toEqual([]);
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ unprotected: true, confirmed: false }]);
  });

  it("opens nothing after a reboot, and releases the placement", () => {
    const bench = new HostBench([recordOn(unprotected()) ?? recordAt(OURS)], 2);
    bench.run(3_000_000);
    expect(isEndless(bench)).toBe(false);
    expect(recordOn(bench)).toMatchObject({ released: { to: null } });
    expect(recordOn(bench)?.unprotected).toBeUndefined();
  });

  it("reports the VM as protected only after a renewal has given its gates an end, without closing them", () => {
    const bench = unprotected();
    bench.failing.add("renew-gates");
    requestProtection(bench, true);
    bench.run(3_000_000);
    expect(recordOn(bench)?.unprotected?.stage).toBe("ending");
    bench.failing.clear();
    bench.done = [];
    bench.run(5_000_000);
    expect(recordOn(bench)?.unprotected).toBeUndefined();
    expect(bench.kinds()).not.toContain("shut-gates");
    bench.run(2_000_000, "none");
    expect(bench.kinds()).toContain("pause-instance");
  });

  it("without a quorum, reports the VM as protected only after its writes have settled", () => {
    const bench = unprotected();
    bench.run(3_000_000, "out");
    requestProtection(bench, true);
    bench.run(50_000, "out");
    expect(bench.kinds()).toContain("shut-gates");
    expect(recordOn(bench)?.unprotected?.stage).toBe("ending");
    bench.run(100_000, "out");
    expect(recordOn(bench)?.unprotected).toBeUndefined();
  });

  it("gives the reason for a refusal", () => {
    const bench = running();
    const why = (vm: string, state = bench.state) => refusalsToUnprotect(state, [vm], bench.nowUs).get(vm);
    expect(why("a")).toBeUndefined();
    expect(why("b")).toMatch(mentioning("not", "run"));
    const watched = new HostBench([{ ...recordAt(OURS), vm: "w", gated: false, watchdogUs: 10_000_000 }]);
    const vms = { ...bench.state.vms, ...watched.state.vms };
    expect(why("a", { ...bench.state, vms })).toMatch(mentioning("w", "watchdog"));
    bench.run(2_000_000, "none");
    expect(why("a")).toMatch(mentioning("no quorum"));
    requestProtection(bench, false);
    expect(recordOn(bench)?.unprotected).toBeUndefined();
  });

  it("closes a gate that was left open for a record which is lost", () => {
    const bench = new HostBench([], 2);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.run(2_000_000);
    bench.held.add("reset-storage");
    bench.assign([{ kind: "destroy", vm: "a", owner: 3, forget: false }]);
    bench.run(100_000);
    bench.done = [];
    const [reset] = bench.steps.splice(0);
    bench.input({ kind: "done", id: reset?.id ?? 0, outcome: failed("GATE_OPEN") });
    bench.answerAll();
    expect(bench.kinds()).toEqual(["shut-gates"]);
  });
});

describe("the master of an unprotected VM", () => {
  const FLAGGED = { revision: 2, unprotected: { revision: 2, stage: "open" as const } };

  it("switches no host off for it, and starts it elsewhere only on an operator's confirmation", () => {
    const master = withRunningVm({ ...FLAGGED, gated: false, watchdogUs: undefined }, { devices: [2] });
    master.fence(2);
    master.advance([1, 3], 200_000_000);
    expect([master.blockedFor(), master.asked]).toEqual(["VM_NEEDS_HUMAN", []]);
    master.input({ kind: "confirm-off", node: 2 });
    master.advance([1, 3]);
    expect(master.codes).toContain("VM_PLACED");
  });

  it("does not switch its host off for another VM either", () => {
    const master = withRunningVm(FLAGGED, { devices: [2] });
    const host = master.hosts.get(2);
    host?.copies.push(instance({ vm: "b" }));
    host?.records.push(record({ vm: "b", gated: false }));
    master.advance([1, 2, 3]);
    master.fence(2);
    master.advance([1, 3], 10_000_000);
    expect([master.state.blocked["b"]?.code, master.asked]).toEqual(["VM_NEEDS_HUMAN", []]);
  });

  it("lets a node that was removed from the list block only that VM, until an operator confirms it as off", () => {
    const master = new MasterBench({ nodes: [1, 3] });
    master.members = [1, 3];
    const other = record({ vm: "b", gated: false, released: { to: null } });
    master.hosts.set(1, { copies: [], records: [other], change: {} });
    master.replica([{ node: 2, record: record(FLAGGED) }]);
    master.advance([1, 3], 3_000_000);
    expect(Object.keys(master.state.blocked)).toEqual(["a"]);
    master.input({ kind: "confirm-off", node: 2 });
    master.advance([1, 3], 100_000);
    const order = master.orderTo(1) ?? master.orderTo(3);
    expect(order?.kind === "run" && order.waitUs > 0).toBe(true);
  });

  it("neither moves it nor has it shut down when its host is stopped", () => {
    const master = withRunningVm(FLAGGED);
    Object.assign(master.hosts.get(2) ?? {}, { change: { leaving: true } });
    master.advance([1, 2, 3], 30_000_000);
    expect(master.orderTo(2)?.kind).toBe("run");
  });
});

describe("a released VM", () => {
  const handedBack = { wanted: "undefined", handedBack: { process: "1" } } as const;

  function released(): HostBench {
    const bench = unprotected();
    bench.input({ kind: "define", record: { ...recordAt(OURS), ...handedBack } });
    bench.run(100_000);
    return bench;
  }

  it("is neither protected again nor shut down by its host", () => {
    const bench = released();
    requestProtection(bench, true);
    bench.assign([{ kind: "stop", vm: "a", placement: OURS }]);
    bench.run(1_000_000);
    bench.run(3_000_000, "none");
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ state: "running", unprotected: true }]);
    expect(bench.kinds()).not.toContain("shutdown-instance");
  });

  it("gives up its placement without a failure when its process ends, even without a lease", () => {
    const bench = released();
    bench.copies = [];
    bench.input({ kind: "tool-wait", vm: "a", how: "died" });
    bench.run(5_000_000, "none");
    expect(bench.state.orders).toEqual({});
    expect(bench.reports.at(-1)).toMatchObject({
      copies: [],
      failures: [],
      records: [{ released: { to: null } }],
    });
  });

  it("is not started by a host that has lost its record", () => {
    const bench = new HostBench([]);
    bench.run(1_200_000);
    bench.assign([marked({ ...recordAt(OURS), ...handedBack })]);
    bench.run(1_000_000);
    expect(bench.kinds()).not.toContain("start-instance");
  });

  it("stays with its host, and is placed nowhere after its end", () => {
    const master = withRunningVm();
    const own = record({ ...handedBack, revision: 2 });
    master.hosts.set(2, { copies: [instance()], records: [own], change: {} });
    master.advance([1, 2, 3], 2_000_000);
    expect(master.runsAt()).toEqual([2]);
    master.hosts.set(2, { copies: [], records: [{ ...own, released: { to: null } }], change: {} });
    master.advance([1, 2, 3], 2_000_000);
    expect(master.runsAt()).toEqual([]);
  });
});
