import { describe, expect, test } from "vitest";
import { ownEligibility } from "../src/election.ts";
import { buildQuorumMessage } from "../src/outgoing.ts";
import { amnesicState, isSilenceProved, needsInboxBarrier, stepQuorum } from "../src/index.ts";
import { makeConfig, refOf, TestCluster } from "./test-cluster.ts";

const nodes = [
  { id: 1, prio: 30 },
  { id: 2, prio: 20 },
  { id: 3, prio: 10 },
];

function settled(): TestCluster {
  const cluster = new TestCluster(nodes);
  cluster.start();
  cluster.runUntil(() => cluster.masters().length === 1, 4000);
  for (const { id } of nodes) cluster.store(id, 1, cluster.config);
  cluster.run(1500);
  return cluster;
}

/** Each test covers a bug that was found and fixed. */
describe("regressions", () => {
  test("a member that never stored a change of votes gets no grants, so the old quorum cannot keep its lease alive", () => {
    const cluster = settled();
    const heavier = makeConfig(
      [
        { id: 1, prio: 30, votes: 3 },
        { id: 2, prio: 20 },
        { id: 3, prio: 10 },
      ],
      2,
    );
    for (const id of [1, 2]) cluster.store(id, 1, heavier);
    cluster.run(1500);
    expect(cluster.core(1).durable.jointWith).toEqual([]);
    cluster.member(1).deafTo = new Set([2, 3]);
    cluster.member(2).deafTo = new Set([1]);
    cluster.member(3).deafTo = new Set([1]);
    cluster.runUntil(() => cluster.codes(1).filter((code) => code === "NODE_FENCED").length === 2, 4000);
    expect(cluster.core(3).nodeLeaseEndUs).toBeLessThan(cluster.nowUs);
    expect(cluster.core(2).nodeLeaseEndUs).toBeLessThan(cluster.nowUs);
  });

  test("an actuator that missed the newest grant gets the grant and the status at once, and any other when they are due", () => {
    const cluster = settled();
    const core = cluster.core(1);
    const { report } = core;
    if (report === null) throw new Error("node 1 has no report");
    const sentAfter = (known: { term: number; generation: number }) => {
      cluster.nowUs += 1;
      const input = { kind: "report", report: { ...report, ...known, stampUs: cluster.nowUs } } as const;
      const { effects } = stepQuorum(core, { ...input, drainedUs: cluster.nowUs }, cluster.nowUs);
      return effects.map(({ kind }) => kind).filter((kind) => kind === "grant" || kind === "quorum");
    };
    const { term, generation } = core.durable;
    expect(sentAfter({ term, generation })).toEqual([]);
    expect(sentAfter({ term, generation: generation - 1 })).toEqual(["grant", "quorum"]);
    expect(sentAfter({ term: 0, generation: 0 })).toEqual(["grant", "quorum"]);
    expect(sentAfter({ term, generation })).toEqual([]);
  });

  test("a master that was frozen hands over for a silent actuator only after reading its inbox, and checks that at once", () => {
    const cluster = settled();
    let core = cluster.core(1);
    const heardAtUs = core.report?.stampUs ?? 0;
    // The peers and the lease are fresh. Only the actuator's reports have not been read yet.
    const nowUs = heardAtUs + 1_100_000;
    for (const peer of core.peers.values()) peer.receivedAtUs = nowUs - 1000;
    core.masterLeaseEndUs = nowUs + 900_000;
    const readUntil = (drainedUs: number) => {
      const { state, reasons } = stepQuorum(core, { kind: "tick", drainedUs }, nowUs);
      core = state;
      return reasons.map(({ code }) => code);
    };
    expect(readUntil(heardAtUs + 1_000_000)).not.toContain("NO_ACTUATOR");
    expect(needsInboxBarrier(core, nowUs)).toBe(true);
    expect(isSilenceProved(core, heardAtUs + 1_000_000, nowUs)).toBe(true);
    expect(readUntil(nowUs)).toContain("NO_ACTUATOR");
    expect(isSilenceProved(core, nowUs, nowUs + 1)).toBe(false);
  });

  test("a master that raises its term is master of the old term until its followers have voted", () => {
    const cluster = settled();
    const { term } = cluster.core(1).durable;
    const voterState = cluster.member(2).ballots.at(-1);
    if (voterState === undefined) throw new Error("node 2 has sent nothing");
    const name = { ...voterState.name, atUs: voterState.name.atUs + 50 };
    cluster.nowUs += 1000;
    cluster.give(1, {
      kind: "heard",
      ballot: { ...voterState, name, term: term + 4, follows: 2 },
      receivedAtUs: cluster.nowUs,
      stateSinceUs: 0,
    });
    expect(cluster.core(1).durable.term).toBe(term + 5);
    const sent = buildQuorumMessage(cluster.core(1), cluster.nowUs);
    expect([sent.role, sent.term]).toEqual(["master", term]);
    cluster.run(50);
    expect(cluster.core(1).wonTerm).toBe(term + 5);
  });

  test("voter states from before a loss of state do not readmit a node", () => {
    const cluster = settled();
    const old = structuredClone(cluster.member(1).ballots.at(-1));
    cluster.kill(3);
    cluster.member(3).durable = amnesicState(cluster.config, refOf(cluster.config, 0), 3);
    cluster.start(3);
    cluster.run(1100);
    if (old === undefined) throw new Error("node 1 has sent nothing");
    cluster.kill(1);
    cluster.kill(2);
    cluster.run(1100);
    const { term } = old;
    for (const version of [1, 2]) {
      const config = makeConfig(nodes, version);
      const name = { ...old.name, atUs: cluster.nowUs };
      cluster.nowUs += 1000;
      cluster.give(3, {
        kind: "heard",
        ballot: { ...old, name, committed: refOf(config, term), stored: refOf(config, term) },
        receivedAtUs: cluster.nowUs,
        stateSinceUs: 0,
      });
      cluster.give(3, { kind: "stored", ref: refOf(config, term), from: 1, config });
      cluster.run(50);
    }
    expect(cluster.core(3).durable.amnesic).toBe(true);
  });

  test("when the service is broken everywhere, the mastership visits each node once and then stays", () => {
    const cluster = settled();
    for (const member of cluster.members.values()) member.inability = "SERVICE_FAILED";
    const masters: number[] = [];
    for (let second = 0; second < 200; second += 1) {
      const [master] = cluster.masters();
      if (master !== undefined && masters.at(-1) !== master) masters.push(master);
      // The master is ineligible for half of the time, and every node is eligible again after it has handed over.
      for (const { id } of nodes) cluster.member(id).able = id !== master || second % 10 < 5;
      cluster.run(1000);
    }
    expect(masters).toEqual([1, 2, 3]);
  });

  test("a node that is still stopping its service becomes master when no other can", () => {
    const cluster = new TestCluster([
      { id: 1, prio: 100 },
      { id: 2, prio: 0 },
      { id: 3, prio: 0 },
    ]);
    cluster.start();
    cluster.runUntil(() => cluster.masters()[0] === 1, 3000);
    for (const id of [2, 3]) cluster.member(id).deafTo.add(1);
    cluster.run(2500);
    Object.assign(cluster.member(1), { able: false, inability: "SERVICE_STOPPING" });
    for (const id of [2, 3]) cluster.member(id).deafTo.clear();
    cluster.runUntil(() => cluster.masters()[0] === 1, 6000);
  });

  test("a master whose disk lost a stored revision hands over, and stays master when no other node can take over", () => {
    const cluster = settled();
    const [master = 0] = cluster.masters();
    const { config } = cluster;
    cluster.core(master).durable.stored = { ...cluster.core(master).durable.stored, version: 5 };
    cluster.give(master, { kind: "stored", ref: { ...refOf(config, 0), version: 0 }, from: null, config });
    expect(ownEligibility(cluster.core(master), cluster.nowUs).code).toBe("REGISTER_BEHIND");
    cluster.runUntil(() => cluster.masters().length === 1 && cluster.masters()[0] !== master, 3000);
    const alone = settled();
    const [only = 0] = alone.masters();
    for (const member of alone.members.values()) member.able = member.id === only;
    alone.run(1000);
    alone.core(only).durable.stored = { ...alone.core(only).durable.stored, version: 5 };
    alone.give(only, { kind: "stored", ref: { ...refOf(config, 0), version: 0 }, from: null, config });
    alone.run(5000);
    expect(alone.masters()).toEqual([only]);
  });

  test("a master whose disk lost a stored revision stays if the successor would need its vote", () => {
    const cluster = settled();
    const { config } = cluster;
    cluster.kill(3);
    cluster.run(2000);
    cluster.store(1, 1, makeConfig(nodes, 2));
    cluster.give(1, { kind: "stored", ref: refOf(config, 0), from: null, config });
    expect(ownEligibility(cluster.core(1), cluster.nowUs).code).toBe("REGISTER_BEHIND");
    cluster.run(5000);
    expect(cluster.codes(1)).not.toContain("RELEASED");
    cluster.start(3);
    cluster.runUntil(() => cluster.masters()[0] === 2, 5000);
  });

  test("a master whose disk lost a stored revision stays if only an unreachable node with prio 0 has it", () => {
    const cluster = settled();
    const { config } = cluster;
    const newer = makeConfig(nodes.with(2, { id: 3, prio: 0 }), 2);
    for (const id of [1, 3]) cluster.store(id, 1, newer);
    cluster.run(500);
    cluster.member(1).deafTo.add(3);
    cluster.member(3).deafTo.add(1);
    cluster.run(2000);
    cluster.give(1, { kind: "stored", ref: refOf(config, 0), from: null, config });
    cluster.run(5000);
    expect(cluster.codes(1)).not.toContain("RELEASED");
  });

  test("a master whose disk lost a change of votes hands over if the old votes can elect the successor", () => {
    const cluster = settled();
    const { config } = cluster;
    cluster.store(1, 1, makeConfig([...nodes, { id: 4, prio: 5 }], 2));
    cluster.give(1, { kind: "stored", ref: refOf(config, 0), from: null, config });
    cluster.run(5000);
    expect(cluster.masters()).toEqual([2]);
  });

  test("a master that cannot hold the address does not keep it from an eligible node forever", () => {
    const cluster = settled();
    for (const master of [1, 2, 3]) {
      cluster.runUntil(() => cluster.masters()[0] === master, 3000);
      cluster.member(master).able = false;
      if (master === 3) cluster.member(1).able = true;
    }
    cluster.run(4000);
    expect(cluster.masters()).toEqual([3]);
    cluster.runUntil(() => cluster.masters()[0] === 1, 2000);
  });

  test("three nodes that need each other and gave their pre-votes in a circle do not ask forever", () => {
    // There are four votes and three running nodes. The simulator found this circle through lost datagrams.
    const cluster = new TestCluster([...nodes, { id: 4, prio: 0 }]);
    cluster.start(1, 2, 3);
    const helped = new Map([
      [1, 3],
      [2, 1],
      [3, 2],
    ]);
    for (const helper of helped.keys()) cluster.core(helper).standNotBeforeUs = Number.POSITIVE_INFINITY;
    cluster.run(1500);
    for (const [helper, asker] of helped) {
      const core = cluster.core(helper);
      core.standNotBeforeUs = 0;
      core.mayStandSinceUs = cluster.nowUs - 5_000_000;
      core.preVote = { term: 1, sinceUs: cluster.nowUs };
      core.preVoteFor = { node: asker, term: 1 };
    }
    const untilUs = cluster.nowUs + 10_000;
    cluster.loses = (from, to) => cluster.nowUs < untilUs && helped.get(to) !== from;
    for (const helper of helped.keys()) cluster.give(helper, { kind: "tick" });
    cluster.run(20);
    for (const [helper, asker] of helped) {
      expect(cluster.core(helper).preVoteFor?.node, `whom node ${helper} helps`).toBe(asker);
      expect(cluster.core(helper).preVote, `node ${helper} asks`).not.toBeNull();
    }
    cluster.runUntil(() => cluster.masters().length === 1, 2000);
  });

  test("a node that was away while the list changed follows a master whom its own list does not name", () => {
    // The simulator found this: a node was added while another was cut off, and was master when that one returned.
    const cluster = settled();
    const config = makeConfig([...nodes, { id: 4, prio: 40 }], 2);
    const { ballots: voterStates } = cluster.member(1);
    const sent = voterStates.at(-1);
    if (sent === undefined) throw new Error("node 1 has said nothing");
    cluster.kill(1);
    cluster.kill(3);
    cluster.run(2500);
    const stored = refOf(config, 9);
    const voterState = {
      ...sent,
      node: 4,
      name: { bootId: "4".padStart(16, "0"), atUs: 1 },
      term: 9,
      follows: 4,
      stored,
    };
    const heard = (more: Partial<typeof sent>) =>
      cluster.give(2, {
        kind: "heard",
        ballot: { ...voterState, ...more },
        receivedAtUs: cluster.nowUs,
        stateSinceUs: 0,
      });
    heard({ master: false, stored: sent.stored });
    expect(cluster.core(2).durable.follows).toBe(1);
    heard({ name: { ...voterState.name, atUs: 2 } });
    expect(cluster.core(2).durable).toMatchObject({ term: 9, follows: 4 });
    cluster.give(2, { kind: "stored", ref: stored, from: 4, config });
    expect(cluster.core(2).durable.stored).toEqual(stored);
    expect(cluster.core(2).durable.voters.nodes.map(({ id }) => id)).toEqual([1, 2, 3, 4]);
  });

  test("a replayed voter state from an earlier boot does not exclude its node for good", () => {
    const cluster = settled();
    const sent = cluster.core(3).lastVoterState;
    if (sent === null) throw new Error("node 3 has said nothing");
    const bootOf3 = () => cluster.core(2).peers.get(3)?.ballot.name.bootId;
    const recorded = { ...sent, name: { bootId: "f".repeat(16), atUs: 1 }, echoes: [] };
    cluster.give(2, { kind: "heard", ballot: recorded, receivedAtUs: cluster.nowUs, stateSinceUs: 0 });
    cluster.run(500);
    expect(bootOf3()).toBe(recorded.name.bootId);
    cluster.run(2000);
    expect(bootOf3()).toBe(sent.name.bootId);
  });

  test("a master that restarts too late still accepts its own revision, which a witness may already have", () => {
    const cluster = settled();
    const config = { ...cluster.config, configVersion: cluster.config.configVersion + 1 };
    cluster.kill(1);
    cluster.run(1500);
    cluster.kill(2);
    cluster.kill(3);
    cluster.start(1);
    cluster.run(2500);
    expect(cluster.masters()).toEqual([]);
    const { term } = cluster.core(1).durable;
    cluster.store(1, 1, config);
    expect(cluster.core(1).durable.stored).toEqual(refOf(config, term));
  });

  test("a node that is stopped while it stands for election does not stay master", () => {
    const cluster = settled();
    cluster.kill(1);
    cluster.runUntil(() => cluster.core(2).candidacy !== null, 1300);
    cluster.give(2, { kind: "drain" });
    cluster.run(1500);
    expect(cluster.masters()).not.toContain(2);
  });

  test("a raised prio is remembered over a restart of the evaluator", () => {
    const cluster = settled();
    cluster.member(2).able = false;
    cluster.run(200);
    const raised = makeConfig(
      [
        { id: 1, prio: 30 },
        { id: 2, prio: 90 },
        { id: 3, prio: 10 },
      ],
      2,
    );
    for (const { id } of nodes) cluster.store(id, 1, raised);
    cluster.run(300);
    cluster.kill(1);
    cluster.run(200);
    cluster.start(1);
    cluster.run(500);
    expect(cluster.masters()).toEqual([1]);
    cluster.member(2).able = true;
    cluster.runUntil(() => cluster.masters()[0] === 2, 1000);
  });

  test("a suspend that is longer than the lease plus a token ends the mastership", () => {
    const cluster = settled();
    cluster.give(1, { kind: "suspended-host", jumpUs: 10_000_000 });
    expect(cluster.core(1).wonTerm).toBeNull();
    expect(cluster.core(1).durable.overTerm).toBe(cluster.core(1).durable.term);
  });

  test("a lost generation is raised above the one that the actuator has seen", () => {
    const cluster = settled();
    const { term, generation } = cluster.core(2).durable;
    const report = cluster.core(2).report;
    if (report === null) throw new Error("no report");
    cluster.give(2, {
      kind: "report",
      report: { ...report, stampUs: cluster.nowUs, term, generation: generation + 7 },
    });
    expect(cluster.core(2).durable.generation).toBe(generation + 8);
  });
});
