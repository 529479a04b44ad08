import { mentioning } from "@quorate/testing";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { HostFacts } from "../src/plan/inspect/facts.ts";
import { type Cluster, evaluateSpec, type Step, stepsLeft } from "../src/index.ts";
import { keyOf, stockHosts, SPEC } from "./hosts.ts";

/** Splits a step into its atomic actions on a host. It may be interrupted between any two. */
function actsOf(step: Step, cluster: Cluster, keys: string): ((facts: HostFacts) => HostFacts)[] {
  const { document } = cluster;
  switch (step.kind) {
    case "install":
      return [(facts) => ({ ...facts, version: "0.1.0" })];
    case "key":
      return [(facts) => ({ ...facts, hostKeys: [{ node: step.node, key: keyOf(step.host) }] })];
    case "prepare":
      return [
        (facts) => ({ ...facts, keys: `${keys}, a part` }),
        (facts) => ({ ...facts, keys }),
        (facts) => ({ ...facts, file: document }),
        (facts) => ({ ...facts, nodeEnv: step.node }),
        (facts) => ({ ...facts, memory: { kind: "none", node: null, document: null, ref: null } }),
        (facts) => ({ ...facts, memory: { kind: "fresh", node: null, document, ref: null } }),
        (facts) => ({ ...facts, memory: { kind: "fresh", node: step.node, document, ref: null } }),
      ];
    case "start":
      return [
        (facts) => ({
          ...facts,
          memory: { ...facts.memory, kind: "used" },
          units: { ...facts.units, quorate: { isThere: true, isActive: true, isEnabled: true } },
        }),
      ];
    case "rings":
    case "restart":
      throw new Error(`a new cluster needs no step ${step.kind}`);
  }
}

/** How many actions each host completes before a round is interrupted. A number beyond a step's length completes it. */
const round = fc.array(fc.integer({ min: 0, max: 8 }), { minLength: 3, maxLength: 3 });

describe("the steps to a cluster", () => {
  it("converge whenever and however often they are interrupted, and never regress", async () => {
    await fc.assert(
      fc.property(fc.array(round, { maxLength: 6 }), (rounds) => {
        const hosts = stockHosts();
        const whole = [8, 8, 8];
        for (const [index, reach] of [...rounds, whole, whole, whole, whole, whole].entries()) {
          const { cluster, findings } = evaluateSpec(SPEC, hosts);
          if (cluster === null) throw new Error(JSON.stringify(findings));
          const [steps = []] = stepsLeft(cluster, hosts);
          for (const [at, step] of steps.entries()) {
            const before = hosts.get(step.host);
            if (before === undefined) throw new Error(`a step for ${step.host}`);
            // A node that has run may have voted.
            if (step.kind === "prepare" && before.memory.kind === "used")
              throw new Error(`${step.host} is made to forget`);
            // No host starts until all hosts are prepared identically.
            if (step.kind === "start")
              expect(new Set([...hosts.values()].map(({ keys }) => keys)).size).toBe(1);
            const acts = actsOf(step, cluster, `keys ${index}`).slice(0, reach[at]);
            hosts.set(
              step.host,
              acts.reduce((facts, act) => act(facts), before),
            );
          }
        }
        const { cluster } = evaluateSpec(SPEC, hosts);
        expect(cluster?.hasBegun).toBe(true);
        expect(cluster === null ? null : stepsLeft(cluster, hosts)).toEqual([]);
        expect(cluster?.config.nodes.map(({ keys }) => keys)).toEqual(
          ["a", "b", "c"].map((host) => [keyOf(host)]),
        );
        expect([...hosts.values()].map(({ memory }) => memory.node)).toEqual([1, 2, 3]);
      }),
      { numRuns: 60 },
    );
  });

  it("are none for a host that has lost its state, because it is not a new host", () => {
    const hosts = stockHosts();
    for (let part = 0; part < 4; part += 1) {
      const { cluster } = evaluateSpec(SPEC, hosts);
      if (cluster === null) throw new Error("nothing stands against it");
      for (const step of stepsLeft(cluster, hosts)[0] ?? []) {
        const facts = actsOf(step, cluster, "keys").reduce(
          (known, act) => act(known),
          hosts.get(step.host) as HostFacts,
        );
        hosts.set(step.host, facts);
      }
    }
    const lost = stockHosts().get("b") as HostFacts;
    hosts.set("b", { ...lost, version: "0.1.0" });
    const { cluster, findings } = evaluateSpec(SPEC, hosts);
    expect(cluster).toBeNull();
    expect(findings.find(({ isFatal }) => isFatal)).toMatchObject({
      host: "b",
      what: mentioning("no state"),
    });
  });
});
