/** Keeps a VM whose CPU derives from its host's from migrating to a host that would refuse it, or on which it could crash. */
import {
  guestFlagsDifference,
  type NodeId,
  type Processor,
  processorDifference,
  quotedForShell,
  type Reason,
} from "@quorate/contracts";
import type { PlanVm } from "../planner/planner.ts";
import type { VmEntry, RelocatorContext } from "./state.ts";

interface CpuNeed {
  /** A clause that says why the VM depends on a processor. */
  readonly why: string;
  differenceTo(target: Processor): string | null;
  canJudge(target: Processor | undefined): boolean;
}

/** Undefined if the running VM does not depend on a host's processor, or its host has not reported that yet. */
function needOf({ state }: RelocatorContext, { vm, state: { owner } }: VmEntry): CpuNeed | undefined {
  const { processor, hostCpuVms, hostModels } =
    (owner === null ? undefined : state.cluster.reports[owner]) ?? {};
  if (processor !== undefined && hostCpuVms?.includes(vm) === true)
    return {
      why: "it uses its host's CPU model directly (host-passthrough or maximum)",
      differenceTo: (target) => processorDifference(processor, target),
      canJudge: (target) => target !== undefined,
    };
  const needed = hostModels?.find(({ vms }) => vms.includes(vm))?.guestFlags;
  if (needed === undefined) return undefined;
  return {
    why: "it keeps the CPU of the host that started it (host-model)",
    differenceTo: (target) => guestFlagsDifference(needed, target),
    canJudge: (target) => target?.guestFlags !== undefined,
  };
}

/** Returns the hosts whose CPU is known to be incompatible, each with the difference. */
export function unlikeHosts(context: RelocatorContext, entry: VmEntry): ReadonlyMap<NodeId, string> {
  const need = needOf(context, entry);
  const unlike = new Map<NodeId, string>();
  if (need === undefined) return unlike;
  for (const node of context.nodes) {
    const offered = context.state.cluster.reports[node]?.processor;
    const difference =
      offered === undefined || node === entry.state.owner ? null : need.differenceTo(offered);
    if (difference !== null) unlike.set(node, difference);
  }
  return unlike;
}

/**
 * Restricts a VM's placement to the hosts that a live migration may go to. A host that has not reported enough
 * of its CPU ranks last. If it is incompatible, the source or libvirt refuses the migration before any memory is sent.
 */
export function forLiveMigration(context: RelocatorContext, entry: VmEntry, vm: PlanVm): PlanVm {
  const need = needOf(context, entry);
  if (need === undefined) return vm;
  const unlike = unlikeHosts(context, entry);
  const unknown = context.nodes.filter(
    (node) => !need.canJudge(context.state.cluster.reports[node]?.processor),
  );
  const only = (vm.only ?? context.nodes).filter((node) => !unlike.has(node));
  return { ...vm, only, avoid: [...vm.avoid, ...unknown] };
}

/** Explains why the VM cannot migrate to `to`, or to each incompatible host if none is named. Null if nothing is against it. */
export function whyUnlike(context: RelocatorContext, entry: VmEntry, to?: NodeId): string | null {
  const hosts = [...unlikeHosts(context, entry)].flatMap(([node, difference]) =>
    (to ?? node) === node ? `node ${node} ${difference}` : [],
  );
  return hosts.length === 0 ? null : `${needOf(context, entry)?.why}, and ${hosts.join(", ")}`;
}

export function restartHint({ vm }: VmEntry): string {
  return `To move it by a restart: quorate vm policy ${quotedForShell(vm)} --move live-or-restart`;
}

/** Extends the planner's reason with the hosts that were excluded because of their CPU. */
export function withProcessors(context: RelocatorContext, entry: VmEntry, reason: Reason): Reason {
  const why = whyUnlike(context, entry);
  if (why === null) return reason;
  const isStopping =
    entry.state.owner !== null && context.state.cluster.reports[entry.state.owner]?.leaving === true;
  const hint = isStopping ? "" : ` ${restartHint(entry)}`;
  return {
    ...reason,
    message: `${reason.message} It cannot migrate live everywhere: ${why}.${hint}`,
  };
}
