import { describe, expect, it } from "vitest";
import { type VmOrder, type VmRecord, refusalsToUnprotect } from "../src/index.ts";
import { Bench, OURS, recordAt, run, running } from "./vm-bench.ts";
import { copy, Desk, OLD, record, standing } from "./vm-desk.ts";
import { failed } from "./vm-model.ts";

const recordOn = (bench: Bench) => bench.reports.at(-1)?.records[0];
const isEndless = (bench: Bench) =>
  bench.done.some((step) => step.kind === "renew-gates" && step.open.some(({ endless }) => endless === true));

function wish(bench: Bench, isProtected: boolean): void {
  bench.input({ kind: "protection", vms: ["a"], protected: isProtected, by: null });
  bench.answerAll();
}

function marked(of: VmRecord | undefined): VmOrder {
  return { kind: "run", vm: "a", placement: OURS, record: of ?? recordAt(OURS), waitUs: 0, marked: true };
}

function unprotected(): Bench {
  const bench = running();
  wish(bench, false);
  bench.say([marked(recordOn(bench))]);
  bench.run(500_000);
  return bench;
}

describe("a host that is asked to make a VM unprotected", () => {
  it("opens an endless gate only after the master confirms that all hosts have the mark, and that is stored", () => {
    const bench = running();
    wish(bench, false);
    bench.run(2_000_000);
    bench.held.add("save-records");
    bench.say([marked(recordOn(bench))]);
    bench.run(1_000_000);
    expect(isEndless(bench)).toBe(false);
    bench.held.clear();
    bench.run(500_000);
    expect(isEndless(bench)).toBe(true);
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ unprotected: true }]);
  });

  it("does not accept the confirmation of an earlier request for this one", () => {
    const bench = running();
    wish(bench, false);
    const earlier = recordOn(bench);
    wish(bench, true);
    wish(bench, false);
    bench.say([marked(earlier)]);
    bench.run(1_000_000);
    expect(isEndless(bench)).toBe(false);
  });

  it("abandons the request when not all hosts store the mark", () => {
    const bench = running();
    wish(bench, false);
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
    const bench = new Bench([recordOn(unprotected()) ?? recordAt(OURS)], 2);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.open = [{ vm: "a", network: true, storage: true, remainingUs: 10 ** 15 }];
    bench.run(3_000_000, "out");
    expect(bench.kinds()).toEqual([]);
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ unprotected: true, confirmed: false }]);
  });

  it("opens nothing after a reboot, and releases the placement", () => {
    const bench = new Bench([recordOn(unprotected()) ?? recordAt(OURS)], 2);
    bench.run(3_000_000);
    expect(isEndless(bench)).toBe(false);
    expect(recordOn(bench)).toMatchObject({ released: { to: null } });
    expect(recordOn(bench)?.unprotected).toBeUndefined();
  });

  it("reports the VM as protected only after a renewal has given its gates an end, without closing them", () => {
    const bench = unprotected();
    bench.failing.add("renew-gates");
    wish(bench, true);
    bench.run(3_000_000);
    expect(recordOn(bench)?.unprotected?.stage).toBe("ending");
    bench.failing.clear();
    bench.done = [];
    bench.run(5_000_000);
    expect(recordOn(bench)?.unprotected).toBeUndefined();
    expect(bench.kinds()).not.toContain("shut-gates");
    bench.run(2_000_000, "none");
    expect(bench.kinds()).toContain("pause-copy");
  });

  it("without a quorum, reports the VM as protected only after its writes have settled", () => {
    const bench = unprotected();
    bench.run(3_000_000, "out");
    wish(bench, true);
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
    expect(why("b")).toMatch(/does not run/);
    const watched = new Bench([{ ...recordAt(OURS), vm: "w", gated: false, watchdogUs: 10_000_000 }]);
    const vms = { ...bench.state.vms, ...watched.state.vms };
    expect(why("a", { ...bench.state, vms })).toMatch(/^w counts on this host's watchdog/);
    bench.run(2_000_000, "none");
    expect(why("a")).toMatch(/no quorum/);
    wish(bench, false);
    expect(recordOn(bench)?.unprotected).toBeUndefined();
  });

  it("closes a gate that was left open for a record which is lost", () => {
    const bench = new Bench([], 2);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.run(2_000_000);
    bench.held.add("reset-storage");
    bench.say([{ kind: "destroy", vm: "a", owner: 3, forget: false }]);
    bench.run(100_000);
    bench.done = [];
    const [reset] = bench.steps.splice(0);
    bench.input({ kind: "done", id: reset?.id ?? 0, outcome: failed("GATE_OPEN") });
    bench.answerAll();
    expect(bench.kinds()).toEqual(["shut-gates"]);
  });

  it("keeps another host's mark until a master removes it", () => {
    const bench = running();
    const mark = { vm: "b", node: 3, placement: OLD, revision: 4 };
    bench.say([run()], { marks: { add: [mark], remove: [] } });
    bench.say([run()]);
    bench.say([run()], { marks: { add: [], remove: [{ ...mark, revision: 2 }] } });
    expect(bench.reports.at(-1)?.marks).toEqual([mark]);
    bench.say([run()], { marks: { add: [], remove: [mark] } });
    expect(bench.reports.at(-1)?.marks).toBeUndefined();
  });
});

describe("the master of an unprotected VM", () => {
  const FLAGGED = { revision: 2, unprotected: { revision: 2, stage: "open" as const } };
  const MARK = { vm: "a", node: 2, placement: OLD, revision: 2 };
  const store = (desk: Desk, nodes: number[]) => {
    for (const node of nodes) Object.assign(desk.hosts.get(node) ?? {}, { change: { marks: [MARK] } });
    desk.go([1, 2, 3]);
  };

  it("has every host store the mark before it confirms that to the owner", () => {
    const desk = standing({ ...FLAGGED, unprotected: { revision: 2, stage: "asked" } });
    expect(desk.statements.get(3)?.marks).toEqual({ add: [MARK], remove: [] });
    store(desk, [1, 2]);
    expect(desk.orderTo(2)).not.toHaveProperty("marked");
    store(desk, [3]);
    expect(desk.orderTo(2)).toMatchObject({ marked: true });
  });

  it("switches no host off for it, and starts it elsewhere only on an operator's confirmation", () => {
    const desk = standing({ ...FLAGGED, gated: false, watchdogUs: undefined }, { devices: [2] });
    desk.fence(2);
    desk.go([1, 3], 200_000_000);
    expect([desk.blockedFor(), desk.asked]).toEqual(["VM_NEEDS_HUMAN", []]);
    desk.input({ kind: "confirm-off", node: 2 });
    desk.go([1, 3]);
    expect(desk.codes).toContain("VM_PLACED");
  });

  it("does not switch its host off for another VM either", () => {
    const desk = standing(FLAGGED, { devices: [2] });
    const host = desk.hosts.get(2);
    host?.copies.push(copy({ vm: "b" }));
    host?.records.push(record({ vm: "b", gated: false }));
    desk.go([1, 2, 3]);
    desk.fence(2);
    desk.go([1, 3], 10_000_000);
    expect([desk.state.blocked["b"]?.code, desk.asked]).toEqual(["VM_NEEDS_HUMAN", []]);
  });

  it("lets a node that was removed from the list block only that VM, until an operator confirms it as off", () => {
    const desk = new Desk({ nodes: [1, 3] });
    desk.members = [1, 3];
    const other = record({ vm: "b", gated: false, released: { to: null } });
    desk.hosts.set(1, { copies: [], records: [other], change: { marks: [MARK] } });
    desk.replica([{ node: 2, record: record(FLAGGED) }]);
    desk.go([1, 3], 3_000_000);
    expect(Object.keys(desk.state.blocked)).toEqual(["a"]);
    desk.input({ kind: "confirm-off", node: 2 });
    desk.go([1, 3], 100_000);
    const order = desk.orderTo(1) ?? desk.orderTo(3);
    expect(order?.kind === "run" && order.waitUs > 0).toBe(true);
  });

  it("relies on its own host's mark when it knows only an older record", () => {
    const desk = new Desk();
    desk.hosts.set(1, { copies: [], records: [], change: { marks: [MARK] } });
    desk.fence(2);
    desk.replica([{ node: 2, record: record() }]);
    desk.go([1, 3], 5_000_000);
    expect([desk.blockedFor(), desk.runsAt()]).toEqual(["VM_NEEDS_HUMAN", []]);
  });

  it("has the marks removed when a newer record has ended them", () => {
    const desk = standing(FLAGGED);
    store(desk, [1, 2, 3]);
    desk.hosts.set(2, { copies: [copy()], records: [record({ revision: 3 })], change: {} });
    desk.go([1, 2, 3]);
    expect(desk.statements.get(3)?.marks).toEqual({ add: [], remove: [MARK] });
  });

  it("neither moves it nor has it shut down when its host is stopped", () => {
    const desk = standing(FLAGGED);
    Object.assign(desk.hosts.get(2) ?? {}, { change: { leaving: true } });
    desk.go([1, 2, 3], 30_000_000);
    expect(desk.orderTo(2)?.kind).toBe("run");
  });
});
