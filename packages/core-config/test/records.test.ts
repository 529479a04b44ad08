import { describe, expect, it } from "vitest";
import { isUnsureOfUnused, unreadRecords } from "../src/records/leading.ts";
import { RecordsBench, running, write } from "./records-bench.ts";

const keysAt = (bench: RecordsBench, id: number) => [
  ...(bench.host(id).state.leading?.committed?.entries.keys() ?? []),
];

function outcomeOf(bench: RecordsBench, id: number, key: string, isOptional = false) {
  const proposal = bench.propose(id, [write(key)], isOptional);
  bench.settle(5, 1_500_000);
  return bench.outcomes.get(proposal);
}

describe("the cluster's records", () => {
  it("are not used until every host has answered", () => {
    const bench = new RecordsBench(3);
    bench.powerOff(3);
    bench.elect(1);
    bench.settle();
    expect(bench.host(1).state.leading).toMatchObject({ isUnused: true, committed: null });
    bench.restart(3);
    bench.elect(1);
    bench.settle();
    expect(outcomeOf(bench, 1, "a")).toBe("committed");
  });

  it("give one of two writes with the same expectation a conflict", () => {
    const bench = running(3);
    const both = [bench.propose(1, [write("a", 0, "x")]), bench.propose(1, [write("a", 0, "y")])];
    bench.settle();
    expect(both.map((id) => bench.outcomes.get(id))).toEqual(["committed", "conflict"]);
  });

  it("change nothing when the master has just lost its quorum and does not know it yet", () => {
    const bench = running(3);
    bench.powerOff(2);
    bench.powerOff(3);
    expect(outcomeOf(bench, 1, "a")).toBe("no-quorum");
    expect(bench.host(1).disk.table?.entries.size).toBe(0);
  });

  it("are read by a new master that missed the write, although no disk takes writes but its own", () => {
    const bench = running(3);
    bench.powerOff(3);
    expect(outcomeOf(bench, 1, "a")).toBe("committed");
    bench.powerOff(1);
    bench.restart(3);
    bench.host(2).isFull = true;
    bench.elect(3);
    bench.settle();
    expect(keysAt(bench, 3)).toEqual(["a"]);
  });

  it("are not taken for unused by one of two hosts that lost its file, before the other has answered", () => {
    const bench = running(2, true);
    outcomeOf(bench, 1, "a");
    bench.loseFile(2);
    bench.elect(2);
    expect(bench.host(2).state.leading).toMatchObject({ isRead: false, isUnused: false });
    bench.settle();
    expect(keysAt(bench, 2)).toEqual(["a"]);
  });

  it("may have been missed by a master whose members do not answer", () => {
    const bench = running(3);
    bench.loseFile(3);
    bench.elect(3);
    bench.powerOff(1);
    bench.powerOff(2);
    bench.settle();
    expect(isUnsureOfUnused(bench.host(3).state)).toBe(true);
    bench.restart(1);
    bench.restart(2);
    bench.settle(5, 3_000_000);
    expect(isUnsureOfUnused(bench.host(3).state)).toBe(false);
  });

  it("do not count a host that lost its file as read", () => {
    const bench = running(3);
    bench.powerOff(3);
    outcomeOf(bench, 1, "a");
    bench.powerOff(1);
    bench.loseFile(2);
    bench.restart(3);
    bench.elect(3);
    bench.settle();
    expect(bench.host(3).state.leading).toMatchObject({ isRead: false, isUnused: false });
    const { state } = bench.host(3);
    expect(unreadRecords(state)).toEqual({ removable: [1] });
    const cluster = state.cluster && { ...state.cluster, members: [1, 2, 3] };
    expect(unreadRecords({ ...state, cluster })).toEqual({ removable: [] });
  });

  it("let no host be removed while the silent ones are a quorum", () => {
    const bench = running(3);
    expect(unreadRecords(bench.host(1).state)).toBeNull();
    bench.powerOff(1);
    bench.elect(3);
    bench.powerOff(2);
    bench.settle();
    expect(unreadRecords(bench.host(3).state)).toEqual({ removable: [] });
  });

  it("commit with the witness through the configuration, and only what an operator asks for", () => {
    const bench = running(2, true);
    expect([outcomeOf(bench, 1, "a"), bench.barriers]).toEqual(["committed", 0]);
    bench.powerOff(1);
    bench.elect(2);
    bench.settle();
    expect([keysAt(bench, 2), bench.barriers]).toEqual([["a"], 0]);
    expect(outcomeOf(bench, 2, "b", true)).toBe("no-quorum");
    expect([outcomeOf(bench, 2, "b"), bench.barriers]).toEqual(["committed", 1]);
  });
});
