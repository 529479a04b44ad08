import { expect, it } from "vitest";
import { LoopClock } from "../src/loop-clock.ts";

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
