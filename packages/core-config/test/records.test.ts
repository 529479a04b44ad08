import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { RecordsModel, WITNESS } from "./records-model.ts";

const write = (key: string, expected = 0, value = key) => ({ key, expected, value, documents: [] });
const keysAt = (model: RecordsModel, id: number) => [
  ...(model.host(id).state.leading?.committed?.entries.keys() ?? []),
];

function running(hosts: number, hasWitness = false): RecordsModel {
  const model = new RecordsModel(hosts, hasWitness);
  model.elect(1);
  model.settle();
  return model;
}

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

describe.each([
  [3, false],
  [5, false],
  [2, true],
  [4, true],
])("%i hosts (witness: %s) under random faults", (hosts, hasWitness) => {
  it("lose no acknowledged write, commit no refused one, and agree in the end", () => {
    let acknowledged = 0;
    const steps = fc.array(fc.noBias(fc.tuple(fc.nat(99), fc.nat(1023))), { minLength: 400 });
    const check = (all: [number, number][]) => {
      const model = running(hosts, hasWitness);
      const keys = new Map<number, string>();
      // Without the witness a write is on two disks at least, so one of them may be lost.
      let mayLoseFile = !hasWitness;
      for (const [kind, value] of all) {
        const id = (value % hosts) + 1;
        const voters = [...model.voters.keys()].filter((_, at) => ((value >> (at + 3)) & 1) === 1);
        if (kind < 66) model.transmit(value, kind < 4);
        else if (kind < 73) model.pass(value * 500);
        else if (kind < 86) {
          const masters = [...model.hosts].filter(([, host]) => host.isUp && host.state.leading !== null);
          const key = `k${keys.size}`;
          keys.set(model.propose(masters[value % masters.length]?.[0] ?? id, [write(key)]), key);
        } else if (kind < 92) model.elect(id, voters);
        else if (kind < 94) model.powerOff(id);
        else if (kind < 98) model.restart(id);
        else if (kind < 99) model.host(id).isFull = !model.host(id).isFull;
        else if (mayLoseFile) {
          mayLoseFile = false;
          model.loseFile(id);
        }
      }
      for (const [id, host] of model.hosts) {
        host.isFull = false;
        if (!host.isUp) model.restart(id);
      }
      const master = [...model.hosts.keys()].find((id) => model.elect(id)) ?? 0;
      for (const id of model.hosts.keys()) model.follow(id, master);
      model.settle(8, 1_000_000);
      const last = model.host(master).state.leading?.committed ?? null;
      expect(last).not.toBeNull();
      for (const { disk } of model.hosts.values()) expect(disk.table?.entries).toEqual(last?.entries);
      for (const [proposal, key] of keys) {
        const outcome = model.outcomes.get(proposal) ?? "unknown";
        if (outcome === "unknown") continue;
        const later = model.commits.filter(({ term }) => term > (model.terms.get(proposal) ?? 0));
        const isAsSaid = later.every(({ table }) => table.entries.has(key) === (outcome === "committed"));
        expect(isAsSaid, `${key} was answered with ${outcome}`).toBe(true);
        if (outcome === "committed") acknowledged += 1;
      }
    };
    fc.assert(fc.property(steps, check), { seed: 51, numRuns: 600, endOnFailure: true });
    expect(acknowledged).toBeGreaterThan(100);
  });
});
