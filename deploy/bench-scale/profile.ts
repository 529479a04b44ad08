import { readFileSync } from "node:fs";
import type { Profiler } from "node:inspector";
import { aligned } from "../../packages/lab/src/bench/align-columns.ts";
import { sum } from "../../packages/lab/src/bench/statistics.ts";
import type { ScaleLab } from "./scale-lab.ts";

const LISTED_FUNCTIONS = 25;

/** Writes a CPU profile of one service to `file`, and returns a table of the functions with the most samples. */
export async function profileService(scale: ScaleLab, service: string, file: string, forMs: number) {
  // This signal makes Node open its inspector, which only the lab host's own loopback reaches.
  await scale.lab.signalNamed(scale.node, service, "SIGUSR1");
  await scale.probe.call("profile", { file, forMs });
  const { nodes } = JSON.parse(readFileSync(file, "utf8")) as Profiler.Profile;
  const samplesOf = (some: typeof nodes) => sum(some.map(({ hitCount = 0 }) => hitCount));
  const byFunction = Map.groupBy(
    nodes,
    ({ callFrame }) => `${callFrame.functionName}:${callFrame.lineNumber + 1}`,
  );
  const rows = [...byFunction]
    .map(([name, some]) => ({ name, percent: (samplesOf(some) / samplesOf(nodes)) * 100 }))
    .sort((left, right) => right.percent - left.percent)
    .slice(0, LISTED_FUNCTIONS)
    .map(({ name, percent }) => [`${percent.toFixed(2)} %`, name]);
  return `${file}, by own samples (function:line of the bundle):\n${aligned(rows, [1])}`;
}
