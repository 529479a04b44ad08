import type { CopyReport, CopyVerification } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { remainingMsOf, type Sample, withSample } from "../../src/replication/time-left.ts";
import {
  isComparisonDue,
  mayFreeLeaks,
  type ReportedCopy,
  verificationOf,
} from "../../src/verification/pair.ts";
import { whyNotOverwritable } from "../../src/verification/repair.ts";

const DAY_MS = 86_400_000;
const NEW: CopyVerification = { isUnverified: false };
const UNVERIFIED: CopyVerification = { isUnverified: true };
const compared = (differingBytes: number, copies = ["a", "b"]): CopyVerification => ({
  isUnverified: false,
  last: { copies, atMs: 5, differingBytes },
});

type Host = CopyVerification | "away";

function pair(first: Host, second: Host, change: Partial<CopyReport> = {}): ReportedCopy[] {
  const report = (copy: string, host: Exclude<Host, "away">): CopyReport => ({
    ...{ replication: "r", copy, state: "current", isUsable: true, stamp: "s", isPrimary: false },
    ...{ connection: "connected", verification: host },
  });
  return [
    { id: "a", node: 2, report: first === "away" ? undefined : report("a", first) },
    { id: "b", node: 4, report: second === "away" ? undefined : { ...report("b", second), ...change } },
  ];
}

describe("what is known of two copies", () => {
  it.each<[Host, Host, string | undefined]>([
    [NEW, NEW, "new"],
    [NEW, UNVERIFIED, "unverified"],
    [compared(0), UNVERIFIED, "unverified"],
    [compared(0), compared(0), "equal"],
    [compared(0), compared(4096), "different"],
    ["away", compared(4096), "different"],
    [{ ...compared(4096), isUnverified: true }, UNVERIFIED, "different"],
    [compared(4096, ["a", "replaced"]), NEW, "new"],
    ["away", "away", undefined],
  ])("follows from both reports (%#)", (first, second, state) => {
    expect(verificationOf(pair(first, second))?.state).toBe(state);
  });
});

describe("a comparison is due", () => {
  const isDue = (copies: ReportedCopy[], days: number, everyDays = 30) =>
    isComparisonDue(copies, { nowMs: (1000 + days) * DAY_MS, sinceMs: 1000 * DAY_MS, everyDays });

  it("after the configured days, also if the clock was far ahead", () => {
    expect([29, 30, -1, -400].map((days) => isDue(pair(NEW, NEW), days))).toEqual([false, true, false, true]);
    expect(isDue(pair(NEW, NEW), 400, 0)).toBe(false);
  });

  it("at once for an unverified copy, whatever the schedule, when both hosts can compare", () => {
    expect(isDue(pair(NEW, UNVERIFIED), 0, 0)).toBe(true);
    expect(isDue(pair(UNVERIFIED, "away"), 0)).toBe(false);
    expect(isDue(pair(UNVERIFIED, NEW, { state: "resyncing" }), 0)).toBe(false);
  });

  it("again after a failure", () => {
    expect(isDue(pair({ ...NEW, failure: "I/O error" }, NEW), 0)).toBe(true);
  });

  it("never during a repair", () => {
    const progress = { isRepair: true, isWaiting: false, percent: 0 };
    expect(isDue(pair(UNVERIFIED, { ...NEW, progress }), 40)).toBe(false);
  });
});

it("a copy is overwritten only while no guest depends on it", () => {
  const idle = {
    isPrimary: false,
    savedStamp: null,
    allowsTwoPrimaries: false,
    disk: "up-to-date",
    resync: null,
    peer: { isPrimary: true, disk: "up-to-date" },
  } as const;
  expect(whyNotOverwritable(idle)).toBeNull();
  const changes = [
    { isPrimary: true },
    { allowsTwoPrimaries: true },
    { peer: { isPrimary: true, disk: "diskless" } },
    { peer: null },
    { resync: "source" },
  ] as const;
  for (const change of changes) expect(whyNotOverwritable({ ...idle, ...change })).not.toBeNull();
});

describe("the time that is left", () => {
  const after = (...samples: [seconds: number, missingBytes: number][]) =>
    remainingMsOf(
      samples.reduce<readonly Sample[]>(
        (known, [seconds, missingBytes]) => withSample(known, { atMs: seconds * 1000, missingBytes }),
        [],
      ),
    );

  it("follows the recent rate", () => {
    expect(after([0, 1000], [10, 900])).toBe(90_000);
    expect(after([0, 9000], [100, 1000], [110, 990], [120, 980])).toBe(980_000);
  });

  it("is unknown at first, while nothing moves, and after a new beginning", () => {
    expect(after([0, 1000], [1, 900])).toBeUndefined();
    expect(after([0, 1000], [10, 900], [80, 900])).toBeUndefined();
    expect(after([0, 1000], [10, 900], [20, 2000])).toBeUndefined();
  });
});

it("frees leaked clusters only in a copy that is not suspected of holes", () => {
  const mayFree = (isUnverified: boolean, differingBytes?: number) =>
    mayFreeLeaks({ isUnverified, result: differingBytes === undefined ? undefined : { differingBytes } });
  expect([mayFree(false), mayFree(false, 0)]).toEqual([true, true]);
  expect([mayFree(true), mayFree(true, 0), mayFree(false, 4096)]).toEqual([false, false, false]);
});
