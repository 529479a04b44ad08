import { type InstanceFailure, isOptionalMove, type NodeId, startLimitMs } from "@quorate/contracts";
import { waitsUntil, wakeAt } from "@quorate/core-step";
import { MOVE_STALLED } from "../../agent/migration.ts";
import { inspectEveryUs } from "../../agent/state.ts";
import { isHeldForMove, runningSize, runsOnLocalDisk, samePlacement } from "../../placement.ts";
import { withdrawForBackup } from "../backup-waits.ts";
import { isOverruled } from "../disk-moves.ts";
import { DRAIN_PAUSE_US } from "../migration-cancel.ts";
import { isTargetReady } from "../orders.ts";
import { otherHolder } from "../place.ts";
import {
  answered,
  holdsNone,
  instanceAt,
  isFenced,
  isLeaving,
  isSameInstance,
  newestRecord,
  recordAt,
  reportOf,
} from "../queries.ts";
import { type EntryIn, isIn, type OwnedEntry, type RelocatorContext } from "../state.ts";
import { changeState, type Migration, migrationOf, updateMigration } from "../vm-state.ts";
import { reviewPlaced } from "./placed.ts";

type MigratingEntry = EntryIn<"migrating">;

/** A source that reports progress cancels a stalled migration itself. This limit is for a source that reports none. */
const MOVE_LIMIT_US = 600_000_000;
/**
 * How long the VM of a stopping host keeps being offered to hosts that cannot take it at the moment, because their
 * hypervisor is starting or silent, or a storage or network is down there. Preserving the VM's memory is worth the
 * wait, and a stop may take minutes.
 */
export const STOP_RETRY_US = 20_000_000;
const OFFER_AGAIN_US = 1_000_000;

/**
 * Handles the state `migrating`. Each part may end the migration. Unless the source has handed the VM over, the VM is
 * then reviewed like a placed one, because it can also end on its owner.
 */
export function reviewMigrating(context: RelocatorContext, entry: OwnedEntry): void {
  if (isIn(entry, "migrating")) withdrawForBackup(context, entry);
  if (isIn(entry, "migrating")) followMove(context, entry);
  if (isIn(entry, "migrating")) followTarget(context, entry);
  if (isIn(entry, "migrating")) reviewMove(context, entry);
  if (!isHandedOver(context, entry)) reviewPlaced(context, entry);
}

/** Whether the source has released the VM to the migration's target while ownership has not yet passed. */
function isHandedOver(context: RelocatorContext, { vm, placement, state }: OwnedEntry): boolean {
  const migration = migrationOf(state);
  if (migration === null) return false;
  const source = recordAt(context, state.owner, vm);
  return samePlacement(source?.placement, placement) && samePlacement(source?.released?.to, migration.target);
}

/** Notes the source's progress, and the first answer of the target of a migration that was taken over. */
function followMove(context: RelocatorContext, entry: MigratingEntry): void {
  const { vm } = entry;
  const { owner, migration } = entry.state;
  const reportedMs = instanceAt(context, owner, vm)?.migration?.progress?.elapsedMs;
  if (reportedMs !== undefined && reportedMs !== migration.reportedMs)
    updateMigration(entry, { reportedMs, sinceUs: context.nowUs });
  if (migration.awaitsTarget !== true || !answered(context, migration.to)) return;
  updateMigration(entry, { awaitsTarget: false });
  if (!isSameInstance(instanceAt(context, migration.to, vm), migration.target))
    abortMove(context, entry, "the VM disappeared on the target host");
}

/** The source cancels a migration whose target is no longer ready, because its order changes. It does not learn why. */
function followTarget(context: RelocatorContext, entry: MigratingEntry): void {
  const { vm } = entry;
  const { owner, migration } = entry.state;
  const { to, readyIncarnation, interruption } = migration;
  const incarnation = context.state.cluster.reports[to]?.incarnation;
  if (isTargetReady(context, vm, migration)) {
    if (incarnation !== readyIncarnation) updateMigration(entry, { readyIncarnation: incarnation });
    return;
  }
  const isSending = instanceAt(context, owner, vm)?.migration !== undefined;
  if (!isSending || readyIncarnation === undefined || interruption !== undefined) return;
  const isThere = isSameInstance(instanceAt(context, to, vm), migration.target);
  const lost = isThere ? "the target host lost its lease" : "the VM disappeared on the target host";
  const restarted = "the failover-actuator of the target host restarted";
  if (incarnation !== undefined)
    updateMigration(entry, { interruption: incarnation === readyIncarnation ? lost : restarted });
}

/**
 * Follows a live migration. Ownership passes when the source reports, from its stored record, that it has released the
 * VM to the target.
 */
function reviewMove(context: RelocatorContext, entry: MigratingEntry): void {
  const { vm, placement } = entry;
  const { owner, migration } = entry.state;
  const record = newestRecord(context, vm)?.record ?? null;
  const source = recordAt(context, owner, vm);
  const gone = source !== null && samePlacement(source.placement, placement) && source.released !== null;
  if (record !== null && isOverruled(record, migration))
    return abortMove(context, entry, "another command was given for the VM");
  if (gone && holdsNone(context, owner, vm)) {
    const instance = instanceAt(context, migration.to, vm);
    const complete = isSameInstance(instance, migration.target) && instance.state === "incoming-complete";
    if (
      samePlacement(source.released?.to ?? null, migration.target) &&
      complete &&
      !isFenced(context, migration.to)
    ) {
      const free = record !== null && otherHolder(context, vm, record, migration.to) === undefined;
      if (free) completeMove(context, entry);
      return;
    }
    const lost =
      isFenced(context, migration.to) || (holdsNone(context, migration.to, vm) && instance === null);
    // The target's report may still be on its way. If the target is still waiting after two inspections, what arrived
    // has died.
    const leftAtUs = migration.leftAtUs ?? context.nowUs;
    updateMigration(entry, { leftAtUs });
    const { tokenUs } = context.state.config;
    const limitUs = 2 * (isSameInstance(instance, migration.target) ? inspectEveryUs(tokenUs) : tokenUs);
    if (!lost && waitsUntil(context, leftAtUs + limitUs)) return;
    // A target that cannot look may have the only instance, and no other could be started before its answer.
    if (!lost && !canLook(context, migration.to)) {
      updateMigration(entry, { leftAtUs: context.nowUs });
      return wakeAt(context, context.nowUs + limitUs);
    }
    return abortMove(context, entry, "the VM disappeared on the target host");
  }
  // A migrating guest cannot be asked to shut down. The target stays until the source has kept it, because the migration
  // may have completed already.
  const isToStop = !gone && record !== null && record.wanted !== "running" && !isHeldForMove(record);
  if (isToStop) cancel(entry, "the VM is to be stopped");
  if (isFenced(context, owner)) {
    // The delay before another migration must not hold up the restart of a VM whose host is gone.
    entry.retryAtUs = context.nowUs;
    return abortMove(context, entry, "its host is gone");
  }
  if (isFenced(context, migration.to)) return abortMove(context, entry, "the target host is gone");
  if (isLeaving(context, migration.to)) cancel(entry, "the target host is being stopped");
  // Of two hosts, one may be out of the view without being fenced. It is not readmitted while it expects the VM.
  if (!context.quorumStatus.members.includes(migration.to))
    cancel(entry, "the target host dropped out of the cluster");
  if (entry.state.migration.cancelled && hasSourceKeptVm(context, entry)) {
    entry.retryAtUs = context.nowUs;
    return abortMove(context, entry, whyCancelled(entry.state.migration));
  }
  for (const node of [owner, migration.to]) {
    const failure = reportOf(context, node)?.failures.find((each) => each.vm === vm);
    // The source also reports failures of earlier migrations, so the target placement must match.
    const about = node === owner ? failure?.move : failure?.placement;
    if (failure !== undefined && samePlacement(about, migration.target))
      return refuseMove(context, entry, failure);
  }
  const startUs = record === null ? 0 : startLimitMs(runningSize(record).memoryMib) * 1000;
  if (waitsUntil(context, migration.sinceUs + Math.max(MOVE_LIMIT_US, 2 * startUs))) return;
  refuseMove(context, entry, {
    code: MOVE_STALLED,
    message: "no progress was reported for ten minutes or more",
  });
}

function canLook(context: RelocatorContext, node: NodeId): boolean {
  const { config, reportedAtUs } = context.state;
  const report = reportOf(context, node);
  const isRecent = context.nowUs - (reportedAtUs[node] ?? 0) < config.tokenUs;
  return report !== null && isRecent && report.hypervisorSilent !== true;
}

function completeMove(context: RelocatorContext, entry: MigratingEntry): void {
  const { vm } = entry;
  const { owner, migration } = entry.state;
  const how = migration.disks?.isStopped === true ? "moved" : "live-migrated";
  const message = `${vm} was ${how} from node ${owner} to node ${migration.to}.`;
  context.recordReason("VM_MOVED", message, { vm, from: owner, to: migration.to });
  changeState(context, entry, { name: "placed", owner: migration.to });
  entry.placement = migration.target;
  entry.fence = undefined;
  entry.givenAtUs = context.nowUs;
  entry.notBeforeUs = context.nowUs;
  entry.retryAtUs = context.nowUs;
  entry.moveBroken = false;
  entry.refusedBy = [];
  entry.moveFailure = null;
  entry.drainPausedUntilUs = 0;
}

function cancel(entry: MigratingEntry, interruption: string): void {
  const { migration } = entry.state;
  if (!migration.cancelled || migration.interruption === undefined)
    updateMigration(entry, { cancelled: true, interruption });
}

function whyCancelled({ byOperator, interruption = "it was cancelled" }: Migration): string {
  return byOperator === true ? "an operator cancelled it" : interruption;
}

/** Whether the source has accepted the order to keep or stop the VM and is no longer migrating it. */
function hasSourceKeptVm({ masterState, state }: RelocatorContext, entry: MigratingEntry): boolean {
  const { vm } = entry;
  const { owner } = entry.state;
  const lastSent = masterState.lastSent[owner];
  const report = state.cluster.reports[owner];
  const isOrdered =
    lastSent?.body.orders.some(
      (order) => order.vm === vm && (order.kind === "run" || order.kind === "stop"),
    ) === true;
  if (!isOrdered || report === undefined || report.adopted.number < lastSent.number) return false;
  return report.copies.some(
    (instance) => instance.vm === vm && (instance.state === "running" || instance.state === "paused"),
  );
}

export function abortMove(
  context: RelocatorContext,
  entry: MigratingEntry,
  why: string,
  hint?: string,
): void {
  const { vm } = entry;
  const { owner, migration } = entry.state;
  const { to } = migration;
  entry.moveFailure = { to, why, hint, atUs: context.nowUs };
  // A stopping host has no time for a back-off.
  if (isLeaving(context, owner)) entry.retryAtUs = context.nowUs;
  context.masterState.refusals[vm] = { to, why: migration.byOperator === true ? why : `it failed: ${why}` };
  const message = `The move of ${vm} from node ${owner} to node ${to} failed: ${why}.`;
  context.recordReason("VM_MOVE_FAILED", message, { vm, to });
  changeState(context, entry, { name: "placed", owner });
}

/**
 * Handles a migration that failed although both hosts are up. If the VM's policy allows it, the VM is moved by a
 * restart at once.
 */
function refuseMove(
  context: RelocatorContext,
  entry: MigratingEntry,
  failure: Pick<InstanceFailure, "code" | "message" | "hint">,
): void {
  const { vm } = entry;
  const { owner, migration } = entry.state;
  const isStalled = failure.code === MOVE_STALLED && migration.byOperator !== true;
  if (migration.cancelled && !isStalled) {
    abortMove(context, entry, whyCancelled(migration));
    entry.retryAtUs = context.nowUs;
    return;
  }
  const why = failure.message.replace(/\.$/, "");
  // The source also cancels by itself, for example when it loses its lease. That is no reason against another attempt.
  if (failure.code === "VM_MOVE_CANCELLED")
    return abortMove(context, entry, migration.interruption ?? why, failure.hint);
  abortMove(context, entry, why, failure.hint);
  if (isLeaving(context, owner)) {
    // The guest would be just as busy during a migration to any other host.
    if (isStalled) entry.moveBroken = true;
    // Other hosts are tried first, if there are any. A host that still refuses after STOP_RETRY_US ends the attempts.
    const sinceUs = context.masterState.stoppingHosts[owner] ?? context.nowUs;
    if (!entry.refusedBy.includes(migration.to)) entry.refusedBy = [...entry.refusedBy, migration.to];
    else if (context.nowUs - sinceUs >= STOP_RETRY_US) entry.moveBroken = true;
    else {
      entry.retryAtUs = context.nowUs + OFFER_AGAIN_US;
      wakeAt(context, entry.retryAtUs);
    }
    return;
  }
  const record = newestRecord(context, vm)?.record;
  const mayRestart =
    record?.move === "live-or-restart" && !runsOnLocalDisk(record) && !context.quorumStatus.disarmed;
  if (!mayRestart || isOptionalMove(entry.mark)) {
    if (!context.state.config.policy.blocked.includes(owner)) return;
    if (isStalled) entry.drainPausedUntilUs = context.nowUs + DRAIN_PAUSE_US;
    else
      entry.refusedBy = entry.refusedBy.includes(migration.to)
        ? [migration.to]
        : [...entry.refusedBy, migration.to];
    return;
  }
  entry.moveBroken = true;
  entry.retryAtUs = context.nowUs;
  delete context.masterState.refusals[vm];
  context.masterState.moves[vm] = { to: migration.to, askedAtUs: context.nowUs, isFallback: true };
}
