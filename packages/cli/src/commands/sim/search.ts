/**
 * `quorate sim --minutes`: a search for bugs that may run for days, and the replay of the failed runs that it saves.
 */
import { randomInt } from "node:crypto";
import { EXIT_CODES, type ExitCode, QuorateError } from "@quorate/contracts";
import {
  campaignJson,
  campaignText,
  type RunOptions,
  type RunResult,
  runCampaign,
  runSeed,
  runText,
  shrink,
} from "@quorate/sim";
import type { Output } from "../../output.ts";
import { readSavedRun, SearchDirectory } from "./search-directory.ts";

/** The maximum number of runs spent on shrinking one violation. */
export const SHRINK_RUNS = 200;

const SEEDS = 2 ** 31;
const SAVE_EVERY_MS = 10_000;
/** The search stops after this many failed seeds, because more would add nothing. */
const FAILED_MAX = 100;

interface SearchOptions {
  minutes: number;
  /** The directory for failed runs and the progress, from `--keep`. */
  keep: string;
  resume?: boolean;
  workers?: number;
  json?: boolean;
}

export async function search(
  run: Omit<RunOptions, "seed">,
  options: SearchOptions,
  output: Output,
): Promise<ExitCode> {
  const directory = new SearchDirectory(options.keep);
  const initial = initialProgress(directory, options.resume === true);
  const endMs = performance.now() + options.minutes * 60_000;
  const done = new Set<number>();
  let { next } = initial;
  let simulatedUs = 0;
  let failed = 0;
  const save = () => {
    while (done.delete(next)) next += 1;
    const seeds = initial.seeds + next - initial.next;
    directory.saveProgress({
      next,
      seeds,
      simulatedHours: initial.simulatedHours + simulatedUs / 3_600_000_000,
    });
    return seeds;
  };
  let savedMs = performance.now();
  const result = await runCampaign({
    ...run,
    from: next,
    seeds: SEEDS - next,
    ...(options.workers === undefined ? {} : { workers: options.workers }),
    shouldStop: () => performance.now() >= endMs || failed >= FAILED_MAX,
    onResult: (each: RunResult) => {
      done.add(each.seed);
      simulatedUs += each.simulatedUs;
      if (each.violations.length > 0) {
        failed += 1;
        const file = directory.saveRun({ ...run, seed: each.seed }, each, false);
        output.writeError(`${file}: ${each.violations[0]?.invariant ?? ""}\n`);
      }
      if (performance.now() - savedMs < SAVE_EVERY_MS) return;
      savedMs = performance.now();
      output.writeError(`${save()} seeds, ${directory.runs().length} runs kept\n`);
    },
  });
  save();
  await shrinkSaved(directory, output);
  output.write(campaignText(result));
  if (options.json === true) output.write(`${JSON.stringify(campaignJson(result))}\n`);
  return result.failed.length === 0 ? EXIT_CODES.ok : EXIT_CODES.error;
}

function initialProgress(directory: SearchDirectory, isResumed: boolean) {
  const progress = directory.progress();
  if (isResumed) {
    if (progress !== null) return progress;
    throw new QuorateError(
      "USAGE",
      `${directory.path} contains no earlier search.`,
      "Omit --resume to start one.",
    );
  }
  // A new search starts at a random seed, because the same seeds would give the same results.
  return { next: randomInt(SEEDS / 2), seeds: 0, simulatedHours: 0 };
}

/** Shrinks every saved run that is not shrunk yet, including those from an interrupted search. */
async function shrinkSaved(directory: SearchDirectory, output: Output): Promise<void> {
  for (const file of directory.runs()) {
    const { run, isShrunk } = readSavedRun(file);
    if (isShrunk) continue;
    output.writeError(`shrinking ${file}\n`);
    const found = await runSeed(run);
    if (found.violations.length === 0) continue;
    const shortest = await shrink(run, found, { runsMax: SHRINK_RUNS });
    directory.saveRun(run, shortest, true);
    output.write(`${runText(shortest, false)}again: quorate sim --replay ${file}\n\n`);
  }
}

/** Replays a saved run. The exit code is 0 if it no longer violates an invariant. */
export async function replaySaved(file: string, everyLine: boolean, output: Output): Promise<ExitCode> {
  const result = await runSeed({ ...readSavedRun(file).run, trace: true });
  output.write(runText(result, everyLine));
  return result.violations.length === 0 ? EXIT_CODES.ok : EXIT_CODES.error;
}
