/**
 * `npm run bench:storage [-- --only KIND … --faults NAME … --n N]` takes a VM on each kind of storage through N failovers
 * on hosts with their own kernel. It exits with 1 if a write was lost or landed late.
 */
import { Command } from "commander";
import { MAX_RUNS } from "./emulated/block-writer.ts";
import { HOST_FAULTS } from "./emulated/faults.ts";
import { runStorageSeries } from "./emulated/series.ts";
import { BED_STORAGES } from "./emulated/storage-kinds.ts";
import { reportFailure } from "./failure.ts";
import { selectByName, upTo } from "./options.ts";

const names = (all: readonly { name: string }[]) => `of ${all.map(({ name }) => name).join(", ")}`;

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
  return await runStorageSeries(storages, rounds.slice(0, options.n));
}

process.exitCode = await main().catch(reportFailure);
