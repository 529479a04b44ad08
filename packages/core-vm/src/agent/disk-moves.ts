/**
 * A host's part in a move with disks (ADR 117). The target's files become the VM's disks with its claim. Before that they
 * count only while the migrated instance exists, so the target needs nobody's word to delete them.
 */
import {
  createdPaths,
  type DiskArrival,
  type DiskMove,
  isSameJson,
  MOVE_HOLD_ID,
  type PlacementName,
  quotedForShell,
  type VmOrder,
  type VmRecord,
} from "@quorate/contracts";
import { orderStep, type StepError } from "@quorate/core-step";
import { isHeldForMove, runsOnLocalDisk, samePlacement } from "../placement.ts";
import { hasStep } from "./blocked.ts";
import type { VmFacts } from "./facts.ts";
import { activeVms } from "./idle.ts";
import type { VmStep } from "./operations.ts";
import { factsFor, type VmContext, type VmHostState } from "./state.ts";

const filesKey = (vm: string) => `files:${vm}`;

export function diskArrivalsOf(state: VmHostState): DiskArrival[] {
  return activeVms(state).flatMap(({ diskArrival }) => diskArrival ?? []);
}

function isSaved({ savedDiskArrivals }: VmHostState, arrival: DiskArrival): boolean {
  return savedDiskArrivals.some((each) => isSameJson(each, arrival));
}

/** Returns whether the target may create its files: their paths are on disk, and no earlier move has left any. */
export function noteDiskArrival(
  { state }: VmContext,
  facts: VmFacts,
  { vm, placement, disks }: VmOrder & { kind: "incoming" },
): boolean {
  if (disks === undefined) return true;
  // The claim would replace the record that names the old images.
  if (facts.record?.released?.disks !== undefined || state.operations[filesKey(vm)] !== undefined)
    return false;
  facts.diskArrival ??= { vm, placement, paths: createdPaths(disks), isKept: false };
  return samePlacement(facts.diskArrival.placement, placement) && isSaved(state, facts.diskArrival);
}

/** The master would otherwise wait for a target that has given its files up. */
export function noteLostArrival(
  facts: VmFacts,
  { vm, placement, disks }: VmOrder & { kind: "incoming" },
): void {
  if (disks === undefined || samePlacement(facts.failure?.placement, placement)) return;
  const hint = "The VM stays on its current host. Try again.";
  facts.failure = { vm, placement, code: "VM_MOVE_CANCELLED", message: "its target was interrupted", hint };
}

/** Whether this incarnation has created the files for that placement, and still waits for their data. */
export function awaitsDisks(state: Readonly<VmHostState>, vm: string, placement: PlacementName): boolean {
  const facts = state.vms[vm];
  if (facts?.instance?.state !== "incoming" || hasStep(state, facts)) return false;
  const isPrepared = samePlacement(facts.diskArrival?.placement, placement);
  return isPrepared && samePlacement(facts.instance.placement, placement);
}

/** Whether the claim would switch the VM to files that this host may have deleted. */
export function lacksArrivedDisks(
  { state }: VmContext,
  facts: VmFacts,
  order: VmOrder & { kind: "run" },
): boolean {
  if (order.record.released?.disks?.to !== state.config.node) return false;
  const isComplete = facts.instance?.state === "incoming-complete";
  return !isComplete || !samePlacement(facts.diskArrival?.placement, order.placement);
}

/** Call this with the claim, so that one write stores both. */
export function keepArrivedDisks(facts: VmFacts, placement: PlacementName): void {
  const { diskArrival } = facts;
  if (diskArrival !== undefined && samePlacement(diskArrival.placement, placement))
    facts.diskArrival = { ...diskArrival, isKept: true };
}

/** Returns the source's record as this host claims it. */
export function withArrivedDisks({ state }: VmContext, record: VmRecord): VmRecord {
  const { disks, to } = record.released ?? {};
  if (disks?.to !== state.config.node || to == null) return record;
  const earlier = (record.disksLeft ?? []).filter(({ node }) => node !== disks.from);
  const { soleHost: _theSource, ...rest } = record;
  const { definition, storages, nfs, isStopped } = disks.move;
  // The instance that has arrived has no guest, and the VM has no memory on this host that it could claim.
  const held = isStopped && {
    started: { definition: definition.to, gated: record.gated, hold: MOVE_HOLD_ID },
    lastRun: { node: disks.to, withMib: 0 },
  };
  const moved = { ...rest, ...held, disksLeft: [...earlier, { node: disks.from, to }] };
  // A definition that was stored at the last moment follows the running VM's disks, like any other.
  if (record.definition !== definition.from) return moved;
  const switched = { ...moved, definition: definition.to, storages };
  if (nfs === undefined) return switched;
  // The instance may have a device that no gate holds. Only this host's comparison shows that it has none.
  const released = { ...record.released, to, wasUngated: true as const };
  return { ...switched, storage: "shared", gated: nfs.gated, released };
}

/** Returns why the source must not begin a migration with these disks, or go on with it. */
export function objectionToSend(
  { state }: VmContext,
  { vm, record }: VmFacts,
  disks: DiskMove | undefined,
): StepError | null {
  const object = (message: string) => ({
    code: "VM_MOVE_CANCELLED" as const,
    message,
    hint: `The VM stays on its current host. See: quorate vm show ${quotedForShell(vm)}`,
  });
  if (record === null) return null;
  // A copy of a running guest's images would lack its later writes.
  if (isHeldForMove(record) !== (disks?.isStopped === true))
    return object("it was started or stopped meanwhile");
  // The order of a new master lacks the disks, and the guest would go on with files that were never filled.
  if (disks === undefined) return runsOnLocalDisk(record) ? object("its disk is on its host only") : null;
  if (record.definition !== disks.definition.from) return object("its definition was changed meanwhile");
  return state.leaving === null ? null : object("its host is being stopped");
}

/** Removes what a move has left on its target or on its source. */
export function planDiskCleanUp(context: VmContext, facts: VmFacts): void {
  const { state } = context;
  const { vm, diskArrival, instance, saved } = facts;
  const order = state.orders[vm]?.order;
  if (diskArrival !== undefined) {
    const { placement, isKept } = diskArrival;
    const isOrdered = order?.kind === "incoming" && samePlacement(order.placement, placement);
    const isAbandoned = instance === null && (!isOrdered || samePlacement(facts.receiveTried, placement));
    if (isKept ? isSaved(state, diskArrival) : isAbandoned)
      orderStep(context, filesKey(vm), { kind: "settle-arrival", ...diskArrival });
    return;
  }
  const { disks, to } = saved?.released ?? {};
  if (disks === undefined || facts.record?.released?.disks === undefined || instance !== null) return;
  const { images, isStopped } = disks.move;
  if (order?.kind === "destroy" && samePlacement(order.disksLeftTo, to))
    orderStep(context, filesKey(vm), { kind: "delete-images", vm, images, ...(isStopped && { isStopped }) });
}

export function takeCleanUp(
  context: VmContext,
  step: VmStep & { kind: "settle-arrival" | "delete-images" },
): void {
  const { vm } = step;
  const facts = factsFor(context.state, vm);
  if (step.kind === "settle-arrival") {
    facts.diskArrival = undefined;
    const message = `${vm} has not moved here, so the files that were created for it are deleted: ${step.paths.join(", ")}.`;
    if (!step.isKept) context.recordReason("VM_DISKS_DISCARDED", message, { vm });
    return;
  }
  const { record } = facts;
  if (record?.released?.disks === undefined) return;
  const { disks, ...released } = record.released;
  facts.record = { ...record, released };
  const paths = step.images.map(({ from }) => from).join(", ");
  const message = `The disks of ${vm} have moved to node ${disks.to}, so its images here are deleted: ${paths}.`;
  context.recordReason("VM_DISKS_MOVED", message, { vm, to: disks.to });
}
