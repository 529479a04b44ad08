import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Tally } from "../../src/watch/tally.ts";

const VIP = "172.31.223.100";

function tally(): Tally {
  return new Tally({ fromMs: 0, holdMs: 20 });
}

describe("silence", () => {
  it("is the longest stretch between two answers, the window's edges included", () => {
    const meter = tally();
    for (const atMs of [100, 105, 110, 1300, 1305]) meter.reached("icmp", atMs);
    expect(meter.report(1310).silence.icmp).toEqual({
      longestMs: 1190,
      fromMs: 110,
      toMs: 1300,
      totalMs: 1290,
      open: false,
      answers: 5,
    });
  });

  it("totals all gaps of 100 ms or more, including the last one", () => {
    const meter = tally();
    for (const atMs of [50, 149, 249, 348, 600]) meter.reached("icmp", atMs);
    expect(meter.report(650).silence.icmp.totalMs).toBe(100 + 252);
    expect(meter.report(700).silence.icmp.totalMs).toBe(100 + 252 + 100);
  });

  it("is open if it has not ended with the window", () => {
    const meter = tally();
    meter.reached("http", 10);
    expect(meter.report(500).silence.http).toMatchObject({ longestMs: 490, fromMs: 10, open: true });
    expect(meter.report(500).silence.arp).toMatchObject({ longestMs: 500, open: true, answers: 0 });
  });

  it("is at least as long as every gap between consecutive answers", async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 0, max: 10_000 }), { maxLength: 50 }), (times) => {
        const meter = tally();
        const sorted = times.toSorted((left, right) => left - right);
        for (const atMs of sorted) meter.reached("tcp", atMs);
        const edges = [0, ...sorted, 10_000];
        const distances = edges.slice(1).map((atMs, index) => atMs - (edges[index] ?? 0));
        expect(meter.report(10_000).silence.tcp.longestMs).toBe(Math.max(...distances));
      }),
    );
  });
});

describe("two holders", () => {
  const answers = (meter: Tally, host: number, fromMs: number, toMs: number, everyMs = 5) => {
    for (let atMs = fromMs; atMs <= toMs; atMs += everyMs) meter.recordHolder(host, VIP, atMs);
  };

  it("are not reported for a clean handover", () => {
    const meter = tally();
    answers(meter, 2, 0, 100);
    answers(meter, 4, 101, 200);
    expect(meter.report(200).dualMs).toBe(0);
  });

  it("count one millisecond for one answer between two of the other host", () => {
    const meter = tally();
    answers(meter, 2, 0, 100);
    meter.recordHolder(4, VIP, 52);
    const report = meter.report(100);
    expect(report.dualMs).toBe(1);
    expect(report.overlaps).toEqual([{ vip: VIP, hosts: [2, 4], fromMs: 52, toMs: 52 }]);
  });

  it("counts the whole time of an overlap, and each overlap", () => {
    const meter = tally();
    answers(meter, 2, 0, 1000);
    answers(meter, 4, 202, 242);
    answers(meter, 8, 600, 650);
    expect(meter.report(1000).dualMs).toBe(90);
  });

  it("exclude the time in which a holder was silent for longer than holdMs", () => {
    const meter = tally();
    answers(meter, 2, 0, 100);
    answers(meter, 4, 110, 130);
    answers(meter, 2, 140, 200);
    expect(meter.report(200).dualMs).toBe(0);
  });

  it("are not reported for different addresses", () => {
    const meter = tally();
    answers(meter, 2, 0, 100);
    for (let atMs = 0; atMs <= 100; atMs += 5) meter.recordHolder(4, "172.31.223.101", atMs);
    expect(meter.report(100).dualMs).toBe(0);
  });

  it("are detected in any frame order, and never if one ended before the other began", async () => {
    await fc.assert(
      fc.property(
        fc.record({
          end: fc.integer({ min: 50, max: 400 }),
          begin: fc.integer({ min: 50, max: 400 }),
          phase: fc.integer({ min: 0, max: 4 }),
        }),
        ({ end, begin, phase }) => {
          const frames: { host: number; atMs: number }[] = [];
          for (let atMs = 0; atMs <= end; atMs += 5) frames.push({ host: 2, atMs });
          for (let atMs = begin + phase; atMs <= 500; atMs += 5) frames.push({ host: 4, atMs });
          const meter = tally();
          for (const frame of frames.toSorted((left, right) => left.atMs - right.atMs)) {
            meter.recordHolder(frame.host, VIP, frame.atMs);
          }
          const lastOf2 = end - (end % 5);
          const overlap = lastOf2 - (begin + phase);
          expect(meter.report(500).dualMs).toBe(overlap > 0 ? overlap : 0);
        },
      ),
    );
  });
});
