import type { VmsLoop } from "@quorate/core-vm";
import { ClusterRecords } from "../inventory/cluster-records.ts";
import { commandReason } from "../inventory/command-reason.ts";
import { DesiredStateReconciler } from "../inventory/desired-state-reconciler.ts";
import { RecordReconciler } from "../inventory/record-reconciler.ts";
import type { GuardWatch } from "../outside/guard-watch.ts";
import type { ReplicatedDisks } from "../replication/replicated-disks.ts";
import type { Basics, VmSubsystemOptions } from "./basics.ts";
import type { HostParts } from "./host.ts";

/** The cluster's records, and what keeps this host's own records in line with them and with the definitions. */
export interface RecordParts {
  readonly records: ClusterRecords;
  readonly desiredReconciler: DesiredStateReconciler;
  readonly recordReconciler: RecordReconciler;
}

interface Later {
  readonly replicated: Pick<ReplicatedDisks, "copies">;
  readonly guard: Pick<GuardWatch, "review">;
}

export function createRecordParts(
  { context, bus }: Pick<VmSubsystemOptions, "context" | "bus">,
  { otherNodes, logReason, logFailure }: Pick<Basics, "otherNodes" | "logReason" | "logFailure">,
  {
    hypervisor,
    ruleset,
    definitions,
    presence,
  }: Pick<HostParts, "presence" | "hypervisor" | "ruleset" | "definitions">,
  vmLoop: VmsLoop,
  later: () => Later,
): RecordParts {
  const records: ClusterRecords = new ClusterRecords({
    bus,
    vmLoop,
    logFailure,
    changed: (news) => {
      for (const each of news) if (each.node === context.nodeId) logReason(commandReason(each));
      desiredReconciler.review();
      later().replicated.copies.followRecords();
      later().guard.review();
    },
  });
  const desiredReconciler = new DesiredStateReconciler({
    vmLoop,
    records,
    definitions,
    ruleset,
    presence,
    hypervisor,
    otherNodes,
    logFailure,
  });
  const recordReconciler = new RecordReconciler({
    vmLoop,
    definitions,
    ruleset,
    likelyHolders: otherNodes,
    logFailure,
  });
  return { records, desiredReconciler, recordReconciler };
}

export function stopRecordParts({ records, desiredReconciler }: RecordParts): void {
  records.close();
  desiredReconciler.close();
}
