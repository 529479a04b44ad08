import { aligned } from "./align-columns.ts";
import type { Sample } from "./results.ts";
import type { ShownSeries } from "./series-types.ts";
import { summarize } from "./statistics.ts";
import { ALWAYS_COUNTED, type SplitSamples, splitSamples } from "./stalled-samples.ts";

type Row = (string | number)[];

const HEADER: Row = ["what", "value", "n", "aside", "median", "p99", "max", "reach", "", "load"];

/** Formats the results as a table. Each row shows whether its target was met, and the computer's load. */
export function tableText(
  series: readonly ShownSeries[],
  samplesOf: (name: string) => readonly Sample[],
): string {
  return aligned([HEADER, ...series.flatMap((one) => rowsOf(one, samplesOf(one.name)))], [0, 1]);
}

function rowsOf(series: ShownSeries, samples: readonly Sample[]): Row[] {
  const split = splitSamples(samples, series.topology.tokenMs);
  return series.shown.map(({ value, statistic, target }) => {
    const isAlways = ALWAYS_COUNTED.includes(value);
    const has = (sample: Sample) => value in sample.values;
    const taken = (isAlways ? samples : split.counted).filter(has);
    const aside = isAlways ? 0 : split.aside.filter(has).length;
    const summary = summarize(taken.map((sample) => sample.values[value] ?? 0));
    const what = [series.title, value, taken.length, aside];
    const wanted = target === null ? "" : `${statistic} <= ${target}`;
    if (summary === null)
      return [...what, "-", "-", "-", wanted, aside === 0 ? "not run" : NOT_MEASURED, "-"];
    const figures = [summary.median, summary.p99, summary.max].map(shown);
    const load = shown(summarize(taken.map((sample) => sample.load))?.median ?? 0);
    return [...what, ...figures, wanted, verdict(value, split, summary[statistic], target), load];
  });
}

function verdict(value: string, split: SplitSamples<Sample>, reached: number, target: number | null): string {
  const isMeasured = split.isMeasured || ALWAYS_COUNTED.includes(value);
  if (target === null) return "";
  if (!isMeasured && reached <= target) return NOT_MEASURED;
  return reached <= target ? "kept" : "MISSED";
}

/** The verdict when the computer stalled during more than half of the samples. */
export const NOT_MEASURED = "NOT MEASURED";

function shown(value: number): string {
  return Number.isInteger(value) ? String(value) : value.toFixed(1);
}

/** True if the table has no missed and no unmeasured target. */
export function allTargetsMet(text: string): boolean {
  return !text.includes("MISSED") && !text.includes(NOT_MEASURED);
}
