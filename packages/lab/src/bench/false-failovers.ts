import { setTimeout as sleep } from "node:timers/promises";
import { startLoad } from "../load.ts";
import { isSameView } from "../cluster/node-status.ts";
import type { BenchLab } from "./bench-lab.ts";
import { gapsOf } from "./gaps.ts";
import type { Sample } from "./results.ts";

const BUSY_LOOP = "while :; do :; done";
const WATCH_MS = 60_000;

/**
 * Observes one fault-free minute while busy loops occupy the cores. Any change of view, term or address holder is a
 * false failover.
 */
export async function loadedQuiet(bench: BenchLab): Promise<Sample> {
  const before = await bench.waitForFullView();
  using _ = startLoad(bench.lab, "sh", [BUSY_LOOP, BUSY_LOOP]);
  const window = bench.observer.observe();
  await sleep(WATCH_MS);
  const report = bench.finish(window);
  const after = await bench.waitForFullView();
  const isSame = after.node.id === before.node.id && isSameView(before, after);
  const holders = new Set(report.holders.map((holder) => holder.host));
  const failovers = Math.max(isSame ? 0 : 1, holders.size - 1);
  return bench.sample("two busy loops", { false_failovers: failovers, ...gapsOf(report) });
}
