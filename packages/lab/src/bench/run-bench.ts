/** The benchmark driver. It takes the missing samples of each series and prints the table. */
import { join } from "node:path";
import { EXIT_CODES } from "@quorate/contracts";
import { Command } from "commander";
import { selectByName, wholeNumber } from "../options.ts";
import { ROOT } from "../paths.ts";
import { type LabPlan, quoratePlan } from "../plan.ts";
import { takeDownOnSignal } from "./bench-lab.ts";
import { buildDigest, Results, type Sample } from "./results.ts";
import type { Series } from "./series-types.ts";
import { needsMoreSamples, stallText } from "./stalled-samples.ts";
import { allTargetsMet, tableText } from "./table.ts";

type BenchPlan<Bench> = {
  /** The name of the npm script and of the samples file. */
  name: string;
  description: string;
  labName: string;
  series: readonly Series<Bench>[];
  /** Brings a lab up, runs `body` on it, takes it down. */
  within: (name: string, plan: LabPlan, body: (bench: Bench) => Promise<void>) => Promise<void>;
};

export type BenchOptions = { only?: string[]; n?: number; fresh?: boolean; table?: boolean };

export function benchCommand(command: string, series: readonly { name: string }[]): Command {
  return new Command(command)
    .option("--only <names...>", `of ${series.map(({ name }) => name).join(", ")}`)
    .option("--n <samples>", "so many samples of each, instead of the usual number", wholeNumber)
    .option("--fresh", "forget the samples of the chosen series first")
    .option("--table", "print what there is, measure nothing");
}

/** Returns the exit code, which is 1 if a target is missed. */
export async function runBench<Bench>(plan: BenchPlan<Bench>): Promise<number> {
  const { series } = plan;
  const options = benchCommand(plan.name, series).description(plan.description).parse().opts<BenchOptions>();
  const chosen = selectByName(options.only, series, "series");
  const file = `${plan.name.replace(":", "-")}.json`;
  const results = Results.open(join(ROOT, ".lab", file), buildDigest());
  if (options.table !== true) {
    takeDownOnSignal(plan.labName);
    for (const one of chosen) {
      if (options.fresh === true) results.forget(one.name);
      await measure(plan, one, options.n ?? one.n, results);
    }
  }
  const shown = series.filter((one) => chosen.includes(one) || results.of(one.name).length > 0);
  const text = tableText(shown, (name) => results.of(name));
  process.stdout.write(text);
  return allTargetsMet(text) ? EXIT_CODES.ok : EXIT_CODES.error;
}

async function measure<Bench>(
  plan: BenchPlan<Bench>,
  series: Series<Bench>,
  wanted: number,
  results: Results,
): Promise<void> {
  const { samplesPerLab = Number.POSITIVE_INFINITY } = series;
  const isLacking = () => needsMoreSamples(results.of(series.name), wanted, series.topology.tokenMs);
  while (isLacking()) {
    await plan.within(plan.labName, quoratePlan(ROOT, plan.labName, series.topology), async (bench) => {
      for (let taken = 0; taken < samplesPerLab && isLacking(); taken += 1) {
        const round = results.of(series.name).length;
        const sample = await series.take(bench, round);
        results.add(series.name, sample);
        process.stderr.write(
          `${series.name} ${round + 1}/${wanted} ${sampleText(sample, series.topology.tokenMs)}\n`,
        );
      }
    });
  }
}

export function sampleText(sample: Sample, tokenMs: number): string {
  const values = Object.entries(sample.values).map(([name, value]) => `${name} ${value}`);
  const stallNote = stallText(sample, tokenMs);
  const shown = [values.join(", "), ...(stallNote === "" ? [] : [`SET ASIDE: ${stallNote}`])].join("; ");
  return `${sample.label}: ${shown}`;
}
