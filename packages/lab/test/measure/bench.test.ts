import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { Results, type Sample } from "../../src/bench/results.ts";
import { SERIES } from "../../src/bench/series.ts";
import { summarize } from "../../src/bench/statistics.ts";
import { allTargetsMet, tableText } from "../../src/bench/table.ts";

describe("percentiles", () => {
  it("are measured values, by nearest rank", () => {
    const hundred = Array.from({ length: 100 }, (_value, index) => index + 1);
    expect(summarize(hundred)).toEqual({ n: 100, median: 50, p99: 99, max: 100 });
    expect(summarize([7])).toEqual({ n: 1, median: 7, p99: 7, max: 7 });
    expect(summarize([])).toBeNull();
  });

  it("are ordered: median, p99, max", async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer(), { minLength: 1 }), (values) => {
        const summary = summarize(values);
        expect(values).toContain(summary?.median);
        expect(summary?.median).toBeLessThanOrEqual(summary?.p99 ?? 0);
        expect(summary?.p99).toBeLessThanOrEqual(summary?.max ?? 0);
        expect(summary?.max).toBe(Math.max(...values));
      }),
    );
  });
});

describe("results", () => {
  let directory: string;
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "lab-bench-"));
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  const sample: Sample = { label: "x", values: { vip_gap_ms: 1 }, load: 0.5 };

  it("accumulate per series over runs of one build, and are not mixed with another build's", () => {
    const path = join(directory, "results.json");
    Results.open(path, "build-1").add("death-1000", sample);
    Results.open(path, "build-1").add("move", sample);
    const again = Results.open(path, "build-1");
    again.add("death-1000", sample);
    expect(Results.open(path, "build-1").of("death-1000")).toEqual([sample, sample]);
    expect(Results.open(path, "build-1").of("move")).toEqual([sample]);
    expect(Results.open(path, "build-2").of("death-1000")).toEqual([]);
  });

  it("of two concurrent runs are both stored", () => {
    const path = join(directory, "results.json");
    const [one, other] = [Results.open(path, "build-1"), Results.open(path, "build-1")];
    one.add("move", sample);
    other.add("move", sample);
    one.add("death-1000", sample);
    expect(Results.open(path, "build-1").of("move")).toHaveLength(2);
    expect(Results.open(path, "build-1").of("death-1000")).toHaveLength(1);
  });
});

describe("the table", () => {
  const series = (name: string) => SERIES.filter((one) => one.name === name);
  const gap = (vip_gap_ms: number): Sample => ({ label: "", load: 1, values: { vip_gap_ms, dual_ms: 0 } });

  it("shows whether each target was met", () => {
    const met = tableText(series("death-1000"), () => [gap(1000), gap(1200)]);
    expect(met).toMatch(/vip_gap_ms +2 +0 +1000 +1200 +1200 +p99 <= 1300 +kept +1/);
    expect(allTargetsMet(met)).toBe(true);
    const missed = tableText(series("death-1000"), () => [gap(1000), gap(1301)]);
    expect(missed).toMatch(/p99 <= 1300 +MISSED/);
    expect(allTargetsMet(missed)).toBe(false);
  });

  it("does not report a series without samples as met", () => {
    expect(tableText(series("idle"), () => [])).toMatch(/cpu_percent +0 .*not run/);
  });
});
