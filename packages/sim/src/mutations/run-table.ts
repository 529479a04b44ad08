import { type ExecException, execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { ROOT } from "./load-mutated.ts";
import type { Mutation } from "./mutation.ts";
import type { Answer, Catch, Order } from "./try-mutation.ts";

/** The result of one mutation. */
export type Row = {
  mutation: Mutation;
  caught: Catch | null;
  unexpected: Catch[];
  /** The number of seeds that were run, over all attempts. */
  seeds: number;
  /**
   * Seeds that also fail with the guard in place. They show a bug in the product or the simulator, and do not count as
   * catches.
   */
  controls: Catch[];
  /** Why the run itself failed: a timeout, lack of memory, or a mutated file that was never loaded. */
  failure: string | null;
  seconds: number;
};

const CHILD = join(import.meta.dirname, "try-mutation.ts");
const execute = promisify(execFile);
const TIME_LIMIT_MS = 30 * 60_000;

async function inChild(order: Order): Promise<Answer> {
  const args = ["--disable-warning=ExperimentalWarning", CHILD, JSON.stringify(order)];
  const { stdout } = await execute(process.execPath, args, {
    timeout: TIME_LIMIT_MS,
    killSignal: "SIGKILL",
    maxBuffer: 64 * 1024 * 1024,
  }).catch((error: ExecException) => {
    throw new Error(causeOf(error));
  });
  return JSON.parse(stdout.trim().split("\n").at(-1) ?? "") as Answer;
}

/** Node's own message begins with the child's command line, which has this computer's paths and not the cause. */
function causeOf({ killed, signal, code, stderr = "" }: ExecException): string {
  if (killed === true) return `did not end in ${TIME_LIMIT_MS / 60_000} minutes`;
  const thrown = /^[\w ]*error\b.*/im.exec(String(stderr))?.[0];
  return thrown?.replaceAll(`${ROOT}/`, "").replaceAll("file://", "") ?? `ended with ${signal ?? code}`;
}

/** Returns the seeds and attempts that remain after the seed of `caught`. */
function attemptsAfter(attempts: Order["attempts"], caught: Catch): Order["attempts"] {
  const index = attempts.findIndex((each) => isOf(each, caught));
  const attempt = attempts[index];
  if (attempt === undefined) return [];
  const from = caught.seed + 1;
  const seeds = (attempt.from ?? 1) + attempt.seeds - from;
  const rest = attempts.slice(index + 1);
  return seeds > 0 ? [{ ...attempt, from, seeds }, ...rest] : rest;
}

function isOf(attempt: Order["attempts"][number], caught: Catch): boolean {
  const { from = 1, seeds, generator, nodes = 3 } = attempt;
  return (
    generator === caught.generator &&
    nodes === caught.nodes &&
    caught.seed >= from &&
    caught.seed < from + seeds
  );
}

/**
 * Removes one guard and searches for a seed that fails. As a control, it then runs that seed with the guard in place.
 */
export async function runMutation(mutation: Mutation, seedsLimit: number | null): Promise<Row> {
  const startedMs = performance.now();
  const row: Row = {
    mutation,
    caught: null,
    unexpected: [],
    seeds: 0,
    controls: [],
    failure: null,
    seconds: 0,
  };
  const files = new Set(mutation.edits.map(({ file }) => file)).size;
  let attempts: Order["attempts"] = mutation.attempts.map((attempt) => ({
    ...attempt,
    seeds: seedsLimit === null ? attempt.seeds : Math.min(attempt.seeds, seedsLimit),
  }));
  try {
    while (attempts.length > 0) {
      const answer = await inChild({ mutation: mutation.name, guarded: false, attempts });
      row.seeds += answer.seedsRun;
      row.unexpected.push(...answer.unexpected);
      if (answer.filesLoaded !== files)
        throw new Error(`${answer.filesLoaded} of the ${files} mutated files were loaded`);
      const { caught } = answer;
      if (caught === null) break;
      const attempt = attempts.find((each) => isOf(each, caught));
      if (attempt === undefined) throw new Error("a catch of no attempt");
      const control = await inChild({
        mutation: mutation.name,
        guarded: true,
        attempts: [{ ...attempt, from: caught.seed, seeds: 1 }],
      });
      if (control.caught === null) {
        row.caught = caught;
        break;
      }
      row.controls.push(control.caught);
      attempts = attemptsAfter(attempts, caught);
    }
  } catch (error) {
    row.failure = error instanceof Error ? error.message.slice(0, 2000) : String(error);
  }
  row.seconds = (performance.now() - startedMs) / 1000;
  return row;
}

/** Whether the simulator caught the mutation and the run itself did not fail. */
export function isCaught(row: Row): boolean {
  return row.caught !== null && row.failure === null;
}

/** Runs the mutations, `jobs` at a time, and calls `done` as each one completes. */
export async function runMutations(
  mutations: readonly Mutation[],
  options: { jobs: number; seedsLimit: number | null; done(row: Row): void },
): Promise<void> {
  const waiting = [...mutations];
  const worker = async () => {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift())
      options.done(await runMutation(next, options.seedsLimit));
  };
  await Promise.all(Array.from({ length: options.jobs }, worker));
}
