import { readClusterConfig } from "@quorate/corosync-conf";
import { mentioning } from "@quorate/testing";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { HostFacts } from "../src/plan/inspect/facts.ts";
import { planRecovery, type RecoveryStep } from "../src/index.ts";
import { keyOf, runningHosts } from "./hosts.ts";

const OFF = { isThere: true, isActive: false, isEnabled: false };
const ON = { isThere: true, isActive: true, isEnabled: true };

/** The two survivors of five hosts, without a master. The second has the newest configuration. */
function left(): Map<string, HostFacts> {
  const hosts = runningHosts(["a", "b", "c", "d", "e"]);
  return new Map(
    ["a", "b"].map((name, index) => {
      const facts = hosts.get(name);
      if (facts?.status === undefined || facts.status === null) throw new Error(name);
      const ref = { term: 7, version: 3 + index, digest: String(index).repeat(64) };
      const status = { ...facts.status, leader: null, members: [index + 1], heard: [ref] };
      return [name, { ...facts, memory: { ...facts.memory, ref }, status }];
    }),
  );
}

function planOf(hosts: Map<string, HostFacts>) {
  const recovery = planRecovery(hosts);
  if ("isFatal" in recovery) throw new Error(recovery.what);
  return recovery;
}

function actsOf(step: RecoveryStep, facts: HostFacts): Partial<HostFacts>[] {
  const { memory, units } = facts;
  switch (step.kind) {
    case "stop":
      return [{ units: { ...units, quorate: OFF }, status: null }];
    case "prepare": {
      const ref = { term: 0, version: 5, digest: "d".repeat(64) };
      return [{ file: step.document }, { memory: { ...memory, document: step.document, ref } }];
    }
    case "start": {
      // A new master immediately writes a new config revision.
      const document = `${memory.document}# of the new master\n`;
      const ref = { term: 1008, version: 6, digest: "e".repeat(64) };
      return [{ units: { ...units, quorate: ON }, memory: { ...memory, document, ref } }];
    }
  }
}

describe("the recovery of a cluster", () => {
  it("continues with the newest configuration, in which the lost nodes have no vote", () => {
    const { ref, lost, gone, steps } = planOf(left());
    expect({ ref: ref?.version, lost, gone: gone.map(({ id }) => id) }).toEqual({
      ref: 4,
      lost: null,
      gone: [3, 4, 5],
    });
    expect(steps.map(([step]) => step?.kind)).toEqual(["stop", "prepare", "start"]);
    const prepared = steps[1]?.[0];
    const read = readClusterConfig(prepared?.kind === "prepare" ? prepared.document : "", "x");
    expect(read.ok && read.config.nodes.map(({ votes }) => votes)).toEqual([1, 1, 0, 0, 0]);
    expect(read.ok && read.config.quorumVotes).toBe(2);
  });

  it("lets a host that has lost its own key use the common key", () => {
    const hosts = left();
    hosts.set("b", { ...(hosts.get("b") as HostFacts), hostKeys: [] });
    const prepared = planOf(hosts).steps[1]?.[0];
    const read = readClusterConfig(prepared?.kind === "prepare" ? prepared.document : "", "x");
    expect(read.ok && read.config.nodes.slice(0, 2).map(({ keys }) => keys)).toEqual([
      [keyOf("a")],
      undefined,
    ]);
  });

  it("finishes however often it is interrupted, and never discards the new cluster's promises", async () => {
    const round = fc.array(fc.nat({ max: 2 }), { minLength: 2, maxLength: 2 });
    await fc.assert(
      fc.property(fc.array(round, { maxLength: 8 }), (rounds) => {
        const hosts = left();
        let hasBegun = false;
        for (const reach of [...rounds, [9, 9], [9, 9], [9, 9]]) {
          const [steps = []] = planOf(hosts).steps;
          for (const [at, step] of steps.entries()) {
            const facts = hosts.get(step.host);
            if (facts === undefined) throw new Error(step.host);
            if (step.kind !== "start") expect(hasBegun).toBe(false);
            const acts = actsOf(step, facts).slice(0, reach[at]);
            hosts.set(step.host, Object.assign({}, facts, ...acts) as HostFacts);
            hasBegun ||= step.kind === "start" && acts.length > 0;
          }
        }
        expect(planOf(hosts).steps).toEqual([]);
        for (const { memory } of hosts.values()) expect(memory.document).toContain("of the new master");
      }),
      { numRuns: 50 },
    );
  });

  it("is refused while there is a quorum", () => {
    const hosts = runningHosts();
    hosts.delete("c");
    expect(planRecovery(hosts)).toMatchObject({
      isFatal: true,
      what: mentioning("quorum"),
    });
  });
});
