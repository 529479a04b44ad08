import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { running, write } from "./records-model.ts";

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
      // Without a witness every write is on at least two disks, so one of them may be lost.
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
        const matchesOutcome = later.every(
          ({ table }) => table.entries.has(key) === (outcome === "committed"),
        );
        expect(matchesOutcome, `${key} was answered with ${outcome}`).toBe(true);
        if (outcome === "committed") acknowledged += 1;
      }
    };
    fc.assert(fc.property(steps, check), { numRuns: 600, endOnFailure: true });
    expect(acknowledged).toBeGreaterThan(100);
  });
});
