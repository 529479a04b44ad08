/** Keeps a VM from being started while another one has one of its disks open (ADR 67). */
import type { VmId } from "@quorate/contracts";
import { waitsUntil } from "@quorate/core-step";
import { remedyOf, useText } from "../disk-conflicts.ts";
import { imagesOf, type OpenOverlap, openOverlapsOf, overlapsOf, unreadUsers } from "../open-disks.ts";
import { instanceAt, isSameInstance, managedVms, newestRecord, settledAtUs } from "../queries.ts";
import { block, type RelocatorContext, type VmLack } from "../state.ts";
import type { StoredRecord } from "../../cluster/cluster-vms.ts";
import { dropOwner } from "../vm-state.ts";

/** Reading the disks of a new definition or domain normally takes milliseconds, and a few seconds for thousands. */
const READ_US = 3_000_000;

function firstHolder(context: RelocatorContext, stored: StoredRecord, isForecast = false) {
  return openOverlapsOf(context, stored, stored.record.definition, isForecast)[0];
}

/**
 * Whether the start of these VMs waits for disks to be read. They wait together, so that the order in which the
 * definitions are read does not decide which VM gets the room.
 */
export function waitsForReading(context: RelocatorContext, vms: readonly VmId[]): boolean {
  const { masterState, state, nowUs } = context;
  const isUnread = (vm: VmId) =>
    imagesOf(context, newestRecord(context, vm)?.record.definition ?? "") === undefined;
  if (
    state.images === undefined ||
    vms.length === 0 ||
    !(vms.some(isUnread) || unreadUsers(context).length > 0)
  ) {
    delete masterState.readingSinceUs;
    return false;
  }
  masterState.readingSinceUs ??= nowUs;
  return isReading(context);
}

export function isReading(context: RelocatorContext): boolean {
  const { readingSinceUs } = context.masterState;
  return readingSinceUs !== undefined && waitsUntil(context, readingSinceUs + READ_US);
}

/** Whether another VM has a disk of this one's definition open. If so, it notes that as the reason. */
export function waitsForDisk(context: RelocatorContext, vm: VmId, isForecast: boolean): boolean {
  const stored = newestRecord(context, vm);
  const holder = stored === null ? undefined : firstHolder(context, stored, isForecast);
  if (holder === undefined) return false;
  const message = `${vm} waits: ${useText(context, holder)}. ${remedyOf(context, vm, holder)}`;
  block(context, vm, "VM_DISK_IN_USE", message, holder.node);
  return true;
}

/** Whether a VM on a member was changed while it ran, and its present disks cannot be fetched from there. */
export function waitsForUnreadDisks(context: RelocatorContext, vm: VmId): boolean {
  if (context.state.images === undefined) return false;
  const user = unreadUsers(context).find(({ kind, name }) => kind !== "unmanaged" && name !== vm);
  if (user === undefined) return false;
  const message = `${vm} waits: node ${user.node} has not said yet which disks ${user.name} has open.`;
  block(context, vm, "VM_WAITS_FOR_ANSWER", message, user.node);
  return true;
}

/** Tells the planner that no host could start the VM, so that a running one is not shut down for a restart. */
export function disksInUse(context: RelocatorContext, stored: StoredRecord): VmLack[] {
  const holder = firstHolder(context, stored);
  return holder === undefined ? [] : [{ what: lackText(holder), nodes: [...context.nodes], only: "start" }];
}

function lackText({ mine, user }: OpenOverlap): string {
  return `the disk ${mine.source}, which ${user.name} has open`;
}

/** Returns when the last writes have settled that other VMs on fenced hosts have sent to this VM's disks. */
export function disksSettledAtUs(context: RelocatorContext, vm: VmId): number {
  const stored = newestRecord(context, vm);
  const overlaps = stored === null ? [] : overlapsOf(context, stored, stored.record.definition);
  const ends = overlaps.map(({ user }) => {
    if (user.kind !== "unmanaged") return settledAtUs(context, user.name);
    const proof = context.masterState.proofs[user.node];
    return proof === undefined ? 0 : proof.atUs + context.state.config.storageSettleUs;
  });
  return Math.max(0, ...ends);
}

/** A start may wait minutes for its turn (`starts_per_node`), and another VM may open its disk meanwhile. */
export function withdrawQueuedStarts(context: RelocatorContext): void {
  if (
    !Object.values(context.state.cluster.reports).some(({ copies }) =>
      copies.some(({ queued }) => queued === true),
    )
  )
    return;
  for (const { entry, newest } of managedVms(context)) {
    const instance = entry.state.owner === null ? null : instanceAt(context, entry.state.owner, entry.vm);
    const isQueued = isSameInstance(instance, entry.placement) && instance.queued === true;
    if (isQueued && firstHolder(context, newest) !== undefined) dropOwner(context, entry);
  }
}
