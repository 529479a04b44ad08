import { describe, expect, it } from "vitest";
import { type HostProblem, type QuorumDeps, QuorumLoop } from "../src/index.ts";
import { mayPostponeWrites } from "../src/saturated-disks.ts";
import { makeConfig, TestCluster } from "./test-cluster.ts";

const SLOW: HostProblem = { code: "DISK_SLOW", message: "The disk is slow.", refusesWrites: true };
const MEMORY_LOW: HostProblem = { code: "MEMORY_LOW", message: "Memory is low.", refusesWrites: false };
const CPU_SHORT: HostProblem = { code: "CPU_SHORT", message: "The CPUs are busy.", refusesWrites: false };

const nodesOf = (size: number) =>
  Array.from({ length: size }, (_, index) => ({ id: index + 1, prio: 100 - index }));

/** Node 1 is master, and the disks of `recovered` were slow until a moment ago. */
function clusterOf(size: number, recovered: readonly number[] = []): TestCluster {
  const cluster = new TestCluster(nodesOf(size));
  cluster.start();
  cluster.runUntil(() => cluster.masters()[0] === 1, 5000);
  cluster.run(3000);
  for (const hostProblem of [SLOW, null]) {
    for (const node of recovered) cluster.give(node, { kind: "health", hostProblem });
    cluster.run(1000);
  }
  return cluster;
}

function afterProblem(cluster: TestCluster, node: number, hostProblem: HostProblem): TestCluster {
  cluster.give(node, { kind: "health", hostProblem });
  cluster.run(5000);
  return cluster;
}

describe("a master beside hosts whose disks were slow a moment ago", () => {
  it.each([SLOW, MEMORY_LOW])("hands over for $code only after a minute", (hostProblem) => {
    const cluster = afterProblem(clusterOf(3, [2, 3]), 1, hostProblem);
    cluster.run(50_000);
    expect(cluster.masters()).toEqual([1]);
    cluster.run(6000);
    expect(cluster.masters()).toEqual([2]);
  });

  it.each([
    ["stays if the election needs one of them", 3, [3], SLOW, 1],
    ["passes them over if the others are a quorum", 5, [2], SLOW, 3],
    ["hands over if a lack of CPU endangers its leases", 3, [2, 3], CPU_SHORT, 2],
  ])("%s", (_title, size, recovered, hostProblem, master) => {
    expect(afterProblem(clusterOf(size, recovered), 1, hostProblem).masters()).toEqual([master]);
  });

  it("hands over as soon as a dead host has to be removed", () => {
    const cluster = afterProblem(clusterOf(5, [2, 3, 4]), 1, SLOW);
    expect(cluster.masters()).toEqual([1]);
    cluster.kill(5);
    cluster.run(2000);
    expect(cluster.core(2).durable.view.members.map(({ node }) => node)).toEqual([1, 2, 3, 4]);
  });

  it("hands over if it also loses its carrier", () => {
    const cluster = afterProblem(clusterOf(3, [2, 3]), 1, SLOW);
    Object.assign(cluster.member(1), { able: false, inability: "NO_CARRIER" });
    cluster.run(1000);
    expect(cluster.masters()).toEqual([2]);
  });
});

describe("a former master with a saturated disk", () => {
  it.each<[string, number, (cluster: TestCluster) => void]>([
    ["the members change", 5, (cluster) => cluster.kill(5)],
    ["the master is unhealthy", 5, (cluster) => cluster.give(2, { kind: "health", hostProblem: CPU_SHORT })],
    ["the others cannot elect alone", 3, (cluster) => cluster.give(3, { kind: "health", hostProblem: SLOW })],
  ])("postpones its writes until %s", (_title, size, change) => {
    const cluster = afterProblem(clusterOf(size), 1, SLOW);
    expect(mayPostponeWrites(cluster.core(1), cluster.nowUs)).toBe(true);
    change(cluster);
    cluster.run(2000);
    expect(mayPostponeWrites(cluster.core(1), cluster.nowUs)).toBe(false);
  });
});

describe("a node whose slow disk answers quickly again", () => {
  /** Continues node 3 in a loop of its own, whose writes to the disk are counted. */
  function withSlowDisk({ hasMasterChanged }: { hasMasterChanged: boolean }) {
    const cluster = afterProblem(clusterOf(3), 3, SLOW);
    let writes = 0;
    const ignore = () => undefined;
    const deps: QuorumDeps = {
      recorder: { run: (_state, _input, step) => step() },
      nowUs: () => cluster.nowUs,
      persist: () => {
        writes += 1;
      },
      persistForBoot: ignore,
      suspendedUs: () => 0,
      isAhead: () => false,
      readVoterState: () => null,
      readShortVoterState: () => null,
      readRevision: () => null,
      wakeAfter: ignore,
      onDiskError: ignore,
      send: ignore,
      publish: ignore,
      logDecision: ignore,
      soon: ignore,
      later: ignore,
      barrier: ignore,
    };
    if (hasMasterChanged) cluster.give(1, { kind: "move", target: 2 });
    cluster.run(1000);
    const state = { ...cluster.core(3), isBootKnown: true, unsaved: hasMasterChanged };
    const loop = new QuorumLoop(state, makeConfig(nodesOf(3)), deps);
    loop.start();
    const recover = (isDiskSaturated: boolean) => {
      loop.health(null, { isDiskSaturated });
      return { isHealthy: loop.snapshot.hostProblem === null, hasWritten: writes > 0 };
    };
    return { cluster, recover };
  }

  it("is healthy without a write if its state has not changed", () => {
    const { recover } = withSlowDisk({ hasMasterChanged: false });
    expect(recover(true)).toEqual({ isHealthy: true, hasWritten: false });
  });

  it("stores a change of master once the disk is no longer saturated", () => {
    const { recover } = withSlowDisk({ hasMasterChanged: true });
    expect(recover(true)).toEqual({ isHealthy: false, hasWritten: false });
    expect(recover(false)).toEqual({ isHealthy: true, hasWritten: true });
  });

  it("stores it on a saturated disk when it no longer hears the master", () => {
    const { cluster, recover } = withSlowDisk({ hasMasterChanged: true });
    cluster.run(1000);
    expect(recover(true)).toEqual({ isHealthy: true, hasWritten: true });
  });
});
