/** `npm run bench:vms -- --storage` measures NFS, a SAN and replicated disks on hosts with their own kernel, each beside its baseline. */
import { EXIT_CODES } from "@quorate/contracts";
import { Command } from "commander";
import { selectByName, upTo } from "../../options.ts";
import { ROOT } from "../../paths.ts";
import { recentLogs, startCluster } from "../cluster.ts";
import { printProgress } from "../progress.ts";
import { StorageBed } from "../storage-bed.ts";
import { type BedStorage, NBD, NFS, SAN } from "../storage-kinds.ts";
import { type Figure, figuresText, isKept } from "./figure.ts";
import { measureManyVms } from "./many-vms.ts";
import { measureManyReplicated, measureReplicatedFailover } from "./replicated.ts";
import { measureStartTime } from "./start-time.ts";
import { measureNfsThroughput, measureSanThroughput } from "./throughput.ts";

type Part = {
  name: string;
  n: number;
  needs: readonly BedStorage[];
  measure: (bed: StorageBed, count: number) => Promise<Figure[]>;
};

/** The order matters: the parts for many VMs leave them running, and `san-throughput` ends the cluster. */
const PARTS: readonly Part[] = [
  { name: "start", n: 3, needs: [NBD, NFS, SAN], measure: measureStartTime },
  { name: "nfs-throughput", n: 7, needs: [NFS], measure: measureNfsThroughput },
  { name: "replicated-failover", n: 3, needs: [NBD], measure: measureReplicatedFailover },
  { name: "replicated-many", n: 1, needs: [], measure: measureManyReplicated },
  { name: "many", n: 1, needs: [NFS], measure: measureManyVms },
  { name: "san-throughput", n: 7, needs: [SAN], measure: measureSanThroughput },
];

/** Returns the exit code, which is 1 if a target is missed. */
export async function runStorageBench(): Promise<number> {
  const options = new Command("bench:vms")
    .option("--storage", "NFS, a SAN and replicated disks, on hosts with their own kernel")
    .option("--only <parts...>", `of ${PARTS.map(({ name }) => name).join(", ")}`)
    .option("--n <samples>", "so many samples of each, instead of the usual number", upTo(1, 100))
    .parse()
    .opts<{ only?: string[]; n?: number }>();
  const parts = selectByName(options.only, PARTS, "part");
  await using bed = await StorageBed.build(ROOT);
  const figures: Figure[] = [];
  try {
    await startCluster(bed, printProgress);
    for (const storage of new Set(parts.flatMap(({ needs }) => needs))) await storage.setUp(bed);
    for (const { measure, n } of parts) {
      const measured = await measure(bed, options.n ?? n);
      process.stdout.write(figuresText(measured));
      figures.push(...measured);
    }
  } catch (error) {
    printProgress(await recentLogs(bed));
    throw error;
  }
  return figures.every(isKept) ? EXIT_CODES.ok : EXIT_CODES.error;
}
