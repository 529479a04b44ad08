import { setTimeout as sleep } from "node:timers/promises";
import type { BenchLab } from "./bench-lab.ts";
import type { Sample } from "./results.ts";

/**
 * From hosts that run and hear nobody to one view of all: the switch is off until every lease has lapsed. Starting that many
 * hosts on one machine would measure the machine.
 */
export async function takeForming(bench: BenchLab): Promise<Sample> {
  await bench.whole();
  const { tokenMs } = bench;
  await bench.lab.setSwitch(false);
  await sleep(3 * tokenMs);
  const window = bench.observer.observe();
  const fromMs = performance.now();
  await bench.lab.setSwitch(true);
  await bench.observer.waitFor(({ kind }) => kind === "http", 60 * tokenMs);
  const servedMs = performance.now() - fromMs;
  await bench.whole();
  const wholeMs = performance.now() - fromMs;
  const { dualMs } = bench.finish(window);
  return bench.sample(`${bench.ids.length} hosts`, {
    served_ms: servedMs,
    whole_ms: wholeMs,
    dual_ms: dualMs,
  });
}
