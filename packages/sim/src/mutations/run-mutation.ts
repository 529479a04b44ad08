import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Mutation } from "./mutation.ts";
import { type Finding, runAttempt } from "./run-attempt.ts";
import type { Search } from "./try-mutation.ts";

const CHILD = join(import.meta.dirname, "try-mutation.ts");

/** A mutation that was caught: `finding` appears without the guard, and its run violates nothing with the guard. */
export type Caught = { mutation: Mutation; finding: Finding; seedsRun: number };

const describe = ({ attempt, seed, invariant, message }: Finding) =>
  `seed ${seed} of ${attempt.generator} violates ${invariant}: ${message}`;

/** Removes one guard and searches for a seed that fails. Throws unless it finds one that passes with the guard. */
export async function catchMutation(mutation: Mutation, signal: AbortSignal): Promise<Caught> {
  const args = ["--disable-warning=ExperimentalWarning", CHILD, mutation.name];
  const { stdout } = await promisify(execFile)(process.execPath, args, { signal });
  const { caught, unexpected, seedsRun, filesLoaded } = JSON.parse(stdout) as Search;
  const files = new Set(mutation.edits.map(({ file }) => file)).size;
  if (filesLoaded !== files)
    throw new Error(`Only ${filesLoaded} of the ${files} mutated files were loaded.`);
  if (caught === null) {
    const other = unexpected === null ? "" : ` It does not count that ${describe(unexpected)}`;
    throw new Error(`None of ${seedsRun} seeds has caught ${mutation.name}.${other}`);
  }
  const control = await runAttempt(mutation, caught.attempt, caught.seed);
  // The runs for a safety guard have no healing phase, so they need not end with a settled cluster.
  const isUnhealed = mutation.breaks === "safety" && control?.invariant === "LIVENESS";
  if (control !== null && !isUnhealed)
    throw new Error(`Even with every guard in place, ${describe(control)}`);
  return { mutation, finding: caught, seedsRun };
}
