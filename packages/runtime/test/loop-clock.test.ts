import { afterEach, expect, it, vi } from "vitest";
import { LoopClock } from "../src/process/loop-clock.ts";

afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

it("reports an overdue timer once when it is replaced before it fires", async () => {
  const reported: number[] = [];
  const clock = new LoopClock((dueUs) => reported.push(clock.nowUs() - dueUs));
  clock.wakeAfter(1000, () => {});
  // This blocks the thread to simulate a stall.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  await new Promise<void>((onTimerFired) => clock.wakeAfter(1000, onTimerFired));
  clock.wakeAfter(1000, () => {});
  clock.stop();
  expect(reported).toHaveLength(2);
  expect(reported[0]).toBeGreaterThan(15_000);
});

it("reuses its timer for the same instant, and calls only the latest callback", () => {
  vi.useFakeTimers();
  const timers = vi.spyOn(globalThis, "setTimeout");
  const woken: string[] = [];
  const clock = new LoopClock();
  clock.wakeAfter(300_000, () => woken.push("first"));
  vi.advanceTimersByTime(100);
  clock.wakeAfter(200_000, () => woken.push("second"));
  expect(timers).toHaveBeenCalledTimes(1);
  vi.advanceTimersByTime(200);
  expect(woken).toEqual(["second"]);
  clock.wakeAfter(300_000, () => woken.push("late"));
  clock.wakeAfter(298_000, () => woken.push("sooner"));
  vi.advanceTimersByTime(298);
  expect(woken).toEqual(["second", "sooner"]);
});
