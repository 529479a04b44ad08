import { SEED, seriesLength } from "@quorate/testing";
import { describe, expect, test } from "vitest";
import { GENERATORS, runSeed, runText, shrink } from "../src/index.ts";
import { Random } from "../src/random.ts";
import { clusterOf } from "../src/run.ts";
import { sampleOf } from "./series.ts";

const FAULT_US = 12_000_000;
const SEEDS = seriesLength({ short: 2, long: 200 });

async function mustHold(options: Parameters<typeof runSeed>[0]): Promise<void> {
  const result = await runSeed(options);
  if (result.violations.length === 0) return;
  const shortest = await shrink(options, result, { runsMax: 40 });
  expect.fail(`${JSON.stringify(options)} breaks; the shortest found:\n${runText(shortest, false)}`);
}

describe("the whole cluster under faults", () => {
  // The long form runs each generator once, so that a broken one is noticed. `quorate sim` runs larger sets of seeds.
  for (const [index, generator] of sampleOf([...GENERATORS.entries()], 4)) {
    const { name } = generator;
    const input = {
      cluster: clusterOf(1, 3, 1000),
      tokenUs: 1_000_000,
      faultUs: FAULT_US,
      random: new Random(1),
    };
    // A generator whose round is longer would only repeat the run without faults.
    if (generator.generate(input).actions.length === 0) continue;
    test(`seed ${index + 1}, ${name}: no invariant is violated, and the cluster recovers`, () =>
      mustHold({ seed: index + 1, generator: name, faultUs: FAULT_US, healUs: 10_000_000 }));
  }

  for (const nodes of sampleOf([5, 4, 7], 3)) {
    test(`${nodes} nodes: no invariant is violated`, () =>
      mustHold({ seed: nodes, nodes, generator: "mixed", faultUs: 8_000_000, healUs: 10_000_000 }));
  }

  test.each([
    [
      1_226_004_864,
      "mixed",
      "a master whose evaluator resumes, crashes before its first grant and resumes again keeps its term",
    ],
    [
      1_230_001_005,
      "two-hosts-mixed",
      "a master whose disk refuses its first view has no node lease from that view",
    ],
    [
      1_230_006_378,
      "two-hosts-late-word",
      "one of two hosts is not switched off again while it is silent after its boot",
    ],
    [
      1_231_402_341,
      "double-crash-near-cut",
      "a master whose membership restarts during a cut does not readmit a silent node",
    ],
    [1_231_600_612, "witness-mixed", "a master whose bus is down during a cut does not readmit a node early"],
    [
      1_231_802_484,
      "two-hosts-mixed",
      "one of two hosts fetches its lost revision from the other, which does not report it",
    ],
    [
      1_231_947_817,
      "two-hosts-mixed",
      "a master hands over if only a node that it no longer lists has its lost revision",
    ],
    [
      1_231_968_846,
      "mixed",
      "a master that has lost its votes does not resume its term from an old boot state",
    ],
    [1_231_971_941, "mixed", "a new node is elected with the vote of a node that does not list it yet"],
    [1_231_800_732, "mixed", "a version that was lost before it was announced may be used again"],
    [
      1_231_937_932,
      "trap-near-cut",
      "the wait for readmission may begin with a heartbeat that a stalled node sends late",
    ],
  ])("seed %i of %s: %s", (seed, generator) => mustHold({ seed, generator, nodes: 3 }));

  test.each([
    [770_769, "a VM that is stopped at the end of its live migration keeps a domain"],
    [780_039, "a master outside its own view waits for its own lease before it counts as fenced"],
    [1_100_474, "a host that drops out as a live migration to it completes is readmitted"],
    [1_100_634, "a start during the VM's shutdown holds although the failover-actuator crashes"],
    [1_402_960, "a restarted master does not readmit a host that its predecessor told to keep a VM"],
    [1_501_404, "a VM whose host is removed during a restore waits for a command"],
    [1_700_562, "a version that was lost before the quorum-evaluator stored it may be used again"],
    [5_200_526, "an edit does not undo one that was stored just before the failover-actuator restarted"],
    [5_210_929, "a restarted failover-actuator that stalls does not adopt a gate that has closed since"],
    [9_801_390, "a hold does not begin after a definition has made the disk local to another host"],
  ])("default seed %i: %s", (seed) => mustHold({ seed }));

  test(`${SEEDS} seeds from ${SEED} on, which choose their own generators`, async () => {
    for (let seed = SEED; seed < SEED + SEEDS; seed += 1) await mustHold({ seed });
  });
});
