/** Carries out `vm start` and `vm stop`. */
import {
  COMMAND_BATCH_SIZE,
  isOutcomeUnknown,
  type Issuer,
  QuorateError,
  stoppedAt,
  type VmCommandOf,
  type VmId,
} from "@quorate/contracts";
import {
  type CommandPlan,
  NO_STATUS,
  planStart,
  planStop,
  type StartRequest,
  startSentences,
  VmRefusal,
} from "@quorate/core-vm";
import { ASK_LIMIT_MS } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import { commitPlan, type PlanDeps, prepareView, type RecordedVm } from "./commit-plan.ts";
import { type CommandAnswer, type CommandContext, answerOf } from "./context.ts";

export type StartDeps = PlanDeps & { readonly records: Pick<ClusterRecords, "leader"> };

export async function start(
  deps: StartDeps,
  context: CommandContext,
  command: VmCommandOf<"start">,
): Promise<CommandAnswer> {
  const { bus, by, isDryRun } = context;
  const view = await prepareView(deps);
  const status = await context.statusOf(command.vms);
  const planFor = (vms: VmId[]) => planStart(view(), status, { ...command, vms, by });
  if (isDryRun) return answerOf(planFor(command.vms));
  const { plan, machines } = await commitInBatches(deps, command.vms, planFor);
  const withdrawn = await withdrawRestarts(deps, bus, plan.withdrawnRestarts, by);
  return { ...answerOf(startSentences(status, command, withdrawn)), machines };
}

export async function stop(
  deps: PlanDeps,
  context: CommandContext,
  command: VmCommandOf<"stop">,
): Promise<CommandAnswer> {
  const view = await prepareView(deps);
  const status = await context.statusOf(command.vms);
  const planFor = (vms: VmId[]) => planStop(view(), status, { ...command, vms, by: context.by });
  if (context.isDryRun) return answerOf(planFor(command.vms));
  const { plan, machines } = await commitInBatches(deps, command.vms, planFor);
  return { ...answerOf(plan), machines };
}

/** Stores the start that a libvirt tool has asked for. Throws QuorateError. */
export async function startForTool(deps: PlanDeps, request: StartRequest): Promise<void> {
  const view = await prepareView(deps);
  await commitPlan(deps, () => planStart(view(), NO_STATUS, request));
}

/** Ends at the first VM that is refused. The returned plan is that of the whole command. Throws QuorateError. */
async function commitInBatches<Plan extends CommandPlan>(
  deps: PlanDeps,
  vms: VmId[],
  planFor: (vms: VmId[]) => Plan,
) {
  let plan: Plan;
  try {
    plan = planFor(vms);
  } catch (error) {
    throw error instanceof VmRefusal && vms.length > 1 ? stoppedAt(error, vms, ...vms.slice(0, 1)) : error;
  }
  const machines: RecordedVm[] = [];
  while (machines.length < vms.length) {
    const batch = vms.slice(machines.length, machines.length + COMMAND_BATCH_SIZE);
    let sent: VmId[] = [];
    try {
      const committed = await commitPlan(deps, () => {
        const part = planFor(batch);
        sent = part.writes.map(({ record }) => record.vm);
        return part;
      });
      machines.push(...committed.machines);
    } catch (error) {
      if (!(error instanceof QuorateError) || vms.length === 1) throw error;
      throw stoppedAt(error, vms, ...(isOutcomeUnknown(error) ? sent : batch.slice(0, 1)));
    }
  }
  return { plan, machines };
}

/** Returns the VMs whose restart the master has withdrawn. */
async function withdrawRestarts(
  { records: { leader } }: StartDeps,
  bus: Bus,
  vms: readonly VmId[],
  by: Issuer | null,
) {
  // A master that has changed knows nothing of the restart any more.
  if (leader === null) return vms;
  const withdrawn = [];
  for (const vm of vms) {
    try {
      await bus.request(
        "failover-actuator",
        "machine-cancel-move",
        leader,
        { vm, by: by ?? undefined },
        ASK_LIMIT_MS,
      );
      withdrawn.push(vm);
    } catch (error) {
      // That is the answer for a failed guest, and for one that has ended meanwhile. Both are about to start.
      if (!(error instanceof QuorateError) || error.code !== "MACHINE_BUSY") throw error;
    }
  }
  return withdrawn;
}
