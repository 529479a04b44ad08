/**
 * `npm run bench:vms [-- --only NAME --n N]` works like bench:failover, for VMs. With --twins it measures
 * instead what a short outage costs a managed VM.
 */
import { reportUnlessInterrupted } from "./bench/bench-lab.ts";
import { VmBench } from "./bench/vm-bench.ts";
import { VM_SERIES } from "./bench/vm-series.ts";
import { runBench } from "./bench/run-bench.ts";
import { runTwinBench } from "./bench/twins/run.ts";

function onLab(): Promise<number> {
  return runBench({
    name: "bench:vms",
    description: "the figures of virtual machines, measured; see also --twins --help",
    labName: "bench-vms",
    series: VM_SERIES,
    within: VmBench.with,
  });
}

const bench = process.argv.includes("--twins") ? runTwinBench : onLab;
process.exitCode = await bench().catch(reportUnlessInterrupted);
