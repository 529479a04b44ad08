/** Compares the whole disks of a replicated VM, on request and on a schedule. */
import {
  type ClusterConfig,
  DEFAULT_VERIFY_DAYS,
  QuorateError,
  type Reason,
  type ReceivedReason,
  type Replication,
  type VerificationResult,
} from "@quorate/contracts";
import { comparingHost, copyOn, isComparisonDue, reportedCopies, whyNotComparable } from "@quorate/core-vm";
import type { Bus } from "@quorate/runtime";
import type { ReplicatedDisks } from "../replication/replicated-disks.ts";
import { type PairDeps, VerifiedPair } from "./verified-pair.ts";

/** A comparison that has failed or was cancelled begins again by itself after this long. */
const AGAIN_MS = 6 * 3_600_000;
/** The hosts' reports show a result by then. */
const REPORTED_MS = 30_000;

export type ComparisonDeps = PairDeps & {
  readonly replicated: Pick<ReplicatedDisks, "drbd" | "jobs">;
  logReason(reason: ReceivedReason): void;
};

export type ScheduleDeps = ComparisonDeps & {
  readonly replicated: Pick<ReplicatedDisks, "results" | "vmOf">;
  config(): ClusterConfig;
};

/** Compares the whole disks in the background, unless that is under way. Throws QuorateError. */
export function beginComparison(bus: Bus, deps: ComparisonDeps, vm: string, record: Replication): void {
  const { replicated, logReason } = deps;
  const pair = new VerifiedPair(bus, deps, record);
  replicated.jobs.begin({ id: record.id, isRepair: false, pair }, async (run) => {
    const volumes = await run.whileComparable(() => replicated.drbd.data.volumes(record.id));
    if (volumes.length !== record.disks.length || volumes.some(({ bytes }) => bytes === 0))
      throw new QuorateError("TOOL_FAILED", "DRBD does not tell the size of each disk.", "See: dmesg");
    const result = pair.resultOf(await run.compare(volumes));
    await pair.store(run, result, true);
    logReason(reasonOf(vm, result));
    return result;
  });
}

/** Begins at most one comparison, and none beside another one or a resync, because they would share the disks' time. */
export function followSchedule(bus: Bus, deps: ScheduleDeps): void {
  const { replicated, vmLoop, config } = deps;
  const { node } = vmLoop.host.config;
  const everyDays = config().machines?.verifyDays ?? DEFAULT_VERIFY_DAYS;
  const isResyncing = (host: number) =>
    vmLoop.cluster.reports[host]?.diskCopies?.some(({ state }) => state === "resyncing") === true;
  for (const record of replicated.active) {
    if (replicated.jobs.isReading) return;
    const [vm, own] = [replicated.vmOf(record.id), copyOn(record, node)];
    if (vm === undefined || own === undefined || comparingHost(record.copies) !== node) continue;
    const ended = replicated.jobs.endOf(record.id);
    const pauseMs = ended?.kind === "failed" || ended?.kind === "cancelled" ? AGAIN_MS : REPORTED_MS;
    if (ended !== undefined && performance.now() < ended.atMs + pauseMs) continue;
    const copies = reportedCopies(vmLoop.cluster, record);
    if (whyNotComparable(copies) !== null || record.copies.some((copy) => isResyncing(copy.node))) continue;
    const { sinceMs } = replicated.results.of({ replication: record.id, copy: own.id });
    if (isComparisonDue(copies, { nowMs: Date.now(), everyDays, sinceMs }))
      beginComparison(bus, deps, vm, record);
  }
}

function reasonOf(vm: string, { differingBytes, comparedBytes }: VerificationResult): Reason {
  const facts = { vm, differingBytes, comparedBytes };
  return differingBytes === 0
    ? { code: "COPIES_EQUAL", message: `The two copies of ${vm} were compared, and are equal.`, facts }
    : {
        code: "COPIES_DIFFERENT",
        message: `The two copies of ${vm} differ in ${differingBytes} bytes.`,
        facts,
      };
}
