import { EXIT_CODES, type ExitCode, QuorateError } from "@quorate/contracts";
import {
  campaignJson,
  campaignText,
  type CampaignOptions,
  GENERATORS,
  generatorNamed,
  MAX_NODES,
  type RunOptions,
  runCampaign,
  runSeed,
  runText,
  shrink,
} from "@quorate/sim";
import { type Command, Option } from "commander";
import { minutes, wholeNumber } from "../../argument-types.ts";
import type { Output } from "../../output.ts";
import { listScenarios, showScenario } from "./scenario.ts";
import { replaySaved, search, SHRINK_RUNS } from "./search.ts";

interface SimulateOptions {
  seeds: number;
  from: number;
  nodes: number;
  token: number;
  seconds: number;
  seed?: number;
  trace?: boolean;
  generator?: string;
  workers?: number;
  json?: boolean;
  scenario?: string;
  scenarios?: string;
  list?: boolean;
  minutes?: number;
  keep: string;
  resume?: boolean;
  replay?: string;
}

const SECOND_US = 1_000_000;
/** The minimum time for the cluster to recover, in tokens, if the run is long enough. */
const HEAL_TOKENS = 15;
const SHRINK_FAILED_MAX = 3;
const PROGRESS_EVERY_MS = 10_000;

/** `quorate sim`: runs the cores in a simulated cluster with injected faults, one run per seed. */
export function addSimulate(program: Command, output: Output, end: (code: ExitCode) => void): void {
  const command = program
    .command("sim", { hidden: true })
    .summary("search for bugs in a simulated cluster")
    .description(
      "search for bugs: run a whole cluster in simulation, with random faults; exit code 1 if one is found",
    )
    .option("--seeds <number>", "how many runs", wholeNumber(1, 10_000_000), 100)
    .option("--from <seed>", "the first seed", wholeNumber(0, 2 ** 31), 1)
    .option("--nodes <number>", "nodes in the cluster", wholeNumber(3, MAX_NODES), 3)
    .option("--token <ms>", "totem.token", wholeNumber(100, 60_000), 1000)
    .option("--seconds <number>", "simulated time of each run", wholeNumber(20, 36_000), 60)
    .option(
      "--generator <name>",
      `one of: ${GENERATORS.map(({ name }) => name).join(", ")} (default: chosen by the seed)`,
    )
    .option("--workers <number>", "threads (default: one per core)", wholeNumber(1, 64))
    .addOption(new Option("--seed <seed>", "run only this seed").argParser(wholeNumber(0, 2 ** 31)))
    .option("--trace", "with --seed or --scenario: print every step")
    .option("--scenario <name>", "run this scenario and print its log")
    .option("--list", "list the scenarios")
    .addOption(
      new Option("--scenarios <directory>", "directory with scenarios (default: those of the source)"),
    )
    .option("--minutes <number>", "search with new seeds for this long", minutes)
    .option("--keep <directory>", "with --minutes: save each failed run in this directory", "quorate-sim")
    .option("--resume", "with --minutes: continue after the last seed of that directory")
    .option("--replay <file>", "run a saved run again; --trace prints every step")
    .option("--json", "print the result as one line of JSON at the end");
  command.action(async () => end(await simulate(command.opts<SimulateOptions>(), output)));
}

async function simulate(options: SimulateOptions, output: Output): Promise<ExitCode> {
  const { generator, seed, trace, scenario } = options;
  if (options.list === true) return listScenarios(options, output);
  if (options.replay !== undefined) return replaySaved(options.replay, trace === true, output);
  if (scenario !== undefined) return showScenario(scenario, options, output);
  if (generator !== undefined && generatorNamed(generator) === undefined) {
    const names = GENERATORS.map(({ name }) => name).join(", ");
    throw new QuorateError("USAGE", `There is no generator ${generator}.`, `Use one of these: ${names}.`);
  }
  if (trace === true && seed === undefined) {
    throw new QuorateError(
      "USAGE",
      "--trace needs --seed or --scenario.",
      "Name the seed or the scenario: --seed 7 --trace.",
    );
  }
  const lengthUs = options.seconds * SECOND_US;
  // The last quarter of a run has no faults, so that the cluster can recover. In a short run it is up to half.
  const healUs = Math.max(lengthUs / 4, Math.min(lengthUs / 2, HEAL_TOKENS * options.token * 1000));
  const run = {
    nodes: options.nodes,
    tokenMs: options.token,
    faultUs: Math.round(lengthUs - healUs),
    healUs: Math.round(healUs),
    ...(generator === undefined ? {} : { generator }),
  };
  if (options.resume === true && options.minutes === undefined) {
    throw new QuorateError("USAGE", "--resume needs --minutes.", "Say for how long: --minutes 60 --resume.");
  }
  if (options.minutes !== undefined) return search(run, { ...options, minutes: options.minutes }, output);
  if (seed !== undefined && trace === true) return traceSeed({ ...run, seed }, options, output);
  return runMany(
    {
      ...run,
      seeds: seed === undefined ? options.seeds : 1,
      from: seed ?? options.from,
      ...(options.workers === undefined ? {} : { workers: options.workers }),
    },
    run,
    options,
    output,
  );
}

/** Replays one seed deterministically and prints its trace. */
async function traceSeed(run: RunOptions, options: SimulateOptions, output: Output): Promise<ExitCode> {
  const result = await runSeed({ ...run, trace: true });
  if (options.json !== true) output.write(runText(result, true));
  else {
    const { violations, digest, events, schedule, cluster, trace } = result;
    const summary = { seed: run.seed, seeds: 1, violations: violations.length, found: violations };
    output.write(`${JSON.stringify({ ...summary, digest, events, cluster, schedule, trace })}\n`);
  }
  return result.violations.length === 0 ? EXIT_CODES.ok : EXIT_CODES.error;
}

async function runMany(
  campaign: CampaignOptions,
  run: Omit<RunOptions, "seed">,
  options: SimulateOptions,
  output: Output,
): Promise<ExitCode> {
  let done = 0;
  let printedAtMs = performance.now();
  const result = await runCampaign({
    ...campaign,
    onResult: () => {
      done += 1;
      if (performance.now() - printedAtMs < PROGRESS_EVERY_MS) return;
      printedAtMs = performance.now();
      output.writeError(`${done} of ${campaign.seeds} seeds\n`);
    },
  });
  for (const failed of result.failed.slice(0, SHRINK_FAILED_MAX)) {
    output.writeError(`shrinking seed ${failed.seed}\n`);
    const shortest = await shrink({ ...run, seed: failed.seed }, failed, { runsMax: SHRINK_RUNS });
    output.write(
      `${runText(shortest, false)}that is the shortest schedule found; the whole run: quorate sim --seed ${failed.seed} --trace${replayOptions(options)}\n\n`,
    );
  }
  output.write(campaignText(result));
  if (options.json === true) output.write(`${JSON.stringify(campaignJson(result))}\n`);
  return result.failed.length === 0 ? EXIT_CODES.ok : EXIT_CODES.error;
}

/** The options that a replay needs besides the seed. */
function replayOptions({ nodes, token, seconds, generator }: SimulateOptions): string {
  const chosen = generator === undefined ? "" : ` --generator ${generator}`;
  return ` --nodes ${nodes} --token ${token} --seconds ${seconds}${chosen}`;
}
