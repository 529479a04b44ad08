/** What a series is. Each takes samples until it has n of them; the table is in table.ts. */
import type { LabTopology } from "../configuration.ts";
import type { BenchLab } from "./bench-lab.ts";
import type { Sample } from "./results.ts";

/** A value in the table, and what its statistic must not exceed (null: shown only). */
export type Shown = { value: string; statistic: "p99" | "max"; reach: number | null };

export const p99 = (value: string, reach: number | null = null): Shown => ({
  value,
  statistic: "p99",
  reach,
});
export const max = (value: string, reach: number | null = null): Shown => ({
  value,
  statistic: "max",
  reach,
});

/** What the table shows of a series. */
export type ShownSeries = Omit<Series<never>, "take">;

export type Series<Bench = BenchLab> = {
  name: string;
  title: string;
  topology: LabTopology;
  /** Samples wanted. */
  n: number;
  shown: Shown[];
  /** Takes one sample on a whole cluster; `round` counts the samples of this series. */
  take: (bench: Bench, round: number) => Promise<Sample>;
  /** After so many samples a new lab is built; missing: one lab for all. */
  samplesPerLab?: number;
};
