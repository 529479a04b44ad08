/** Answers the requests for comparing and repairing copies. */
import { QuorateError, type Replication } from "@quorate/contracts";
import {
  comparingHost,
  copyOn,
  otherCopy,
  reportedCopies,
  seeVm,
  verificationOf,
  whyNotComparable,
} from "@quorate/core-vm";
import type { Bus, BusSubscription } from "@quorate/runtime";
import { type SubjectDeps, subjectOf } from "../replication/subject.ts";
import { CopyReader } from "./copy-reader.ts";
import { repair, type RepairDeps } from "./repair.ts";
import { beginComparison, type ComparisonDeps } from "./verify.ts";

const SERVICE = "failover-actuator";
const FORWARD_TIMEOUT_MS = 90_000;

export type VerificationDeps = ComparisonDeps & RepairDeps & SubjectDeps;

export function serveVerification(bus: Bus, deps: VerificationDeps): BusSubscription[] {
  const { replicated } = deps;
  const { node: here } = deps.vmLoop.host.config;
  const reader = new CopyReader(replicated.drbd, () => replicated.settings.resyncMibPerS);
  const ownCopy = (replication: string, copies: readonly string[]) => {
    const copy = replicated.copies.state.copies[replication]?.seen?.copy;
    if (copy !== undefined && copies.includes(copy)) return { replication, copy };
    throw new QuorateError("MACHINE_BUSY", `Node ${here} does not have that copy.`, "See: quorate vm list");
  };
  return [
    bus.serve(SERVICE, "machine-verify", async (request) => {
      const record = await comparable(deps, request.vm);
      const node = comparingHost(record.copies);
      if (node !== here) return bus.request(SERVICE, "machine-verify", node, request, FORWARD_TIMEOUT_MS);
      beginComparison(bus, deps, request.vm, record);
      return { replication: record.id, node };
    }),
    bus.serve(SERVICE, "machine-repair", async (request) => {
      const { vm, keep } = request;
      const record = await comparable(deps, vm);
      const kept = copyOn(record, keep);
      const node = kept === undefined ? undefined : otherCopy(record, kept)?.node;
      if (node === undefined)
        throw new QuorateError("USAGE", `Node ${keep} has no copy of the disks of ${vm}.`, seeVm(vm));
      if (node !== here) return bus.request(SERVICE, "machine-repair", node, request, FORWARD_TIMEOUT_MS);
      return repair(bus, deps, record, request);
    }),
    bus.serve(SERVICE, "replication-verification", async ({ replication, cancels }) => {
      if (cancels) await replicated.jobs.cancel(replication);
      const { result, failure } = replicated.jobs.endOf(replication) ?? {};
      return { progress: replicated.jobs.progressOf(replication), result, failure };
    }),
    bus.serve(SERVICE, "replication-read", async ({ replication, copy, question }) => {
      ownCopy(replication, [copy]);
      return { texts: await reader.answer(replication, question) };
    }),
    bus.serve(SERVICE, "replication-store-result", async ({ replication, result, isWhole }) => {
      await replicated.results.compared(ownCopy(replication, result.copies), result, isWhole);
      replicated.jobs.forgetEnd(replication);
      return {};
    }),
  ];
}

/** Throws QuorateError unless the VM has two copies that can be compared, and that are not being repaired. */
async function comparable(deps: VerificationDeps, vm: string): Promise<Replication> {
  const { replication: record } = await subjectOf(deps, vm);
  if (record === undefined)
    throw new QuorateError(
      "USAGE",
      `${vm} has no replicated disks, so it has no copies to compare.`,
      seeVm(vm),
    );
  const copies = reportedCopies(deps.vmLoop.cluster, record);
  const isRepaired = verificationOf(copies)?.progress?.isRepair === true;
  const why = isRepaired ? "they are being repaired" : whyNotComparable(copies);
  if (why === null) return record;
  const message = `The copies of ${vm} cannot be compared now, because ${why}. Nothing was changed.`;
  throw new QuorateError("MACHINE_BUSY", message, seeVm(vm));
}
