/** Takes a VM on each kind of storage through a series of faults, and prints what happened to its writes. */
import { EXIT_CODES } from "@quorate/contracts";
import { aligned } from "../bench/align-columns.ts";
import { summarize } from "../bench/statistics.ts";
import { ROOT } from "../paths.ts";
import { recentLogs, startCluster } from "./cluster.ts";
import { type Disturbance, DISTURBANCES } from "./disturbances.ts";
import { failOver, startWriters, survive, type VmFailover } from "./failover.ts";
import { HOST_FAULTS, type HostFault, withQuickReadmission } from "./faults.ts";
import { printProgress as print } from "./progress.ts";
import { StorageBed } from "./storage-bed.ts";
import type { BedStorage } from "./storage-kinds.ts";
import type { WriterVm } from "./writer-vm.ts";

type StorageFault = HostFault | Disturbance;

export const STORAGE_FAULTS: readonly StorageFault[] = [...HOST_FAULTS, ...DISTURBANCES];

const HEADINGS = [
  "storage",
  "failovers",
  "writes",
  "lost",
  "late",
  "order to running, ms: min",
  "median",
  "max",
];

/** Returns the exit code, which is 1 if a write was lost or landed late. */
export async function runStorageSeries(
  storages: readonly BedStorage[],
  faults: Iterable<StorageFault>,
): Promise<number> {
  await using bed = await StorageBed.build(ROOT);
  try {
    await startCluster(bed, print);
    const vms = await startWriters(bed, storages, { hasAppArmor: false }, print);
    const samples: VmFailover[] = [];
    for (const fault of faults) samples.push(...(await inject(bed, vms, fault)));
    const rows = await Promise.all(vms.map((vm) => rowOf(vm, samples)));
    process.stdout.write(aligned([HEADINGS, ...rows.map(({ cells }) => cells)], [0]));
    return rows.every(({ isSafe }) => isSafe) ? EXIT_CODES.ok : EXIT_CODES.error;
  } catch (error) {
    print(await recentLogs(bed));
    throw error;
  }
}

async function inject(bed: StorageBed, vms: readonly WriterVm[], fault: StorageFault): Promise<VmFailover[]> {
  if ("run" in fault) {
    for (const { vm, stalledMs } of await survive(bed, vms, fault))
      print(`${fault.name} ${vm.name}: kept its memory, longest wait for a write ${stalledMs} ms`);
    return [];
  }
  const failover = await failOver(bed, vms, withQuickReadmission(fault), print);
  for (const { vm, lost, late, orderedMs, runningMs } of failover.vms) {
    const figures = `${lost.length} lost, ${late.length} late, running ${runningMs - orderedMs} ms after the order`;
    print(`${fault.name} ${vm.name}: ${figures}`);
  }
  return failover.vms;
}

/** Reads the whole disk again, because a write may land many failovers later, when its host mounts the storage anew. */
async function rowOf(vm: WriterVm, samples: readonly VmFailover[]) {
  const { lost, late } = await vm.check();
  const times = samples
    .filter((one) => one.vm === vm)
    .map(({ orderedMs, runningMs }) => runningMs - orderedMs);
  const summary = summarize(times);
  const figures = [times.length, vm.acknowledged.length, lost.length, late.length];
  const spread = summary ? [Math.min(...times), summary.median, summary.max] : ["-", "-", "-"];
  const cells = [vm.storage.name, ...figures, ...spread].map(String);
  return { cells, isSafe: lost.length + late.length === 0 };
}
