import { describe, expect, test } from "vitest";
import { clusterOf, runSeed } from "../src/run.ts";
import { type FaultAction, QUIET } from "../src/schedule.ts";
import { seedsFor } from "./series.ts";

/** Gives node 1 an extra vote, as `auto_tie_breaker` does, so that no split has equal halves. */
function withTieBreaker(seed: number, count: number) {
  const cluster = clusterOf(seed, count, 1000);
  return {
    ...cluster,
    nodes: cluster.nodes.map((node) => ({ ...node, prio: 100 - node.id, votes: node.id === 1 ? 2 : 1 })),
  };
}

describe.each([{ count: 2 }, { count: 4 }])("$count hosts, one of which breaks ties", ({ count }) => {
  test("the tie breaker's half keeps quorum, even if the master was in the other half", async () => {
    const half = Array.from({ length: count / 2 }, (_, index) => index + 1);
    const actions: FaultAction[] = [
      { atUs: 4_000_000, kind: "move", target: count },
      { atUs: 7_000_000, kind: "partition", side: half, forUs: 12_000_000 },
      { atUs: 12_000_000, kind: "expect", holder: "master:after", members: [1] },
    ];
    const schedule = { noise: QUIET, actions };
    const cluster = withTieBreaker(1, count);
    const { violations, faults } = await runSeed({ seed: 1, cluster, schedule, faultUs: 20_000_000 });
    expect(violations).toEqual([]);
    expect(faults).toMatchObject({ partition: 1, expect: 1 });
  });

  test.each(["halves", "mixed"])("no invariant is violated: %s", async (generator) => {
    for (const seed of seedsFor({ short: 1, long: 4 })) {
      const { violations } = await runSeed({ seed, generator, cluster: withTieBreaker(seed, count) });
      expect(violations, `seed ${seed}`).toEqual([]);
    }
  });
});
