/**
 * A host's part in live migrations: it follows their progress, cancels those that stall, and announces a VM's new
 * switch port.
 */
import {
  type InstanceReport,
  type MigrationProgress,
  quotedForShell,
  type VmId,
  type VmOrder,
} from "@quorate/contracts";
import { objectionToSend } from "./disk-moves.ts";
import type { VmOperation } from "./operations.ts";
import type { VmFacts } from "./facts.ts";
import type { VmContext, VmHostState } from "./state.ts";
import { addSample, beginHistory, type ProgressHistory, stallOf } from "./migration-progress.ts";
import { isHeldForMove, runningSize, samePlacement } from "../placement.ts";
import { type StepError, orderStep, waitsUntil } from "@quorate/core-step";

export const MOVE_STALLED = "VM_MOVE_STALLED";

export function beginMigration(
  context: VmContext,
  facts: VmFacts,
  { to, target }: Pick<VmOrder & { kind: "migrate" }, "to" | "target">,
): void {
  const history = beginHistory(
    context.nowUs,
    facts.record === null ? 0 : runningSize(facts.record).memoryMib,
  );
  facts.migration = { to, target, history, cancelled: null };
}

export function takeProgress({ state, nowUs }: VmContext, vm: VmId, sample: MigrationProgress): void {
  const facts = state.vms[vm];
  if (facts === undefined || facts.migration === null) return;
  facts.migration = { ...facts.migration, history: addSample(facts.migration.history, sample, nowUs) };
}

/** The source decides this itself, so that a change of master neither resets nor loses the decision. */
export function giveUpStalled(context: VmContext, facts: VmFacts): void {
  const { vm, migration } = facts;
  if (migration === null) return;
  const objection = facts.sentDisks && objectionToSend(context, facts, facts.sentDisks.move);
  if (migration.cancelled === null && objection != null)
    facts.migration = { ...migration, cancelled: objection };
  else if (migration.cancelled === null) {
    const { atUs, why } = stallOf(migration.history);
    if (waitsUntil(context, atUs)) return;
    const hint = stallHint(vm, migration.history, isHeldForMove(facts.record));
    facts.migration = { ...migration, cancelled: { code: MOVE_STALLED, message: why, hint } };
    const message = `The move of ${vm} to node ${migration.to} was aborted: ${why}.`;
    context.recordReason("VM_MOVE_STALLED", message, { vm, to: migration.to });
  }
  cancelMigration(context, facts);
}

export function stallHint(vm: VmId, { latest }: ProgressHistory, isStopped = false): string {
  if (isStopped) return "Check the network between the hosts, and the disks of both. Then try again.";
  if (latest?.round === 0)
    return "Check the network between the hosts, raise the limit (migration_bandwidth, or --bandwidth of quorate vm move), or try again when the guest writes less.";
  // The target's QEMU opens the disks before any memory is sent, and waits for their server without a timeout.
  if ((latest?.sentMib ?? 0) === 0)
    return "The target may be waiting for the VM's storage: qemu-nbd serves only one client unless it runs with --shared=0 --persistent (nbd.md in the manual). Otherwise check that TCP ports 49152 to 49215 are open between the hosts.";
  return `Raise the limit (migration_bandwidth, or --bandwidth of quorate vm move), try again when the guest is less busy, or allow a restart: quorate vm policy ${quotedForShell(vm)} --move live-or-restart`;
}

export function cancelKey(vm: VmId): string {
  return `cancel:${vm}`;
}

export function cancelMigration(context: VmContext, facts: VmFacts): void {
  const { vm, migration } = facts;
  if (migration?.cancelled === null) {
    const message = facts.confirmed === null ? "its host lost its lease" : "it was cancelled";
    const cancelled = {
      code: "VM_MOVE_CANCELLED" as const,
      message,
      hint: "The VM stays on its current host.",
    };
    facts.migration = { ...migration, cancelled };
  }
  orderStep(context, cancelKey(vm), { kind: "cancel-migration", vm });
}

/** Returns why this host cancelled the migration that has just failed. libvirt only reports "canceled by client". */
export function cancellationOf({ vms }: VmHostState, { step }: VmOperation): StepError | null {
  return step.kind === "migrate-instance" ? (vms[step.vm]?.migration?.cancelled ?? null) : null;
}

export function migrationReport({ migration, mark }: VmFacts): Pick<InstanceReport, "migration"> {
  if (migration === null) return {};
  const { to, target, history, cancelled } = migration;
  const progress = history.latest === null ? {} : { progress: history.latest };
  const cancelling = cancelled === null ? {} : { cancelling: true };
  return { migration: { to, target, ...cancelling, ...progress, ...(mark === undefined ? {} : { mark }) } };
}

/**
 * A new master's first assignment has no orders. The target of a migration retains its `incoming` order meanwhile, or
 * its gate would close and reset the connections that QEMU has opened. This is safe: the order only lets a paused QEMU
 * read, the host reports that instance, and a master that does not want it orders `destroy`.
 */
export function retainedIncomingOrders({ orders, vms }: VmHostState): VmHostState["orders"] {
  const retained = Object.entries(orders).filter(([vm, { order }]) => {
    const facts = vms[vm];
    if (order.kind !== "incoming" || facts === undefined) return false;
    return (
      samePlacement(facts.instance?.placement, order.placement) &&
      samePlacement(facts.confirmed, order.placement)
    );
  });
  return Object.fromEntries(retained);
}

/**
 * QEMU announces a VM's MAC addresses when it is resumed, but the network gate opens only afterwards. Without a second
 * announcement the switches keep sending a quiet guest's frames to its old host.
 */
export function planAnnouncement(context: VmContext, facts: VmFacts): void {
  if (!facts.unannounced || facts.instance?.state !== "running" || !facts.open.network) return;
  if (orderStep(context, `announce:${facts.vm}`, { kind: "announce-instance", vm: facts.vm }))
    facts.unannounced = false;
}
