/**
 * `npm run bench:failover [-- --only NAME --n N]` takes the missing samples and prints the table. It exits with 1 if a
 * target is missed. A full run takes about an hour and can be interrupted and resumed.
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
