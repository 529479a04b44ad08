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
    return [...what, ...figures, wanted, verdict(series, value, split, summary[statistic], target), load];
  });
}

function verdict(
  series: ShownSeries,
  value: string,
  split: SplitSamples<Sample>,
  reached: number,
  target: number | null,
): string {
  const isMeasured = split.isMeasured || ALWAYS_COUNTED.includes(value);
  if (series.name === "crash" && value === "silence_ms") {
    return isMeasured ? crashVerdict(split.counted) : NOT_MEASURED;
  }
  if (target === null) return "";
  if (!isMeasured && reached <= target) return NOT_MEASURED;
  return reached <= target ? "kept" : "MISSED";
}

/** The verdict when the computer stalled during more than half of the samples. */
export const NOT_MEASURED = "NOT MEASURED";

/** The observer probes every 5 ms, so a silence that is longer by less than that has lost no answer. */
const PROBE_INTERVAL_MS = 5;

/** After subtracting the observer's lateness, no crash may cause a longer silence than the longest undisturbed one. */
function crashVerdict(samples: readonly Sample[]): string {
  const undisturbed = samples.map((sample) => sample.values["undisturbed_silence_ms"] ?? 0);
  const limit = Math.max(0, ...undisturbed);
  const allowed = limit + PROBE_INTERVAL_MS;
  const over = samples.filter(
    ({ values }) => (values["silence_ms"] ?? 0) - (values["lateness_ms"] ?? 0) >= allowed,
  );
  if (limit === 0) return "not run";
  return over.length === 0
    ? "kept"
    : `MISSED: ${[...new Set(over.map(({ label }) => label))].sort().join(", ")}`;
}

function shown(value: number): string {
  return Number.isInteger(value) ? String(value) : value.toFixed(1);
}

/** True if the table has no missed and no unmeasured target. */
export function allTargetsMet(text: string): boolean {
  return !text.includes("MISSED") && !text.includes(NOT_MEASURED);
}
