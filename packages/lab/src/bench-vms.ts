/**
 * `npm run bench:vms [-- --only NAME --n N]` works like bench:failover, for VMs. With --storage it measures the kinds of
 * storage instead, and with --twins what small troubles cost a managed VM.
 */
import { reportUnlessInterrupted } from "./bench/bench-lab.ts";
import { VmBench } from "./bench/vm-bench.ts";
import { VM_SERIES } from "./bench/vm-series.ts";
import { runBench } from "./bench/run-bench.ts";
import { runTwinBench } from "./bench/twins/run.ts";
import { runStorageBench } from "./emulated/bench/storage-bench.ts";

function onLab(): Promise<number> {
  return runBench({
    name: "bench:vms",
    description: "the figures of virtual machines, measured; see also --storage --help and --twins --help",
    labName: "bench-vms",
    series: VM_SERIES,
    within: VmBench.with,
  });
}

const has = (option: string) => process.argv.includes(option);
const bench = has("--storage") ? runStorageBench : has("--twins") ? runTwinBench : onLab;
process.exitCode = await bench().catch(reportUnlessInterrupted);
