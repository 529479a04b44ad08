/**
 * `npm run bench:storage [-- --only KIND … --faults NAME … --n N]` takes a VM on each kind of storage through N failovers
 * on hosts with their own kernel. It exits with 1 if a write was lost or landed late.
 */
import { EXIT_CODES } from "@quorate/contracts";
import { Command } from "commander";
import { aligned } from "./bench/align-columns.ts";
import { summarize } from "./bench/statistics.ts";
import { recentLogs } from "./emulated/cluster.ts";
import { failOver, startWriters, type VmFailover } from "./emulated/failover.ts";
import { HOST_FAULTS } from "./emulated/faults.ts";
import { StorageBed } from "./emulated/storage-bed.ts";
import { BED_STORAGES } from "./emulated/storage-kinds.ts";
import { MAX_RUNS } from "./emulated/block-writer.ts";
import type { WriterVm } from "./emulated/writer-vm.ts";
import { reportFailure } from "./failure.ts";
import { selectByName, upTo } from "./options.ts";
import { ROOT } from "./paths.ts";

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

const names = (all: readonly { name: string }[]) => `of ${all.map(({ name }) => name).join(", ")}`;
const print = (line: string) => process.stderr.write(`${line}\n`);

async function main(): Promise<number> {
  const options = new Command("bench:storage")
    .description("lost and late writes in many failovers, on hosts with their own kernel")
    .option("--only <kinds...>", names(BED_STORAGES))
    .option("--faults <names...>", `${names(HOST_FAULTS)}; they take turns`)
    .option("--n <failovers>", "of each kind", upTo(1, MAX_RUNS - 1), 50)
    .parse()
    .opts<{ only?: string[]; faults?: string[]; n: number }>();
  const storages = selectByName(options.only, BED_STORAGES, "storage");
  const faults = selectByName(options.faults, HOST_FAULTS, "fault");
  const rounds = Array.from({ length: options.n }, () => faults).flat();
  await using bed = await StorageBed.build(ROOT);
  try {
    const vms = await startWriters(bed, storages, print);
    const samples: VmFailover[] = [];
    for (const [round, fault] of rounds.slice(0, options.n).entries()) {
      const failover = await failOver(bed, vms, fault, print);
      samples.push(...failover.vms);
      for (const { vm, lost, late, orderedMs, runningMs } of failover.vms) {
        const figures = `${lost.length} lost, ${late.length} late, running after ${runningMs - orderedMs} ms`;
        print(`${round + 1}/${options.n} ${fault.name} ${vm.storage.name}: ${figures}`);
      }
    }
    const rows = await Promise.all(vms.map((vm) => rowOf(vm, samples)));
    process.stdout.write(aligned([HEADINGS, ...rows.map(({ cells }) => cells)], [0]));
    return rows.every(({ isSafe }) => isSafe) ? EXIT_CODES.ok : EXIT_CODES.error;
  } catch (error) {
    print(await recentLogs(bed));
    throw error;
  }
}

/** Reads the whole disk again, because a write may land many failovers later, when its host mounts the storage anew. */
async function rowOf(vm: WriterVm, samples: readonly VmFailover[]) {
  const { lost, late } = await vm.check();
  const times = samples
    .filter((one) => one.vm === vm)
    .map(({ orderedMs, runningMs }) => runningMs - orderedMs);
  const summary = summarize(times);
  const figures = [times.length, vm.acknowledged.length, lost.length, late.length];
  const cells = [vm.storage.name, ...figures, Math.min(...times), summary?.median, summary?.max].map(String);
  return { cells, isSafe: lost.length + late.length === 0 };
}

process.exitCode = await main().catch(reportFailure);
