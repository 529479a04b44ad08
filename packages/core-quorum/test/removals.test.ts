import { describe, expect, it } from "vitest";
import { buildQuorumMessage } from "../src/outgoing.ts";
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

describe("the master", () => {
  const statusOf = (cluster: TestCluster) => buildQuorumMessage(cluster.core(4), cluster.nowUs);

  it("bounds a lost node's lease by the last grants, however late its verdict comes", () => {
    const cluster = ledByFour();
    const { nowUs, nodeLeaseEndUs } = { ...cluster.core(2), nowUs: cluster.nowUs };
    cluster.kill(2);
    cluster.member(8).deafTo.add(4);
    cluster.run(6000);
    cluster.member(8).deafTo.clear();
    cluster.runUntil(() => statusOf(cluster).fences[0]?.verdict === "yes", 10_000);
    const [fence] = statusOf(cluster).fences;
    expect(fence?.leaseEndUs).toBeGreaterThan(nodeLeaseEndUs);
    expect(fence?.leaseEndUs).toBeLessThan(nowUs + 1_100_000);
  });

  it.each([
    [[2], false],
    [[2, 8], true],
  ])("after the silence of %j reports a loss of quorum: %s", (silent, isLost) => {
    const cluster = ledByFour();
    const fromUs = cluster.nowUs;
    for (const node of silent) cluster.kill(node);
    cluster.run(6000);
    cluster.start(...silent);
    cluster.run(5000);
    const { fromUs: reportedFromUs = 0, untilUs = 0 } = statusOf(cluster).outage ?? {};
    expect(reportedFromUs > fromUs - 1_000_000 && untilUs > fromUs + 5_000_000).toBe(isLost);
  });
});
