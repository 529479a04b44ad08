/**
 * `npm run bench:vms [-- --only NAME --n N]` works like bench:failover, for VMs. With --storage it measures the kinds of
 * storage instead.
 */
import { reportUnlessInterrupted } from "./bench/bench-lab.ts";
import { VmBench } from "./bench/vm-bench.ts";
import { VM_SERIES } from "./bench/vm-series.ts";
import { runBench } from "./bench/run-bench.ts";
import { runStorageBench } from "./emulated/bench/storage-bench.ts";

function onLab(): Promise<number> {
  return runBench({
    name: "bench:vms",
    description: "the figures of virtual machines, measured; for the kinds of storage, see --storage --help",
    labName: "bench-vms",
    series: VM_SERIES,
    within: VmBench.with,
  });
}

const bench = process.argv.includes("--storage") ? runStorageBench : onLab;
process.exitCode = await bench().catch(reportUnlessInterrupted);
