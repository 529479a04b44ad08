/** The rows of the storage benchmark's table. */
import { aligned } from "../../bench/align-columns.ts";
import { summarize } from "../../bench/statistics.ts";

export type Figure = {
  what: string;
  samples: readonly number[];
  /** The bound for the median, which follows from a baseline of the same run. */
  target?: { atMost: number } | { atLeast: number };
};

export function median(samples: readonly number[]): number {
  return summarize(samples)?.median ?? Number.NaN;
}

export function isKept({ samples, target }: Figure): boolean {
  if (target === undefined) return true;
  return "atMost" in target ? median(samples) <= target.atMost : median(samples) >= target.atLeast;
}

export function figuresText(figures: readonly Figure[]): string {
  return aligned([["what", "n", "min", "median", "max", "target", ""], ...figures.map(rowOf)], [0]);
}

function rowOf(figure: Figure): (string | number)[] {
  const { what, samples, target } = figure;
  const spread = [Math.min(...samples), median(samples), Math.max(...samples)].map(rounded);
  if (target === undefined) return [what, samples.length, ...spread];
  const bound = "atMost" in target ? `<= ${rounded(target.atMost)}` : `>= ${rounded(target.atLeast)}`;
  return [what, samples.length, ...spread, bound, isKept(figure) ? "kept" : "MISSED"];
}

function rounded(value: number): number {
  return value >= 100 ? Math.round(value) : Number(value.toPrecision(3));
}
