import { type Attempt, DEFAULT_GENERATOR, type Mutation } from "./mutation.ts";
import { isReplicationWorld, runReplication } from "./replication-test-world.ts";
import { CASE_FILES, runCase } from "./scripted-cases.ts";

const DEFAULT_TOKEN_MS = 1000;

/** A violation, and the run that shows it. */
export type Finding = {
  invariant: string;
  message: string;
  attempt: Attempt;
  seed: number;
};

/** Runs one seed of an attempt on the source that this process has loaded, and returns its first violation. */
export async function runAttempt(
  mutation: Mutation,
  attempt: Attempt,
  seed: number,
): Promise<Finding | null> {
  const violation = await firstViolation(mutation, attempt, seed);
  return violation && { invariant: violation.invariant, message: violation.message, attempt, seed };
}

async function firstViolation(mutation: Mutation, attempt: Attempt, seed: number) {
  const { generator, nodes = 3, tokenMs = DEFAULT_TOKEN_MS } = attempt;
  if (isReplicationWorld(generator)) return runReplication(seed, generator);
  const cases = CASE_FILES[generator];
  if (cases !== undefined) return runCase(cases, seed);
  // The import is dynamic so that it follows `loadMutated`.
  const { runSeed } = await import("../run.ts");
  // Both phases scale with the token. The healing phase is skipped if liveness does not matter to the mutation.
  const faultUs = 45_000 * tokenMs;
  const healUs = mutation.breaks === "safety" ? 0 : 15_000 * Math.max(tokenMs, DEFAULT_TOKEN_MS);
  const options = generator === DEFAULT_GENERATOR ? {} : { generator, nodes, tokenMs, faultUs, healUs };
  return (await runSeed({ seed, ...options })).violations[0] ?? null;
}
