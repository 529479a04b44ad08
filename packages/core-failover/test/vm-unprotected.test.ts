import { describe, expect, it } from "vitest";
import { type VmOrder, type VmRecord, whyNotUnprotected } from "../src/index.ts";
import { Bench, OURS, recordAt, run, running } from "./vm-bench.ts";
import { copy, Desk, OLD, record, standing } from "./vm-desk.ts";

const recordOn = (bench: Bench) => bench.reports.at(-1)?.records[0];
const isEndless = (bench: Bench) =>
  bench.done.some((step) => step.kind === "renew-gates" && step.open.some(({ endless }) => endless === true));

function wish(bench: Bench, isProtected: boolean): void {
  bench.input({ kind: "protection", vm: "a", protected: isProtected, by: null });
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

describe("a host that is to leave a machine unprotected", () => {
  it("opens without an end only on the master's word that all have the mark, and with that on its own disk", () => {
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

  it("takes no word on an earlier order for one on this", () => {
    const bench = running();
    wish(bench, false);
    const earlier = recordOn(bench);
    wish(bench, true);
    wish(bench, false);
    bench.say([marked(earlier)]);
    bench.run(1_000_000);
    expect(isEndless(bench)).toBe(false);
  });

  it("gives the order up when not all hosts store the mark", () => {
    const bench = running();
    wish(bench, false);
    bench.run(9_000_000);
    expect(recordOn(bench)?.unprotected?.stage).toBe("asked");
    bench.run(1_100_000);
    expect(recordOn(bench)?.unprotected).toBeUndefined();
  });

  it("neither pauses it nor cuts it off without a quorum, and is taken back with it", () => {
    const bench = unprotected();
    bench.done = [];
    bench.run(5_000_000, "out");
    expect(bench.kinds()).toEqual([]);
    expect(bench.clean).toBe(1);
  });

  it("leaves it as it finds it after a restart without a quorum", () => {
    const bench = new Bench([recordOn(unprotected()) ?? recordAt(OURS)], 2);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.open = [{ vm: "a", network: true, storage: true, remainingUs: 10 ** 15 }];
    bench.run(3_000_000, "out");
    expect(bench.kinds()).toEqual([]);
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ unprotected: true, confirmed: false }]);
  });

  it("opens nothing after a boot, and says that it is over", () => {
    const bench = new Bench([recordOn(unprotected()) ?? recordAt(OURS)], 2);
    bench.run(3_000_000);
    expect(isEndless(bench)).toBe(false);
    expect(recordOn(bench)).toMatchObject({ released: { to: null } });
    expect(recordOn(bench)?.unprotected).toBeUndefined();
  });

  it("calls it protected only when a renewal has given its gates an end, and never shuts them for that", () => {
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

  it("without a quorum, calls it protected only when what it had sent has settled", () => {
    const bench = unprotected();
    bench.run(3_000_000, "out");
    wish(bench, true);
    bench.run(50_000, "out");
    expect(bench.kinds()).toContain("shut-gates");
    expect(recordOn(bench)?.unprotected?.stage).toBe("ending");
    bench.run(100_000, "out");
    expect(recordOn(bench)?.unprotected).toBeUndefined();
  });

  it("says what stands against it", () => {
    const bench = running();
    expect(whyNotUnprotected(bench.state, "a", bench.nowUs)).toBeNull();
    expect(whyNotUnprotected(bench.state, "b", bench.nowUs)).toMatch(/does not run/);
    bench.run(2_000_000, "none");
    expect(whyNotUnprotected(bench.state, "a", bench.nowUs)).toMatch(/no quorum/);
    wish(bench, false);
    expect(recordOn(bench)?.unprotected).toBeUndefined();
  });

  it("keeps a mark of another host's until a master names it as ended", () => {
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

describe("the master of an unprotected machine", () => {
  const FLAGGED = { revision: 2, unprotected: { revision: 2, stage: "open" as const } };
  const MARK = { vm: "a", node: 2, placement: OLD, revision: 2 };
  const store = (desk: Desk, nodes: number[]) => {
    for (const node of nodes) Object.assign(desk.hosts.get(node) ?? {}, { change: { marks: [MARK] } });
    desk.go([1, 2, 3]);
  };

  it("has every host store the mark before he says so", () => {
    const desk = standing({ ...FLAGGED, unprotected: { revision: 2, stage: "asked" } });
    expect(desk.statements.get(3)?.marks).toEqual({ add: [MARK], remove: [] });
    store(desk, [1, 2]);
    expect(desk.orderTo(2)).not.toHaveProperty("marked");
    store(desk, [3]);
    expect(desk.orderTo(2)).toMatchObject({ marked: true });
  });

  it("has nobody switched off for it, and starts it elsewhere only on an operator's word", () => {
    const desk = standing({ ...FLAGGED, gated: false, watchdogUs: undefined }, { devices: [2] });
    desk.fence(2);
    desk.go([1, 3], 200_000_000);
    expect([desk.blockedFor(), desk.asked]).toEqual(["VM_NEEDS_HUMAN", []]);
    desk.input({ kind: "confirm-off", node: 2 });
    desk.go([1, 3]);
    expect(desk.codes).toContain("VM_PLACED");
  });

  it("goes by his own host's mark where he knows an older record only", () => {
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
