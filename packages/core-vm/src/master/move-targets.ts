/** Chooses and checks the host to which a running VM moves. */
import type { NodeId, VmRecord } from "@quorate/contracts";
import type { PlanVm } from "../planner/planner.ts";
import { forLiveMigration, withProcessors } from "./migration-cpu.ts";
import { candidateNodes, isFreeBut, lacksStorage, lacksWatchdog, planFor, planVmOf } from "./place.ts";
import { isTooOld, newestRecord } from "./queries.ts";
import type { RelocatorContext, StoredRecord, VmEntry } from "./state.ts";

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
  const own = planVmOf(context, entry, newest, !isLive);
  const leaving = [isLive ? forLiveMigration(context, entry, own) : own, ...companionsOf(context, entry)];
  const nodes = candidateNodes(context).filter(({ node }) => node !== entry.state.owner);
  const result = planFor(context, leaving, nodes);
  const reason = result.left.get(entry.vm);
  if (reason !== undefined)
    context.state.blocked[entry.vm] = isLive ? withProcessors(context, entry, reason) : reason;
  return result.placed.get(entry.vm) ?? null;
}

/**
 * Returns the VMs in an affinity group with this one that leave its host too. They move one by one to a host with
 * capacity for all of them, so they are apart until the last has arrived.
 */
function companionsOf(context: RelocatorContext, { vm, state }: VmEntry): PlanVm[] {
  const groups = context.state.config.policy.together.filter((group) => group.includes(vm));
  return [...new Set(groups.flat())].flatMap((other) => {
    const entry = context.masterState.table[other];
    const newest = newestRecord(context, other);
    if (other === vm || entry === undefined || newest === null) return [];
    const { wanted, storage, unprotected, move } = newest.record;
    const leaves =
      entry.state.owner === state.owner && entry.state.name !== "migrating" && wanted === "running";
    if (!leaves || storage === "local" || unprotected !== undefined) return [];
    const companion = planVmOf(context, entry, newest);
    return [(move ?? "live") === "live" ? forLiveMigration(context, entry, companion) : companion];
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
  if (isTooOld(context.known, target, record)) return false;
  return isFreeBut(context, entry.vm, record, [entry.state.owner]);
}
