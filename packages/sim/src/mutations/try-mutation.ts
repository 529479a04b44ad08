/**
 * Runs one mutation, or its control, and prints the result as one line of JSON. It needs its own process because a
 * mutation changes the loaded source.
 * node try-mutation.ts '{"mutation": NAME, "guarded": false, "attempts": [...]}'
 */
import type { RunOptions } from "../options.ts";
import { MUTATIONS } from "./index.ts";
import { loadMutated } from "./load-mutated.ts";
import { isReplicationWorld, runReplication } from "./replication-test-world.ts";
import { isSmallWorld, runSmallWorld } from "./small-worlds.ts";
import { isVmWorld, runVms } from "./vm-test-world.ts";
import { type Attempt, DEFAULT_GENERATOR, isCatch, type Mutation } from "./mutation.ts";

const DEFAULT_TOKEN_MS = 1000;

export type Order = {
  mutation: string;
  /** True for the control run, which keeps the guard and must violate nothing. */
  guarded: boolean;
  attempts: readonly Attempt[];
};

export type Catch = {
  invariant: string;
  generator: string;
  seed: number;
  nodes: number;
  message: string;
  atUs: number;
};

export type Answer = {
  caught: Catch | null;
  /**
   * Violations of a kind that the mutation's `breaks` does not allow. They are not catches, and suggest that its entry
   * is wrong.
   */
  unexpected: Catch[];
  seedsRun: number;
  /** The number of mutated files that were loaded. Mutating a file that is never loaded proves nothing. */
  filesLoaded: number;
};

const UNEXPECTED_MAX = 3;

/** Scales both phases with the token. The healing phase is skipped if liveness does not matter to the mutation. */
function lengths(mutation: Mutation, tokenMs: number) {
  return {
    faultUs: 45_000 * tokenMs,
    healUs: mutation.breaks === "safety" ? 0 : 15_000 * Math.max(tokenMs, DEFAULT_TOKEN_MS),
  };
}

/**
 * Runs a seed in the full simulator or in a test world of a core. The import is dynamic so that it follows `loadMutated`.
 */
async function run(options: RunOptions & { generator: string }) {
  if (isVmWorld(options.generator)) return runVms(options.seed, options.generator);
  if (isReplicationWorld(options.generator)) return runReplication(options.seed, options.generator);
  if (isSmallWorld(options.generator)) return runSmallWorld(options.seed, options.generator);
  const { runSeed } = await import("../run.ts");
  const isDefault = options.generator === DEFAULT_GENERATOR;
  return (await runSeed(isDefault ? { seed: options.seed } : options)).violations[0] ?? null;
}

async function tryMutation(order: Order): Promise<Answer> {
  const mutation = MUTATIONS.find(({ name }) => name === order.mutation);
  if (mutation === undefined) throw new Error(`no mutation ${order.mutation}`);
  const loaded = order.guarded ? new Set<string>() : loadMutated(mutation);
  const answer: Answer = { caught: null, unexpected: [], seedsRun: 0, filesLoaded: 0 };
  for (const attempt of order.attempts) {
    const { generator, seeds, from = 1, nodes = 3, tokenMs = DEFAULT_TOKEN_MS } = attempt;
    for (let seed = from; seed < from + seeds; seed += 1) {
      const violation = await run({ ...lengths(mutation, tokenMs), nodes, tokenMs, generator, seed });
      answer.seedsRun += 1;
      answer.filesLoaded = loaded.size;
      if (violation === null) continue;
      const { invariant, message, atUs } = violation;
      const found = { invariant, generator, seed, nodes, message, atUs };
      if (isCatch(mutation, invariant)) return { ...answer, caught: found };
      if (invariant !== "LIVENESS" && answer.unexpected.length < UNEXPECTED_MAX)
        answer.unexpected.push(found);
    }
  }
  return answer;
}

const order = JSON.parse(process.argv[2] ?? "") as Order;
process.stdout.write(`${JSON.stringify(await tryMutation(order))}\n`);
