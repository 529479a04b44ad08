/**
 * `npm run bench:vms [-- --only NAME --n N --document]` works like bench:failover, for VMs. With --document it also
 * writes the results to docs/evidence/figures-machines.md. With --storage it measures the kinds of storage instead.
 */
import { join } from "node:path";
import { reportUnlessInterrupted } from "./bench/bench-lab.ts";
import { vmDocument } from "./bench/vm-figures-page.ts";
import { VmBench } from "./bench/vm-bench.ts";
import { VM_SERIES } from "./bench/vm-series.ts";
import { runBench } from "./bench/run-bench.ts";
import { runStorageBench } from "./emulated/bench/storage-bench.ts";
import { ROOT } from "./paths.ts";

function onLab(): Promise<number> {
  return runBench({
    name: "bench:vms",
    description: "the figures of virtual machines, measured; for the kinds of storage, see --storage --help",
    labName: "bench-vms",
    series: VM_SERIES,
    within: VmBench.with,
    document: { path: join(ROOT, "docs/evidence/figures-machines.md"), textOf: vmDocument },
  });
}

const bench = process.argv.includes("--storage") ? runStorageBench : onLab;
process.exitCode = await bench().catch(reportUnlessInterrupted);
