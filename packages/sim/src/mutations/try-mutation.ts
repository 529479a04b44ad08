/**
 * `node try-mutation.ts NAME` searches for a seed that catches a mutation, and prints the result as JSON. It needs its
 * own process because a mutation changes the loaded source.
 */
import { enableCompileCache } from "node:module";
import { CATCHING_SEEDS } from "./catching-seeds.ts";
import { MUTATIONS } from "./index.ts";
import { loadMutated } from "./load-mutated.ts";
import { type Attempt, isCatch, type Mutation } from "./mutation.ts";
import { type Finding, runAttempt } from "./run-attempt.ts";

export type Search = {
  caught: Finding | null;
  /** The first violation of a kind that the mutation's `breaks` does not allow. It suggests that the entry is wrong. */
  unexpected: Finding | null;
  seedsRun: number;
  /** The number of mutated files that were loaded. Mutating a file that is never loaded proves nothing. */
  filesLoaded: number;
};

function attemptsOf({ name, attempts }: Mutation): readonly Attempt[] {
  const known = CATCHING_SEEDS[name];
  const attempt = attempts.find(({ generator }) => generator === known?.generator);
  if (known === undefined || attempt === undefined) return attempts;
  return [{ ...attempt, from: known.seed, seeds: 1 }, ...attempts];
}

async function search(mutation: Mutation): Promise<Search> {
  const loaded = loadMutated(mutation);
  const result: Search = { caught: null, unexpected: null, seedsRun: 0, filesLoaded: 0 };
  for (const attempt of attemptsOf(mutation)) {
    const { seeds, from = 1 } = attempt;
    for (let seed = from; seed < from + seeds; seed += 1) {
      const finding = await runAttempt(mutation, attempt, seed);
      result.seedsRun += 1;
      result.filesLoaded = loaded.size;
      if (finding === null) continue;
      if (isCatch(mutation, finding.invariant)) return { ...result, caught: finding };
      if (finding.invariant !== "LIVENESS") result.unexpected ??= finding;
    }
  }
  return result;
}

// Most searches end with their first seed, so loading the simulator is much of their time.
enableCompileCache();
const mutation = MUTATIONS.find(({ name }) => name === process.argv[2]);
if (mutation === undefined) throw new Error(`no mutation ${process.argv[2]}`);
process.stdout.write(JSON.stringify(await search(mutation)));
