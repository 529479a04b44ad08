import { afterEach, expect, it, vi } from "vitest";
import { LoopClock } from "../src/loop-clock.ts";

afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

it("tells once of a timer that was overdue when a message made the loop set the next", async () => {
  const told: number[] = [];
  const clock = new LoopClock((dueUs) => told.push(clock.nowUs() - dueUs));
  clock.wakeAfter(1000, () => {});
  // The stall.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  await new Promise<void>((woke) => clock.wakeAfter(1000, woke));
  clock.wakeAfter(1000, () => {});
  clock.stop();
  expect(told).toHaveLength(2);
  expect(told[0]).toBeGreaterThan(15_000);
});

it("keeps its timer while the same instant is asked for, and wakes who asked last", () => {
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
