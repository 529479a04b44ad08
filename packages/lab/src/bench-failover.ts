/**
 * `npm run bench:failover [-- --only NAME --n N]`: takes the samples that are still missing and prints the table.
 * Exit code 1 when a reach is missed. It takes about an hour in full; it may be stopped and goes on later.
 */
import { BenchLab, reportUnlessInterrupted } from "./bench/bench-lab.ts";
import { runBench } from "./bench/run-bench.ts";
import { SERIES } from "./bench/series.ts";

process.exitCode = await runBench({
  name: "bench:failover",
  description: "the figures of docs, measured",
  labName: "bench",
  series: SERIES,
  within: BenchLab.with,
}).catch(reportUnlessInterrupted);
