import { type ReplicatedVm, type Replication, replicatedStorage } from "@quorate/contracts";
import { type HostReports, reportedCopies, reportOfCopy, verificationOf } from "@quorate/core-vm";
import type { ReplicatedDisks } from "./replicated-disks.ts";

export interface ReplicatedVmsDeps {
  readonly vmLoop: { readonly cluster: HostReports };
  readonly replicated: Pick<ReplicatedDisks, "active" | "vmOf">;
}

export function replicatedVms({ vmLoop, replicated }: ReplicatedVmsDeps): ReplicatedVm[] {
  return replicated.active.flatMap((record) => {
    const vm = replicated.vmOf(record.id);
    return vm === undefined ? [] : describe(vmLoop.cluster, vm, record);
  });
}

function describe(hosts: HostReports, vm: string, record: Replication): ReplicatedVm {
  const { id, port, disks, replacement, end } = record;
  const copies = record.copies.map((copy) => {
    const { state = null, percent, remainingMs, failure } = reportOfCopy(hosts, copy) ?? {};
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
    vm,
    storage: replicatedStorage(id),
    port,
    disks,
    copies,
    verification: verificationOf(reportedCopies(hosts, record)),
    movingTo: replacement?.copy?.node,
    isEnding: end === "ending" || undefined,
  };
}
