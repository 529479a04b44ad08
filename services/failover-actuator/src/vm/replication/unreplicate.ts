/** Handles `vm unreplicate`. */
import type { Issuer, VmId } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import {
  copyToKeep,
  type HostReports,
  isSingle,
  otherCopy,
  reportOfCopy,
  withEnding,
  withPlainDisks,
} from "@quorate/core-vm";
import { withoutReplication } from "@quorate/host";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import { changeReplication, commitWithDefinition, type SubjectDeps, subjectOf } from "./subject.ts";

/** The wait for what another host commits or reports. */
const OTHER_HOST = { everyMs: 100, limitMs: 30_000 };

export type UnreplicateDeps = SubjectDeps & {
  readonly vmLoop: { readonly cluster: HostReports };
  readonly records: Pick<ClusterRecords, "replications">;
};

export async function unreplicate(
  deps: UnreplicateDeps,
  { vm, isDryRun, by }: { vm: VmId; isDryRun: boolean; by?: Issuer | undefined },
) {
  const subject = await subjectOf(deps, vm);
  const { node, known, replication: before } = subject;
  if (before === undefined)
    return { node, paths: known.parsed.disks.map(({ source }) => source), dropped: null, isRepeated: true };
  const { cluster } = deps.vmLoop;
  const kept = copyToKeep(cluster, subject, before);
  const other = otherCopy(before, kept);
  const dropped =
    other === undefined ? null : { node: other.node, paths: other.paths, isDeleted: other.hasOwnFiles };
  const answer = { node, paths: kept.paths, dropped, isRepeated: false };
  if (isDryRun) return answer;
  const now = () => deps.records.replications.get(before.id) ?? before;
  if (!isSingle(now(), kept)) await changeReplication(deps, vm, withEnding(before, kept));
  await poll(() => isSingle(now(), kept), OTHER_HOST);
  await commitWithDefinition(deps, subject, by, () => {
    const replication = withPlainDisks(now(), kept, vm);
    return { replication, xml: withoutReplication(known.xml, replication, kept.paths) };
  });
  // The files stay locked until their host has removed the copy, and a start may follow at once.
  if (!subject.isRunning) await poll(() => reportOfCopy(cluster, kept) === undefined, OTHER_HOST);
  return answer;
}
