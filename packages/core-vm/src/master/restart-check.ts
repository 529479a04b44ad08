/** A VM that works is shut down for a restart only if it could start again. */
import {
  hasSafeDefaults,
  isLeftUnprotected,
  type PlacementName,
  quotedForShell,
  type VmId,
} from "@quorate/contracts";
import { guestMemoryMib } from "../agent/host-memory.ts";
import { samePlacement } from "../placement.ts";
import type { PlanVm } from "../planner/planner.ts";
import { isRunning } from "./move-targets.ts";
import { lastRunOf } from "./last-host.ts";
import { lacksDisk, needsPlace, planFor, planVmOf } from "./place.ts";
import { isLeaving, managedVms, newestRecord, possibleHolders, reportOf } from "./queries.ts";
import { entryNamed, unreadyDependencies } from "./readiness.ts";
import { isIn, type OwnedEntry, type RelocatorContext } from "./state.ts";

/** Returns why `vm restart` is refused now, as a clause, or null. */
export function whyNotRestarted(
  context: RelocatorContext,
  vm: VmId,
  placement: PlacementName,
): string | null {
  const [entry, record] = [entryNamed(context, vm), newestRecord(context, vm)?.record];
  if (context.quorumStatus.disarmed) return "automatic failover is off (quorate arm switches it on)";
  if (
    entry === undefined ||
    record === undefined ||
    !isIn(entry, "placed") ||
    !isRunning(context, entry, record)
  )
    return "it is not running, or is being moved or stopped";
  if (!samePlacement(entry.placement, placement)) return "it has just been restarted or moved";
  // The next instance would be protected, which the administrator has decided against.
  if (isLeftUnprotected(record)) return `it is unprotected (quorate vm protect ${quotedForShell(vm)})`;
  const { owner } = entry.state;
  if (isLeaving(context, owner)) return `node ${owner} is stopping`;
  if (lacksDisk(context, owner)) return `the disk of node ${owner} is not writable`;
  const holder = possibleHolders(context, vm, record).find((node) => node !== owner);
  if (holder !== undefined) return `its start would wait until node ${holder} is known not to run it`;
  const [needed] = unreadyDependencies(context, vm);
  if (needed !== undefined) return `its start would wait for ${needed}, which is not ready (after)`;
  const waiting = managedVms(context).filter((each) => needsPlace(context, each.entry, each.newest.record));
  return whyNoStart(
    context,
    entry,
    waiting.map((each) => planVmOf(context, each.entry, each.newest)),
  );
}

/** `waiting` are VMs that may take the room which this one frees. */
export function whyNoStart(
  context: RelocatorContext,
  entry: OwnedEntry,
  waiting: readonly PlanVm[] = [],
): string | null {
  const newest = newestRecord(context, entry.vm);
  if (newest === null) return null;
  const vm = { ...planVmOf(context, entry, newest, true), ...lastRunOf(context, newest) };
  // The release will note at least the memory that the host's VMs have now.
  const report = reportOf(context, entry.state.owner);
  if (report !== null && hasSafeDefaults(report)) vm.ranWithMib = guestMemoryMib(report.records);
  const reason = planFor(context, [vm, ...waiting]).left.get(entry.vm);
  return reason === undefined ? null : `it could not be started again (${reason.message.replace(/\.$/, "")})`;
}
