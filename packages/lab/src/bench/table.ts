import { aligned } from "./aligned.ts";
import type { Sample } from "./results.ts";
import type { ShownSeries } from "./series-shape.ts";
import { summarize } from "./statistics.ts";
import { ALWAYS_COUNTED, type Sifted, sift } from "./stood-still.ts";

type Row = (string | number)[];

const HEADER: Row = ["what", "value", "n", "aside", "median", "p99", "max", "reach", "", "load"];

/** The figures as a table; every line says whether its reach was kept, and what the machine's load was. */
export function tableText(
  series: readonly ShownSeries[],
  samplesOf: (name: string) => readonly Sample[],
): string {
  return aligned([HEADER, ...series.flatMap((one) => rowsOf(one, samplesOf(one.name)))], [0, 1]);
}

function rowsOf(series: ShownSeries, samples: readonly Sample[]): Row[] {
  const sifted = sift(samples, series.topology.tokenMs);
  return series.shown.map(({ value, statistic, reach }) => {
    const isAlways = ALWAYS_COUNTED.includes(value);
    const has = (sample: Sample) => value in sample.values;
    const taken = (isAlways ? samples : sifted.counted).filter(has);
    const aside = isAlways ? 0 : sifted.aside.filter(has).length;
    const summary = summarize(taken.map((sample) => sample.values[value] ?? 0));
    const what = [series.title, value, taken.length, aside];
    const wanted = reach === null ? "" : `${statistic} <= ${reach}`;
    if (summary === null)
      return [...what, "-", "-", "-", wanted, aside === 0 ? "not run" : NOT_MEASURED, "-"];
    const figures = [summary.median, summary.p99, summary.max].map(shown);
    const load = shown(summarize(taken.map((sample) => sample.load))?.median ?? 0);
    return [...what, ...figures, wanted, verdict(series, value, sifted, summary[statistic], reach), load];
  });
}

function verdict(
  series: ShownSeries,
  value: string,
  sifted: Sifted<Sample>,
  reached: number,
  reach: number | null,
): string {
  const isMeasured = sifted.isMeasured || ALWAYS_COUNTED.includes(value);
  if (series.name === "crash" && value === "silence_ms") {
    return isMeasured ? crashVerdict(sifted.counted) : NOT_MEASURED;
  }
  if (reach === null) return "";
  if (!isMeasured && reached <= reach) return NOT_MEASURED;
  return reached <= reach ? "kept" : "MISSED";
}

/** More than half of the samples were taken while the machine stood still. */
const NOT_MEASURED = "NOT MEASURED";

/** The observer asks every 5 ms: a silence that is longer by less than that has not lost one answer. */
const PROBE_INTERVAL_MS = 5;

/** No crash may be longer than the longest undisturbed silence, the observer's own lateness taken off. */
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

/** True when no reach is missed, and none could not be measured. */
export function allKept(text: string): boolean {
  return !text.includes("MISSED") && !text.includes(NOT_MEASURED);
}
