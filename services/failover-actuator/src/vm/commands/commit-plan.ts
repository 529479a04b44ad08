/** Commits the writes of a command's plan to the cluster records (ADR 112). */
import type { NodeId, VmId } from "@quorate/contracts";
import { type CommandPlan, type CommandView, commandView, type VmsLoop } from "@quorate/core-vm";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import type { Definitions } from "../inventory/definitions.ts";
import { missingText } from "../inventory/desired-state-reconciler.ts";
import {
  type CommitDeps,
  confirmation,
  type ConfirmationDeps,
  recordWrites,
  type ReplicaDeps,
  replicaIfNeeded,
} from "./record-command.ts";

export type PlanDeps = ReplicaDeps &
  CommitDeps &
  ConfirmationDeps & {
    readonly vmLoop: Pick<VmsLoop, "host" | "cluster" | "inventory">;
    readonly records: Pick<ClusterRecords, "prepare" | "hasDefinition">;
    readonly definitions: Pick<Definitions, "text">;
  };

export interface RecordedVm {
  readonly vm: VmId;
  readonly node: NodeId;
  readonly isDone: boolean;
}

/** Reads the records from the master. Each call of the result gives the view as it is then. Throws QuorateError. */
export async function prepareView(deps: PlanDeps): Promise<() => CommandView> {
  await deps.records.prepare();
  const replica = await replicaIfNeeded(deps);
  return () => commandView(deps.vmLoop, replica);
}

/** Plans again after each conflict, and then waits briefly for the VMs' hosts. Throws QuorateError. */
export async function commitPlan<Plan extends CommandPlan>(
  deps: PlanDeps,
  planNow: () => Plan,
): Promise<{ plan: Plan; machines: RecordedVm[] }> {
  let plan!: Plan;
  await recordWrites(deps, "command", () => {
    plan = planNow();
    return Promise.all(
      plan.writes.map(async (desired) => ({ desired, xml: (await missingText(deps, desired)) ?? null })),
    );
  });
  const confirmed = plan.writes.map(async (entry) => ({
    vm: entry.record.vm,
    ...(await confirmation(deps, entry)),
  }));
  return { plan, machines: await Promise.all(confirmed) };
}
