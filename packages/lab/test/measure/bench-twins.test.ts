import { describe, expect, it } from "vitest";
import type { Sample } from "../../src/bench/results.ts";
import { longestUnnoticed } from "../../src/bench/twins/longest-unnoticed.ts";
import { type Judged, twinsTable } from "../../src/bench/twins/table.ts";

type Values = Sample["values"];

const STALL: Judged = { name: "stall", allowedMs: 200, isDeath: false };
const DEATH: Judged = { name: "death", allowedMs: null, isDeath: true };

function verdicts(series: Judged, runs: Values[], baseline: Values[] = []): string[] {
  const samplesOf = (all: Values[]) => () => all.map((values) => ({ values, label: "", load: 0 }));
  const text = twinsTable([series], samplesOf(runs), samplesOf(baseline));
  return text.match(/kept|MISSED|NOT MEASURED|not run/g) ?? [];
}

describe("the table of the twins", () => {
  it("holds every run against the target", () => {
    expect(verdicts(STALL, [])).toEqual(["not run"]);
    expect(verdicts(STALL, [{ extra_ms: -500 }, { extra_ms: 200 }])).toEqual(["kept"]);
    expect(verdicts(STALL, [{ extra_ms: 0 }, { extra_ms: 0 }, { extra_ms: 201 }])).toEqual(["MISSED"]);
  });

  it.each(["restarts", "lost_writes", "unconverged"])("misses it with %s", (name) => {
    expect(verdicts(STALL, [{ extra_ms: 0, [name]: 1 }])).toEqual(["MISSED"]);
  });

  it("excuses a wait while the computer stalled, but no lost row", () => {
    const stalled = { extra_ms: 900, stalled_ms: 800 };
    expect(verdicts(STALL, [{ extra_ms: 0 }, stalled])).toEqual(["kept"]);
    expect(verdicts(STALL, [stalled])).toEqual(["NOT MEASURED"]);
    expect(verdicts(STALL, [{ extra_ms: 0 }, { ...stalled, lost_writes: 1 }])).toEqual(["MISSED"]);
  });

  it("holds a host's death against the baseline's worst run, if there is one", () => {
    const baseline = [20_000, 22_000].map((ms) => ({ managed_ms: ms, vip_gap_ms: 1100 }));
    const runs = [{ managed_ms: 21_000, vip_gap_ms: 1500, restarts: 1, reconnects: 1 }];
    expect(verdicts(DEATH, runs, baseline)).toEqual(["kept", "MISSED"]);
    expect(verdicts(DEATH, runs)).toEqual([]);
  });
});

describe("the search for the longest unnoticed outage", () => {
  it.each([
    { startMs: 5000, limitMs: 7500, foundMs: 7000, tries: 4 },
    { startMs: 7000, limitMs: 7500, foundMs: 7000, tries: 2 },
    { startMs: 5000, limitMs: 2500, foundMs: 2000, tries: 4 },
    { startMs: 0, limitMs: 500, foundMs: 0, tries: 1 },
    { startMs: 30_000, limitMs: 1e9, foundMs: 32_000, tries: 3 },
  ])("finds $foundMs ms from $startMs ms", async ({ startMs, limitMs, foundMs, tries }) => {
    const tried: number[] = [];
    const isNoticed = (ms: number) => Promise.resolve(tried.push(ms) > 0 && ms > limitMs);
    expect(await longestUnnoticed(startMs, isNoticed)).toBe(foundMs);
    expect(tried).toHaveLength(tries);
  });
});
