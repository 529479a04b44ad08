import { SEED, seriesLength } from "@quorate/testing";
import { describe, expect, test } from "vitest";
import { GENERATORS, runSeed, runText, shrink } from "../src/index.ts";

const SEEDS = seriesLength({ short: 5, long: 200 });

async function mustHold(options: Parameters<typeof runSeed>[0]): Promise<void> {
  const result = await runSeed(options);
  if (result.violations.length === 0) return;
  const shortest = await shrink(options, result, { runsMax: 40 });
  expect.fail(`${JSON.stringify(options)} breaks; the shortest found:\n${runText(shortest, false)}`);
}

describe("the whole cluster under faults", () => {
  // Each generator runs once, so that a broken one is noticed. `quorate sim` runs larger sets of seeds.
  for (const [index, { name }] of GENERATORS.entries()) {
    test(`seed ${index + 1}, ${name}: no invariant is violated, and the cluster recovers`, () =>
      mustHold({ seed: index + 1, generator: name, faultUs: 12_000_000, healUs: 10_000_000 }));
  }

  for (const nodes of [4, 5, 7]) {
    test(`${nodes} nodes: no invariant is violated`, () =>
      mustHold({ seed: nodes, nodes, generator: "mixed", faultUs: 8_000_000, healUs: 10_000_000 }));
  }

  test.each([
    [
      1_226_004_864,
      "a master whose evaluator resumes, crashes before its first grant and resumes again keeps its term",
    ],
    [1_230_001_005, "a master whose disk refuses its first view has no node lease from that view"],
    [1_230_006_378, "one of two hosts is not switched off again while it is silent after its boot"],
    [1_231_402_341, "a master whose membership restarts during a cut does not readmit a silent node"],
    [1_231_600_612, "a master whose bus is down during a cut does not readmit a node early"],
    [1_231_802_484, "one of two hosts fetches its lost revision from the other, which does not report it"],
    [1_231_947_817, "a master hands over if only a node that it no longer lists has its lost revision"],
    [1_231_968_846, "a master that has lost its votes does not resume its term from an old boot state"],
    [1_231_971_941, "a new node is elected with the vote of a node that does not list it yet"],
    [1_231_800_732, "a version that was lost before it was announced may be used again"],
    [1_231_937_932, "the wait for readmission may begin with a heartbeat that a stalled node sends late"],
  ])("seed %i: %s", (seed) => mustHold({ seed, nodes: 3 }));

  test(`${SEEDS} seeds from ${SEED} on, which choose their own generators`, async () => {
    for (let seed = SEED; seed < SEED + SEEDS; seed += 1) await mustHold({ seed });
  });
});
