/** The types of a benchmark series. A series takes samples until it has `n`; table.ts prints the results. */
import type { LabTopology } from "../configuration.ts";
import type { BenchLab } from "./bench-lab.ts";
import type { Sample } from "./results.ts";

/**
 * A value in the table, and the target that its statistic must not exceed. With a null target the value is only
 * displayed.
 */
export type Shown = { value: string; statistic: "median" | "p99" | "max"; target: number | null };

export const p99 = (value: string, target: number | null = null): Shown => ({
  value,
  statistic: "p99",
  target,
});
export const max = (value: string, target: number | null = null): Shown => ({
  value,
  statistic: "max",
  target,
});

/** The part of a series that the table needs. */
export type ShownSeries = Omit<Series<never>, "take">;

export type Series<Bench = BenchLab> = {
  name: string;
  title: string;
  topology: LabTopology;
  /** The number of samples to take. */
  n: number;
  shown: Shown[];
  /** Takes one sample on a complete cluster. `round` is the sample's index in this series. */
  take: (bench: Bench, round: number) => Promise<Sample>;
  /** The number of samples after which the lab is rebuilt. By default one lab serves all samples. */
  samplesPerLab?: number;
};
