/** Keeps a VM with a passed-through host CPU from migrating to a host on which the guest could crash. */
import { type NodeId, processorDifference, quotedForShell, type Reason } from "@quorate/contracts";
import type { PlanVm } from "../planner/planner.ts";
import type { VmEntry, RelocatorContext } from "./state.ts";

/**
 * Returns the CPU that the running VM depends on. Undefined if it depends on none, or its host's version does not
 * report it.
 */
function neededProcessor({ state }: RelocatorContext, entry: VmEntry) {
  const { owner } = entry.state;
  const report = owner === null ? undefined : state.cluster.reports[owner];
  return report?.hostCpuVms?.includes(entry.vm) === true ? report.processor : undefined;
}

/** Returns the hosts whose CPU is known to be incompatible, each with the difference. */
export function unlikeHosts(context: RelocatorContext, entry: VmEntry): ReadonlyMap<NodeId, string> {
  const needed = neededProcessor(context, entry);
  const unlike = new Map<NodeId, string>();
  if (needed === undefined) return unlike;
  for (const node of context.nodes) {
    const offered = context.state.cluster.reports[node]?.processor;
    const difference = offered === undefined ? null : processorDifference(needed, offered);
    if (difference !== null) unlike.set(node, difference);
  }
  return unlike;
}

/**
 * Restricts a VM's placement to the hosts that a live migration may go to. A host of a released version reports no CPU
 * and ranks last: the source queries it before sending anything, and refuses unless its CPU is compatible.
 */
export function forLiveMigration(context: RelocatorContext, entry: VmEntry, vm: PlanVm): PlanVm {
  if (neededProcessor(context, entry) === undefined) return vm;
  const unlike = unlikeHosts(context, entry);
  const unknown = context.nodes.filter(
    (node) => context.state.cluster.reports[node]?.processor === undefined,
  );
  const only = (vm.only ?? context.nodes).filter((node) => !unlike.has(node));
  return { ...vm, only, avoid: [...vm.avoid, ...unknown] };
}

export function whyUnlike(unlike: Iterable<readonly [NodeId, string]>): string {
  const hosts = [...unlike].map(([node, difference]) => `node ${node} ${difference}`);
  return `it uses its host's CPU model directly (host-passthrough or maximum), and ${hosts.join(", ")}`;
}

export function restartHint({ vm }: VmEntry): string {
  return `To move it by a restart: quorate vm policy ${quotedForShell(vm)} --move live-or-restart`;
}

/** Extends the planner's reason with the hosts that were excluded because of their CPU. */
export function withProcessors(context: RelocatorContext, entry: VmEntry, reason: Reason): Reason {
  const unlike = unlikeHosts(context, entry);
  if (unlike.size === 0) return reason;
  const isStopping =
    entry.state.owner !== null && context.state.cluster.reports[entry.state.owner]?.leaving === true;
  const hint = isStopping ? "" : ` ${restartHint(entry)}`;
  return {
    ...reason,
    message: `${reason.message} It cannot migrate live everywhere: ${whyUnlike(unlike)}.${hint}`,
  };
}
