import { describe, expect, it } from "vitest";
import { absenceOf } from "../src/removals.ts";
import { ledByFour, type TestCluster } from "./test-cluster.ts";

/** Node 2 is silent, and the master has removed it from the view. */
function withoutTwo(): TestCluster {
  const cluster = ledByFour();
  cluster.kill(2);
  cluster.runUntil(() => cluster.core(4).removals.has(2), 5000);
  return cluster;
}

const isGone = (cluster: TestCluster) => absenceOf(cluster.core(4), 2).gone === true;

describe("a node that the master has removed", () => {
  it("may still come back with its VMs while it is merely silent", () => {
    expect(isGone(withoutTwo())).toBe(false);
  });

  it("is gone if it announced that it is leaving", () => {
    const cluster = withoutTwo();
    const { nowUs } = cluster;
    const peers = [
      { node: 2, state: "left" as const, sinceUs: nowUs },
      { node: 8, state: "joined" as const, sinceUs: 0 },
    ];
    cluster.give(4, { kind: "peers", stampUs: nowUs, peers, patience: 1, networks: [] });
    expect(isGone(cluster)).toBe(true);
  });

  it("is gone once it is heard after a reboot", () => {
    const cluster = withoutTwo();
    cluster.reboot(2);
    cluster.start(2);
    cluster.runUntil(() => isGone(cluster), 5000);
    expect(cluster.core(4).removals.has(2)).toBe(true);
  });
});
