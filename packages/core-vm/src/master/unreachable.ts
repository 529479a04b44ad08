/**
 * How long a VM waits on a member that has lost its bridge or its storage. With one ring, a host that loses ring 0 is
 * removed, and its VMs restart after `relocate_after`. With further rings they restart neither sooner nor much later
 * (ADR 95).
 */
import type { NodeId, VmRecord } from "@quorate/contracts";
import { waitsUntil } from "@quorate/core-step";
import { isGated } from "../placement.ts";
import { isReplicated } from "./disk-copies.ts";
import { planVmOf } from "./place.ts";
import { instanceAt, isFenced, managedVms, reportOf } from "./queries.ts";
import { relocateAfterUs } from "./relocate-after.ts";
import { isIn, type RelocatorContext, type VmEntry } from "./state.ts";

/** About how long a host needs to notice that its storage is silent. It counts towards `relocate_after`. */
const STORAGE_NOTICE_US = 5_000_000;
/** Within this time after one host has reported a loss, the others have reported theirs. */
const REPORTS_APART_US = 4_000_000;

/** The wait runs only while another host has what the VM lacks, so it begins anew after a common outage. */
export function noteUnreachable(context: RelocatorContext): void {
  for (const { entry, newest } of managedVms(context)) {
    const { owner } = entry.state;
    const instance = owner === null ? null : instanceAt(context, owner, entry.vm);
    if (instance?.unserved !== true && instance?.cutOff === undefined) {
      if (entry.unreachable !== undefined) entry.unreachable = undefined;
      continue;
    }
    const able = planVmOf(context, entry, newest, true).only ?? context.nodes;
    const { sinceUs = null, wasCommon = false } = entry.unreachable ?? {};
    entry.unreachable = able.some((node) => node !== owner && isConnected(context, node))
      ? { sinceUs: sinceUs ?? context.nowUs, wasCommon }
      : { sinceUs: null, wasCommon: true };
  }
}

/**
 * A host that has a carrier again may still reach nobody. Of two hosts, each lacks ring 0 for as long as the other
 * does.
 */
function isConnected(context: RelocatorContext, node: NodeId): boolean {
  return !isFenced(context, node) && (context.nodes.length === 2 || !isWithoutRingZero(context, node));
}

/** Whether the VM's bridge may still return, or turn out to be lost for all, before the VM leaves it. */
export function waitsForBridge(
  context: RelocatorContext,
  entry: VmEntry,
  record: VmRecord,
  isLive: boolean,
): boolean {
  const { config } = context.state;
  const { sinceUs = null, wasCommon = false } = entry.unreachable ?? {};
  if (sinceUs === null) return true;
  if (!isLive || wasCommon) return waitsUntil(context, sinceUs + relocateAfterUs(config, record));
  return isWithoutRingZero(context, config.node) && waitsUntil(context, sinceUs + REPORTS_APART_US);
}

/** Whether the VM has waited for long enough on a host without ring 0. */
export function isOverdue(context: RelocatorContext, entry: VmEntry, record: VmRecord): boolean {
  const { vm, state } = entry;
  const sinceUs = entry.unreachable?.sinceUs ?? null;
  if (sinceUs === null || state.owner === null) return false;
  if (!isWithoutRingZero(context, state.owner) || !isGated(record) || record.unprotected !== undefined)
    return false;
  const { config, blocked } = context.state;
  const isUnserved = instanceAt(context, state.owner, vm)?.unserved === true;
  const waitUs = relocateAfterUs(config, record) - (isUnserved ? STORAGE_NOTICE_US : 0);
  // A move saves the guest's memory or its unwritten data, which is worth as long a wait as a stalled storage.
  const isMoving = isIn(entry, "migrating", "restarting") || blocked[vm]?.code === "VM_MOVE_WAITS";
  const moveUs = isMoving && !isUnserved ? config.storagePatienceUs : 0;
  return !waitsUntil(context, sinceUs + Math.max(waitUs, moveUs, REPORTS_APART_US));
}

export function isWithoutRingZero(context: RelocatorContext, node: NodeId): boolean {
  return reportOf(context, node)?.withoutRingZero === true;
}

/** DRBD uses only ring 0. Without it, neither a live migration nor a shutdown of the guest could complete. */
export function lacksReplicationLink(context: RelocatorContext, node: NodeId, record: VmRecord): boolean {
  return isReplicated(record) && isWithoutRingZero(context, node);
}
