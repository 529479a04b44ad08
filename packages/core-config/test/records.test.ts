import { describe, expect, it } from "vitest";
import { isUnsureOfUnused, unreadRecords } from "../src/records/leading.ts";
import { RecordsModel, running, WITNESS, write } from "./records-model.ts";

const keysAt = (model: RecordsModel, id: number) => [
  ...(model.host(id).state.leading?.committed?.entries.keys() ?? []),
];

function outcomeOf(model: RecordsModel, id: number, key: string, isOptional = false) {
  const proposal = model.propose(id, [write(key)], isOptional);
  model.settle(5, 1_500_000);
  return model.outcomes.get(proposal);
}

describe("the cluster's records", () => {
  it("are not used until every host has answered", () => {
    const model = new RecordsModel(3, false);
    model.powerOff(3);
    model.elect(1);
    model.settle();
    expect(model.host(1).state.leading).toMatchObject({ isUnused: true, committed: null });
    model.restart(3);
    model.elect(1);
    model.settle();
    expect(outcomeOf(model, 1, "a")).toBe("committed");
  });

  it("give one of two writes with the same expectation a conflict", () => {
    const model = running(3);
    const both = [model.propose(1, [write("a", 0, "x")]), model.propose(1, [write("a", 0, "y")])];
    model.settle();
    expect(both.map((id) => model.outcomes.get(id))).toEqual(["committed", "conflict"]);
  });

  it("change nothing when the master has just lost its quorum and does not know it yet", () => {
    const model = running(3);
    model.powerOff(2);
    model.powerOff(3);
    expect(outcomeOf(model, 1, "a")).toBe("no-quorum");
    expect(model.host(1).disk.table?.entries.size).toBe(0);
  });

  it("are read by a new master that missed the write, although no disk takes writes but its own", () => {
    const model = running(3);
    model.powerOff(3);
    expect(outcomeOf(model, 1, "a")).toBe("committed");
    model.powerOff(1);
    model.restart(3);
    model.host(2).isFull = true;
    model.elect(3);
    model.settle();
    expect(keysAt(model, 3)).toEqual(["a"]);
  });

  it("are not taken for unused by one of two hosts that lost its file, before the other has answered", () => {
    const model = running(2, true);
    outcomeOf(model, 1, "a");
    model.loseFile(2);
    model.elect(2);
    expect(model.host(2).state.leading).toMatchObject({ isRead: false, isUnused: false });
    model.settle();
    expect(keysAt(model, 2)).toEqual(["a"]);
  });

  it("may have been missed by a master whose members do not answer", () => {
    const model = running(3);
    model.loseFile(3);
    model.elect(3);
    model.powerOff(1);
    model.powerOff(2);
    model.settle();
    expect(isUnsureOfUnused(model.host(3).state)).toBe(true);
    model.restart(1);
    model.restart(2);
    model.settle(5, 3_000_000);
    expect(isUnsureOfUnused(model.host(3).state)).toBe(false);
  });

  it("do not count a host that lost its file as read", () => {
    const model = running(3);
    model.powerOff(3);
    outcomeOf(model, 1, "a");
    model.powerOff(1);
    model.loseFile(2);
    model.restart(3);
    model.elect(3);
    model.settle();
    expect(model.host(3).state.leading).toMatchObject({ isRead: false, isUnused: false });
    const { state } = model.host(3);
    expect(unreadRecords(state)).toEqual({ removable: [1] });
    const cluster = state.cluster && { ...state.cluster, members: [1, 2, 3] };
    expect(unreadRecords({ ...state, cluster })).toEqual({ removable: [] });
  });

  it("let no host be removed while the silent ones are a quorum", () => {
    const model = running(3);
    expect(unreadRecords(model.host(1).state)).toBeNull();
    model.powerOff(1);
    model.elect(3);
    model.powerOff(2);
    model.settle();
    expect(unreadRecords(model.host(3).state)).toEqual({ removable: [] });
  });

  it("commit with the witness through the configuration, and only what an operator asks for", () => {
    const model = running(2, true);
    expect([outcomeOf(model, 1, "a"), model.barriers]).toEqual(["committed", 0]);
    model.powerOff(1);
    model.elect(2, [WITNESS]);
    model.settle();
    expect([keysAt(model, 2), model.barriers]).toEqual([["a"], 0]);
    expect(outcomeOf(model, 2, "b", true)).toBe("no-quorum");
    expect([outcomeOf(model, 2, "b"), model.barriers]).toEqual(["committed", 1]);
    model.powerOff(2);
    model.restart(1);
    expect(model.elect(1, [WITNESS])).toBe(false);
  });
});
