/** Measures the time from the end of `relocate_after` to a running VM, with one VM at a time. */
import { bedError, untilWhole } from "../cluster.ts";
import { failOver } from "../failover.ts";
import { CLUSTER_CUT, withQuickReadmission } from "../faults.ts";
import { printProgress } from "../progress.ts";
import type { StorageBed } from "../storage-bed.ts";
import { type BedStorage, NBD, NFS, SAN } from "../storage-kinds.ts";
import { WriterVm } from "../writer-vm.ts";
import { type Figure, median } from "./figure.ts";

export const ALLOWANCE_MS = 3000;

export async function measureStartTime(bed: StorageBed, count: number): Promise<Figure[]> {
  const baseline = await timeFailovers(bed, NBD, count);
  const figures = [baseline];
  for (const storage of [NFS, SAN]) {
    const target = { atMost: median(baseline.samples) + ALLOWANCE_MS };
    figures.push({ ...(await timeFailovers(bed, storage, count)), target });
  }
  return figures;
}

export async function timeFailovers(bed: StorageBed, storage: BedStorage, count: number): Promise<Figure> {
  const vm = new WriterVm(bed, storage, { hasAppArmor: false });
  await vm.start((await untilWhole(bed)).master);
  const figure = await timeFailoversOf(bed, vm, count);
  await vm.forget();
  return figure;
}

export async function timeFailoversOf(bed: StorageBed, vm: WriterVm, count: number): Promise<Figure> {
  const samples = [];
  while (samples.length < count) {
    const { vms } = await failOver(bed, [vm], withQuickReadmission(CLUSTER_CUT), printProgress);
    if (vms.some(({ lost, late }) => lost.length + late.length > 0))
      throw bedError(`${vm.name} has lost or late writes`);
    samples.push(...vms.map(({ orderedMs, runningMs }) => runningMs - orderedMs));
  }
  return { what: `${vm.storage.name}: order to running, ms`, samples };
}
