import { parseDocument, printDocument, setWitness } from "@quorate/corosync-conf";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import type { HostFacts } from "../src/plan/inspect/facts.ts";
import { checkCluster, clusterOf, type Member, planChange } from "../src/index.ts";
import { keyOf, runningHosts, stockHost } from "./hosts.ts";

const WITNESS = { id: 3, address: "192.0.2.9", port: 5409, key: keyOf("w") };

/** Two hosts and a witness. `members` are the ones in the view. */
function hostsWith(members: number[]): Map<string, HostFacts> {
  return new Map(
    [...runningHosts(["a", "b"])].map(([name, facts]) => {
      const parsed = parseDocument(facts.memory.document ?? "", "cluster.conf");
      if (!parsed.ok || facts.status === null) throw new Error("the sample is broken");
      const document = printDocument(setWitness(parsed.document, WITNESS));
      const status = { ...facts.status, members };
      return [name, { ...facts, file: document, memory: { ...facts.memory, document }, status }];
    }),
  );
}

function found(hosts: Map<string, HostFacts>): string[] {
  const cluster = clusterOf(hosts);
  if ("isFatal" in cluster) throw new Error(cluster.what);
  const members = cluster.config.nodes.map((node): Member => {
    const [host, facts] = [...hosts].find(([, { nodeEnv }]) => nodeEnv === node.id) ?? ["", null];
    return { node, host, facts, problem: null };
  });
  const findings = checkCluster({ cluster, members, calls: new Map(), plans: [] });
  // These hosts have only one network, which is a note of its own.
  return findings.map(({ remedy }) => remedy).filter((remedy) => !remedy.includes("networks.md"));
}

describe("two hosts and a witness", () => {
  it("tolerate the loss of one, as long as the witness votes", () => {
    expect(found(hostsWith([1, 2, 3]))).toEqual([]);
    expect(found(hostsWith([1, 2]))).toEqual([mentioning("witness", "vote", "quorate status")]);
  });

  it("give a new host a node id that differs from the witness's", () => {
    const hosts = hostsWith([1, 2, 3]).set("d", stockHost(4));
    const { steps } = planChange({ join: { name: "d", prio: null }, leave: null }, hosts);
    expect(steps?.find(({ kind }) => kind === "equip")).toMatchObject({ host: "d", node: 4 });
  });
});
