/** Chooses and checks the host to which a running VM moves. */
import { isLeftUnprotected, type NodeId, rulesOf, type VmId, type VmRecord } from "@quorate/contracts";
import { runsOnLocalDisk } from "../placement.ts";
import type { PlanPolicy, PlanVm } from "../planner/planner.ts";
import { notMigratableReason, whyNotMigratable } from "./migration-blockers.ts";
import { forLiveMigration, withProcessors } from "./migration-cpu.ts";
import { isDesiredRead } from "./start-blockers/records.ts";
import { candidateNodes, lacksStorage, lacksWatchdog, otherHolder, planFor, planVmOf } from "./place.ts";
import { instanceAt, isBackSoon, isFenced, isLeaving, isSameInstance, managedVms } from "./queries.ts";
import type { OwnedEntry, RelocatorContext, VmEntry } from "./state.ts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { staysOnNetwork } from "./host-networks.ts";

export function goesLive(entry: VmEntry, record: VmRecord): boolean {
  return record.move !== "restart" && !entry.moveBroken;
}

/** Returns the best other host for the VM. If there is none, it returns null and notes the reason in `blocked`. */
export function targetOf(
  context: RelocatorContext,
  entry: VmEntry,
  newest: StoredRecord,
  isLive = goesLive(entry, newest.record),
): NodeId | null {
  const refusal = isLive ? notMigratableReason(context, entry) : null;
  if (refusal !== null) {
    context.state.blocked[entry.vm] = refusal;
    return null;
  }
  const own = planVmOf(context, entry, newest, !isLive);
  const leaving = [isLive ? forLiveMigration(context, entry, own) : own, ...companionsOf(context, entry)];
  const nodes = candidateNodes(context).filter(({ node }) => node !== entry.state.owner);
  const result = planFor(context, leaving, nodes);
  const reason = result.left.get(entry.vm);
  if (reason !== undefined)
    context.state.blocked[entry.vm] = isLive ? withProcessors(context, entry, reason) : reason;
  const best = result.placed.get(entry.vm) ?? null;
  const { policy } = context.state.config;
  const isEmptied =
    policy.blocked.includes(entry.state.owner ?? 0) || isLeaving(context, entry.state.owner ?? 0);
  if (best === null || !isEmptied || !hasSoftRules(policy, entry.vm)) return best;
  // VMs leave one by one, so a soft rule could take the only room that a later VM has.
  const planned = new Set(leaving.map(({ vm }) => vm));
  const later = leavingWith(context, entry, (vm) => !planned.has(vm));
  return planFor(context, [...leaving, ...later], nodes).placed.get(entry.vm) ?? best;
}

function hasSoftRules({ softApart = [], softTogether = [], rules }: PlanPolicy, vm: VmId): boolean {
  const isMember = (group: readonly VmId[]) => group.includes(vm);
  return rulesOf(rules, vm)?.prefer !== undefined || softApart.some(isMember) || softTogether.some(isMember);
}

/**
 * Returns the VMs in an affinity group with this one that leave its host too. They move one by one to a host with
 * capacity for all of them, so they are apart until the last has arrived.
 */
function companionsOf(context: RelocatorContext, entry: VmEntry): PlanVm[] {
  const groups = context.state.config.policy.together.filter((group) => group.includes(entry.vm));
  const members = new Set(groups.flat());
  return members.size === 0 ? [] : leavingWith(context, entry, (vm) => members.has(vm));
}

/** Returns the other VMs on this VM's host that can leave it and have not begun to. */
function leavingWith(
  context: RelocatorContext,
  { vm, state }: VmEntry,
  isWanted: (vm: VmId) => boolean,
): PlanVm[] {
  return managedVms(context).flatMap(({ entry, newest }) => {
    const { wanted, move } = newest.record;
    const leaves =
      entry.state.owner === state.owner && entry.state.name !== "migrating" && wanted === "running";
    if (!leaves || entry.vm === vm || !isWanted(entry.vm)) return [];
    if (runsOnLocalDisk(newest.record) || isLeftUnprotected(newest.record)) return [];
    if (staysOnNetwork(context, newest.record)) return [];
    const needsLive = (move ?? "live") === "live";
    if (needsLive && whyNotMigratable(context, entry) !== null) return [];
    const companion = planVmOf(context, entry, newest);
    return [needsLive ? forLiveMigration(context, entry, companion) : companion];
  });
}

export function canReceive(
  context: RelocatorContext,
  entry: VmEntry,
  record: VmRecord,
  target: NodeId,
): boolean {
  const candidate = candidateNodes(context).some(({ node }) => node === target);
  if (!candidate || entry.state.owner === null) return false;
  if (lacksStorage(context, target, record) || lacksWatchdog(context, target, record)) return false;
  // The records may have a proof that the target is off.
  if (!isDesiredRead(context)) return false;
  return otherHolder(context, entry.vm, record, entry.state.owner) === undefined;
}

export function isMovable(context: RelocatorContext, entry: OwnedEntry, record: VmRecord): boolean {
  if (staysOnNetwork(context, record)) return false;
  return !runsOnLocalDisk(record) && !isLeftUnprotected(record) && isRunning(context, entry, record);
}

/**
 * Whether the VM was paused outside Quorate, and can be live-migrated in that state. Only a host's stop is a reason for
 * that: a backup may be copying the disk, and would resume the VM on this host. See ADR 33.
 */
export function isMovablePaused(context: RelocatorContext, entry: OwnedEntry, record: VmRecord): boolean {
  const instance = instanceAt(context, entry.state.owner, entry.vm);
  if (!isSameInstance(instance, entry.placement) || !instance.confirmed || instance.held !== true)
    return false;
  if (instance.pausedBy !== undefined || instance.condition !== undefined) return false;
  if (record.wanted !== "running" || record.move === "restart" || staysOnNetwork(context, record))
    return false;
  if (runsOnLocalDisk(record) || isLeftUnprotected(record)) return false;
  const { owner } = entry.state;
  return context.quorumStatus.members.includes(owner) && !isBackSoon(context, owner);
}

/** Whether the VM should run, and does so under its owner's lease. */
export function isRunning(
  context: RelocatorContext,
  { vm, placement, state }: OwnedEntry,
  record: VmRecord,
): boolean {
  const { owner } = state;
  if (isFenced(context, owner) || record.wanted !== "running") return false;
  const instance = instanceAt(context, owner, vm);
  return isSameInstance(instance, placement) && instance.state === "running" && instance.confirmed;
}
