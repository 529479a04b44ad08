import type { NodeId } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { amnesicState } from "../src/index.ts";
import { makeConfig, refOf, TestCluster } from "./test-cluster.ts";

const NODES = [
  { id: 1, prio: 20 },
  { id: 2, prio: 10 },
];
const HEAD_START_MS = 5000;

function configOf(version: number) {
  return { ...makeConfig(NODES, version), twoNode: { headStartMs: HEAD_START_MS } };
}

/** Hosts 1 and 2, both `met`, with host 1 as master. */
function pair(): TestCluster {
  const cluster = new TestCluster(NODES);
  cluster.start();
  cluster.runUntil(() => cluster.masters()[0] === 1, 4000);
  for (const { id } of NODES) cluster.store(id, 1, configOf(2));
  cluster.runUntil(() => NODES.every(({ id }) => cluster.core(id).durable.other?.is === "met"), 1000);
  cluster.run(2000);
  return cluster;
}

function proofRequest(cluster: TestCluster, node: NodeId) {
  return cluster.member(node).grants.at(-1)?.proveOff;
}

function reportOff(cluster: TestCluster, node: NodeId, askedAtUs = cluster.nowUs): void {
  const other = node === 1 ? 2 : 1;
  cluster.member(node).provedOff = { node: other, askedAtUs };
}

describe("two hosts without a third vote", () => {
  it("the master continues when the other host dies, and commits nothing until that host is proved off", () => {
    const cluster = pair();
    cluster.kill(2);
    for (let ms = 0; ms < 4000; ms += 50) {
      cluster.run(50);
      expect(cluster.masters()).toEqual([1]);
    }
    expect(proofRequest(cluster, 1)).toEqual({ node: 2, cut: true });
    cluster.store(1, 1, configOf(3));
    cluster.run(500);
    expect(cluster.core(1).committed?.version).toBe(2);

    reportOff(cluster, 1);
    cluster.run(200);
    expect(cluster.core(1).committed?.version).toBe(3);
    expect(proofRequest(cluster, 1)).toBeUndefined();
  });

  it("a master that sends no voter state is switched off, however often its membership joins again", () => {
    const cluster = pair();
    cluster.loses = (from) => from === 1;
    for (let second = 0; second < 12; second += 1) {
      cluster.member(2).deafTo.add(1);
      cluster.run(500);
      cluster.member(2).deafTo.delete(1);
      cluster.run(500);
    }
    expect(proofRequest(cluster, 2)).toEqual({ node: 1, cut: true });
  });

  it("a commit that rests on a proof is rolled back when the disk refuses the proof", () => {
    const cluster = pair();
    cluster.kill(2);
    cluster.run(2000);
    cluster.store(1, 1, configOf(3));
    cluster.run(500);
    const saved = cluster.core(1).durable;
    reportOff(cluster, 1);
    cluster.run(200);
    expect(cluster.core(1).committed?.version).toBe(3);
    const hostProblem = { code: "DISK_REFUSED" as const, message: "No space is left.", refusesWrites: true };
    cluster.give(1, { kind: "health", hostProblem, saved });
    expect(cluster.core(1).committed?.version).not.toBe(3);
  });

  it("the slave asks for a proof at once, cuts power later than the master would, and becomes master only with the proof", () => {
    const cluster = pair();
    cluster.kill(1);
    // The request comes a token after the last voter state, which was up to a quarter of a token ago.
    expect(cluster.runUntil(() => proofRequest(cluster, 2)?.cut === false, 2000)).toBeGreaterThan(740);
    expect(cluster.runUntil(() => proofRequest(cluster, 2)?.cut === true, 9000)).toBeGreaterThan(
      HEAD_START_MS,
    );
    cluster.run(5000);
    expect(cluster.masters()).toEqual([]);
    reportOff(cluster, 2);
    cluster.run(200);
    expect(cluster.masters()).toEqual([2]);
  });

  it("an answer that was requested before the last sign of life proves nothing", () => {
    const cluster = pair();
    const earlierUs = cluster.nowUs;
    cluster.run(1000);
    cluster.kill(1);
    cluster.run(3000);
    reportOff(cluster, 2, earlierUs);
    cluster.run(500);
    expect(cluster.masters()).toEqual([]);
    expect(cluster.core(2).durable.other?.is).toBe("met");
  });

  it("a rebooted host waits for the other, and counts again once it has all that was decided without it", () => {
    const cluster = pair();
    cluster.kill(1);
    cluster.run(2000);
    reportOff(cluster, 2);
    cluster.run(500);
    cluster.store(2, 2, configOf(4));
    cluster.run(500);

    cluster.reboot(1);
    cluster.member(1).deafTo.add(2);
    cluster.member(2).deafTo.add(1);
    cluster.start(1);
    // Node 1 learns from its configuration that the two-host rules apply, and reports that it waits.
    cluster.give(1, { kind: "stored", ref: cluster.core(1).durable.stored, from: null, config: configOf(2) });
    cluster.run(12_000);
    expect(proofRequest(cluster, 1)).toBeUndefined();
    expect(cluster.core(1).standBlocker).toMatchObject({
      code: "NO_QUORUM",
      message: expect.stringMatching(/node 2\b.*boot/),
    });
    expect(cluster.masters()).toEqual([2]);

    cluster.member(1).deafTo.clear();
    cluster.member(2).deafTo.clear();
    cluster.run(1000);
    expect(cluster.core(2).durable.other?.is).toBe("off");
    cluster.store(1, 2, configOf(4));
    cluster.run(500);
    expect([1, 2].map((id) => cluster.core(id).durable.other?.is)).toEqual(["met", "met"]);
  });

  it("a master that stops is fenced only when the lease that it gave itself is over", () => {
    const cluster = pair();
    for (const { id } of NODES) cluster.reboot(id);
    cluster.start();
    for (const { id } of NODES) cluster.store(id, 1, configOf(2));
    // Node 2 votes but never learns that node 1 is a member again, so it grants nothing to this boot.
    cluster.runUntil(() => cluster.core(2).durable.follows === 1 && cluster.core(2).durable.term > 1, 6000);
    cluster.member(2).deafTo.add(1);
    cluster.runUntil(() => cluster.core(1).nodeLeaseEndUs > cluster.nowUs, 1000);
    cluster.give(1, { kind: "drain" });
    cluster.runUntil(() => cluster.core(1).wonTerm === null, 200);
    cluster.run(5);
    const leaseEndUs = cluster.core(1).nodeLeaseEndUs;
    cluster.member(2).deafTo.clear();
    cluster.runUntil(() => cluster.codes(2).includes("DECIDES_ALONE"), 500);
    cluster.kill(1);
    cluster.runUntil(() => (cluster.core(2).fencing.get(1)?.fencedAtUs ?? null) !== null, 3000);
    expect(cluster.nowUs).toBeGreaterThanOrEqual(leaseEndUs);
  });

  it("a host that stopped cleanly is not switched off", () => {
    const cluster = pair();
    cluster.give(1, { kind: "drain" });
    cluster.runUntil(() => cluster.masters()[0] === 2, 2000);
    cluster.run(300);
    cluster.kill(1);
    cluster.run(12_000);
    expect(cluster.masters()).toEqual([2]);
    expect(cluster.member(2).grants.some((grant) => grant.proveOff !== undefined)).toBe(false);
  });

  it("no power is cut while automatic failover is off, or by an ineligible host", () => {
    const disarmed = pair();
    disarmed.give(2, { kind: "disarmed", disarmed: true, until: "2100-01-01T00:00:00Z" });
    disarmed.kill(1);
    disarmed.run(12_000);
    expect(proofRequest(disarmed, 2)).toBeUndefined();

    const unable = pair();
    unable.member(2).able = false;
    unable.kill(1);
    unable.run(12_000);
    expect(proofRequest(unable, 2)).toEqual({ node: 1, cut: false });
  });

  it("a host that stalled does not take the stall for the other host's silence", () => {
    const cluster = pair();
    cluster.member(2).busyUntilUs = cluster.nowUs + 20_000_000;
    cluster.run(19_900);
    // The host's other processes wake first, and have not yet read what arrived meanwhile.
    const { report } = cluster.core(2);
    if (report === null) throw new Error("no report yet");
    cluster.give(2, { kind: "report", report: { ...report, stampUs: cluster.nowUs } });
    const peers = [{ node: 1, state: "joined" as const, sinceUs: 0 }];
    cluster.give(2, { kind: "peers", stampUs: cluster.nowUs, peers });
    expect(proofRequest(cluster, 2)).toEqual({ node: 1, cut: false });
    cluster.run(1000);
    expect(proofRequest(cluster, 2)).toBeUndefined();
    expect(cluster.masters()).toEqual([1]);
  });

  it("a host decides without one that has lost its state, which thereby gets its vote back", () => {
    const cluster = pair();
    cluster.kill(2);
    cluster.member(2).durable = amnesicState(configOf(2), refOf(configOf(2), 0), 2);
    cluster.start(2);
    cluster.run(2500);
    expect(cluster.core(1).durable.other?.is).toBe("off");
    for (const version of [2, 3]) {
      cluster.store(1, 1, configOf(version));
      cluster.store(2, 1, configOf(version));
      cluster.run(1000);
    }
    expect(cluster.codes(2)).toContain("READMITTED");
    expect([1, 2].map((id) => cluster.core(id).durable.other?.is)).toEqual(["met", "met"]);
    expect(cluster.masters()).toEqual([1]);
  });

  it("the right to decide alone ends when a third node is added", () => {
    const cluster = pair();
    for (const id of [1, 2]) cluster.store(id, 1, makeConfig([...NODES, { id: 3, prio: 5 }], 3));
    cluster.run(3000);
    expect([1, 2].map((id) => cluster.core(id).durable.other)).toEqual([undefined, undefined]);
    cluster.kill(2);
    cluster.run(2500);
    expect(cluster.masters()).toEqual([]);
  });

  it("a revision that the disk of a host deciding alone refuses is not committed", () => {
    const cluster = pair();
    cluster.kill(1);
    cluster.run(2500);
    reportOff(cluster, 2);
    cluster.runUntil(() => cluster.masters()[0] === 2, 500);
    const saved = cluster.core(2).durable;
    cluster.store(2, 2, configOf(2));
    expect(cluster.core(2).committed?.term).toBe(cluster.core(2).durable.term);
    const hostProblem = { code: "DISK_REFUSED" as const, message: "No space is left.", refusesWrites: true };
    cluster.give(2, { kind: "health", hostProblem, saved });
    expect(cluster.core(2).committed).toBeNull();
  });

  it("a host never decides without one that has not confirmed these rules", () => {
    const cluster = new TestCluster(NODES);
    cluster.start();
    cluster.runUntil(() => cluster.masters()[0] === 1, 4000);
    // Node 2 does not know the `two_node` setting.
    cluster.store(1, 1, configOf(2));
    cluster.store(2, 1, makeConfig(NODES, 2));
    cluster.run(2000);
    cluster.kill(2);
    cluster.run(12_000);
    expect(cluster.masters()).toEqual([]);
    expect(proofRequest(cluster, 1)).toBeUndefined();
  });
});
