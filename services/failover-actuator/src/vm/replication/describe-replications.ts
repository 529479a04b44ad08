import {
  type CopyReport,
  type DiskCopy,
  type ReplicatedVm,
  type Replication,
  replicatedStorage,
} from "@quorate/contracts";
import { type ReportedCopy, verificationOf } from "@quorate/core-vm";
import type { VmComponents } from "../components.ts";

/** What the copy's host reports, if that host is in the view. */
export function reportOfCopy(
  { vmLoop }: Pick<VmComponents, "vmLoop">,
  { id, node, isCurrent }: DiskCopy,
): CopyReport | undefined {
  const { reports, members } = vmLoop.cluster;
  if (members?.includes(node) !== true) return undefined;
  const report = reports[node]?.diskCopies?.find(({ copy }) => copy === id);
  // A host that has just returned has not read the commit that left its copy behind.
  return report?.state === "current" && !isCurrent
    ? { ...report, state: "outdated", isUsable: false }
    : report;
}

export function reportedCopies(
  components: Pick<VmComponents, "vmLoop">,
  { copies }: Replication,
): ReportedCopy[] {
  return copies.map((copy) => ({ id: copy.id, node: copy.node, report: reportOfCopy(components, copy) }));
}

export function replicatedVms(components: VmComponents): ReplicatedVm[] {
  const { replicated } = components;
  return replicated.active.flatMap((record) => {
    const vm = replicated.vmOf(record.id);
    return vm === undefined ? [] : describe(components, vm, record);
  });
}

function describe(components: VmComponents, vm: string, record: Replication): ReplicatedVm {
  const { id, port, disks, replacement, end } = record;
  const copies = record.copies.map((copy) => {
    const { state = null, percent, remainingMs, failure } = reportOfCopy(components, copy) ?? {};
    return {
      node: copy.node,
      paths: copy.paths,
      isRecordedCurrent: copy.isCurrent,
      state,
      percent,
      remainingMs,
      failure,
    };
  });
  return {
    ...{ vm, storage: replicatedStorage(id), port, disks, copies },
    verification: verificationOf(reportedCopies(components, record)),
    movingTo: replacement?.copy?.node,
    isEnding: end === "ending" || undefined,
  };
}
