import { setTimeout as sleep } from "node:timers/promises";
import type { BenchLab } from "./bench-lab.ts";
import type { Sample } from "./results.ts";

/**
 * Measures how long running but isolated hosts take to form one view. The switch stays off until every lease has
 * expired. The hosts are not restarted, because starting so many on one computer would measure only the computer.
 */
export async function takeForming(bench: BenchLab): Promise<Sample> {
  await bench.waitForFullView();
  const { tokenMs } = bench;
  await bench.lab.setSwitch(false);
  await sleep(3 * tokenMs);
  const window = bench.observer.observe();
  const fromMs = performance.now();
  await bench.lab.setSwitch(true);
  await bench.observer.waitFor(({ kind }) => kind === "http", 60 * tokenMs);
  const servedMs = performance.now() - fromMs;
  await bench.waitForFullView();
  const wholeMs = performance.now() - fromMs;
  const { dualMs } = bench.finish(window);
  return bench.sample(`${bench.ids.length} hosts`, {
    served_ms: servedMs,
    whole_ms: wholeMs,
    dual_ms: dualMs,
  });
}
