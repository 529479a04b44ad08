import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { SERIES } from "../src/bench/series.ts";
import { isSetAside, needsMoreSamples, splitSamples, stallText } from "../src/bench/stalled-samples.ts";
import { allTargetsMet, tableText } from "../src/bench/table.ts";
import { Tally } from "../src/watch/tally.ts";
import { parseStall } from "../src/watch/stall-detector.ts";

const sample = (values: Record<string, number>) => ({ label: "x", load: 1, values });
const fine = sample({ vip_gap_ms: 900, dual_ms: 0, stalled_ms: 99 });
const stalled = sample({ vip_gap_ms: 5000, dual_ms: 0, stalled_ms: 100 });

describe("a sample during which the computer stalled", () => {
  it("is set aside from a tenth of a token on, based only on the stall detector", () => {
    expect(isSetAside(fine, 1000)).toBe(false);
    expect(isSetAside(stalled, 1000)).toBe(true);
    expect(isSetAside(fine, 300)).toBe(true);
    expect(isSetAside(sample({ lateness_ms: 9000, vip_gap_ms: 9000 }), 1000)).toBe(false);
    expect(stallText(stalled, 1000)).toBe("computer stalled 100 ms");
    expect(stallText(fine, 1000)).toBe("");
  });

  it("still counts if it contains a safety violation", () => {
    for (const name of ["dual_ms", "stale_answers", "unconverged"]) {
      expect(isSetAside(sample({ ...stalled.values, [name]: 1 }), 1000)).toBe(false);
    }
  });

  it("is replaced until there are enough samples, or twice as many attempts", () => {
    expect(needsMoreSamples([fine, stalled], 2, 1000)).toBe(true);
    expect(needsMoreSamples([fine, stalled, fine], 2, 1000)).toBe(false);
    expect(needsMoreSamples([stalled, stalled, stalled, fine], 2, 1000)).toBe(false);
    expect(needsMoreSamples([], 1, 1000)).toBe(true);
  });

  it("is never dropped, and a series with more than half set aside is not measured", async () => {
    const one = fc.record({ stalled_ms: fc.nat(200), dual_ms: fc.nat(1) }).map(sample);
    await fc.assert(
      fc.property(fc.array(one), (samples) => {
        const { counted, aside, isMeasured } = splitSamples(samples, 1000);
        expect(counted.length + aside.length).toBe(samples.length);
        expect(isMeasured).toBe(aside.length <= samples.length / 2);
        for (const { values } of aside) expect(values["dual_ms"]).toBe(0);
      }),
    );
  });

  it("is excluded from the figures and shown separately, but two holders always count", () => {
    const series = SERIES.filter(({ name }) => name === "death-1000");
    const text = tableText(series, () => [fine, fine, stalled]);
    expect(text).toMatch(/vip_gap_ms +2 +1 +900 +900 +900 +p99 <= 1300 +kept/);
    expect(text).toMatch(/dual_ms +3 +0 +0 +0 +0 +max <= 0 +kept/);
    expect(allTargetsMet(text)).toBe(true);
    const little = tableText(series, () => [fine, stalled, stalled]);
    expect(little).toMatch(/vip_gap_ms +1 +2 .*NOT MEASURED/);
    expect(allTargetsMet(little)).toBe(false);
    const two = sample({ ...stalled.values, dual_ms: 3 });
    expect(tableText(series, () => [fine, two])).toMatch(/dual_ms +2 .*MISSED/);
    expect(tableText(series, () => [fine, two])).toMatch(/vip_gap_ms +2 +0 .*MISSED/);
  });
});

describe("the tally", () => {
  const windowFrom = (fromMs: number) => new Tally({ fromMs, holdMs: 20 });

  it("reports no stall figure without a stall detector", () => {
    expect(windowFrom(0).report(10).stalledMs).toBeNull();
  });

  it("reports the longest stall, clipped to its window", () => {
    const tally = windowFrom(1000);
    tally.markStallDetectorRunning();
    expect(tally.report(2000).stalledMs).toBe(0);
    tally.recordStall(100, 900);
    expect(tally.report(2000).stalledMs).toBe(0);
    tally.recordStall(500, 1200);
    tally.recordStall(1500, 1550);
    tally.markStallDetectorRunning();
    expect(tally.report(2000).stalledMs).toBe(200);
  });
});

describe("the stall detector", () => {
  it("prints the start and end of a stall, and exits when its stdin closes", async () => {
    const script = join(import.meta.dirname, "../assets/witness.pl");
    // The test stops the process, which forces a stall.
    const child = spawn("perl", [script, "5", "150"], { stdio: ["pipe", "pipe", "inherit"] });
    const stalls: { fromMs: number; toMs: number }[] = [];
    const isLate = new Promise<void>((resolve) => {
      createInterface({ input: child.stdout }).on("line", (line) => {
        const stalled = parseStall(line);
        if (stalled === null) return;
        stalls.push(stalled);
        if (stalled.toMs - stalled.fromMs >= 150) resolve();
      });
    });
    const beforeMs = Date.now();
    // The process may not be in its loop yet, so it is stopped and resumed repeatedly until it reports a stall.
    const prod = setInterval(() => {
      child.kill("SIGSTOP");
      setTimeout(() => child.kill("SIGCONT"), 250);
    }, 500);
    await isLate;
    clearInterval(prod);
    child.kill("SIGCONT");
    for (const { fromMs, toMs } of stalls) {
      expect(fromMs).toBeGreaterThanOrEqual(beforeMs - 1);
      expect(toMs).toBeLessThanOrEqual(Date.now() + 1);
    }
    child.stdin.end();
    const [code] = await once(child, "exit");
    expect(code).toBe(0);
  });

  it("has its output parsed by line", () => {
    expect(parseStall("1.000 2.500")).toEqual({ fromMs: 1, toMs: 2.5 });
    expect(parseStall("what")).toBeNull();
  });
});
