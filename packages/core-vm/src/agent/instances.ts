import {
  assertNever,
  comparePlacements,
  compareRecords,
  MOVE_HOLD_ID,
  type PlacementName,
  type VmId,
  type VmOrder,
  type VmRecord,
} from "@quorate/contracts";
import { orderStep, sortedValues, wakeAt } from "@quorate/core-step";
import {
  isGated,
  isHeldForMove,
  nameOf,
  reliesOnWatchdog,
  runsHandedBack,
  samePlacement,
  shorterGuarantee,
  startedFrom,
} from "../placement.ts";
import { arrivalsOf } from "./arrivals.ts";
import { waitsForBackup, watchBackup } from "./backups.ts";
import { markOfClaim } from "./disk-doubts.ts";
import {
  diskArrivalsOf,
  lacksArrivedDisks,
  noteDiskArrival,
  objectionToSend,
  planDiskCleanUp,
  withArrivedDisks,
  keepArrivedDisks,
  noteLostArrival,
} from "./disk-moves.ts";
import { isClaimed } from "./gates.ts";
import { planClock } from "./guest-clock.ts";
import { forgetForcedStops, orderIfForced, planStop, reviewStop, withdrawStop } from "./guest-stop.ts";
import { noteReturns, orderWhileLeaving, orderWithoutMaster } from "./host-stop.ts";
import { noteHostMemory } from "./host-memory.ts";
import { beginMigration, cancelKey, cancelMigration, giveUpStalled, planAnnouncement } from "./migration.ts";
import { ageMark, noteMark } from "./move-mark.ts";
import { planProtection } from "./protection.ts";
import { discardLeftovers, releaseWhatIsOver, resetStorage, retire } from "./retire.ts";
import { vmsThatMayStart, waitsInQueue } from "./start-queue.ts";
import { instanceKey, shutdownKey } from "./operations.ts";
import { isHold, isOver, needsReset, runsUnprotected, setMigratesPaused, type VmFacts } from "./facts.ts";
import type { HeldOrder, VmContext } from "./state.ts";
import { planRebootAction } from "./stay-off.ts";
import { isJoined, planFence, planJoin } from "./storage-fence.ts";
import { resume, suspendToRegister, suspendUnconfirmed } from "./suspend.ts";
import { withdrawToolStart } from "./tool-starts.ts";
import { guardOf, isGuarded, isWatchdogLost } from "./watchdog.ts";
import { isNameTaken, mayRunUnplaced, reviewUnmanaged } from "./unmanaged.ts";
import { noteUnsavedRelease } from "./unsaved-release.ts";
import { activeVms } from "./idle.ts";

/** Compares each VM's order with its instance, and orders the steps that are missing. */
export function planInstances(context: VmContext): void {
  const { state } = context;
  reviewUnmanaged(context);
  // No instance is touched before this incarnation has inspected which ones exist.
  const all = state.instancesSeenAtUs === null ? [] : activeVms(state);
  const mayStart = vmsThatMayStart(context);
  noteHostMemory(all);
  for (const facts of all) {
    if (facts.isQueued === true) facts.isQueued = false;
    watchBackup(context, facts);
    reviewStop(context, facts);
    const held = state.orders[facts.vm] ?? orderWithoutMaster(state, facts);
    if (held !== undefined) planVm(context, facts, held, mayStart);
  }
  for (const facts of all) {
    planProtection(context, facts);
    giveUpStalled(context, facts);
    ageMark(context, facts);
    if (!isHold(facts)) planGuest(context, facts);
    suspendUnconfirmed(context, facts);
    suspendToRegister(context, facts);
    endUnguarded(context, facts);
    if (facts.instance?.state === "ended") retire(context, facts, "it has ended");
    if (facts.instance?.state === "moved-out") retire(context, facts, "it was migrated away");
    // The target of a live migration has no record, and may have prepared its storage before it has an instance.
    const hasNone = facts.instance === null && !mayRunUnplaced(state, facts.vm);
    if (hasNone && facts.wasFoundOpen && discardLeftovers(context, facts)) facts.wasFoundOpen = false;
    releaseWhatIsOver(context, facts);
    planDiskCleanUp(context, facts);
    withdrawToolStart(context, facts);
    noteUnsavedRelease(context, facts);
  }
  planJoin(context);
  noteReturns(context);
  forgetForcedStops(context);
  saveRecords(context);
}

function planGuest(context: VmContext, facts: VmFacts): void {
  planAnnouncement(context, facts);
  planRebootAction(context, facts);
  planClock(context, facts);
}

function planVm(
  context: VmContext,
  facts: VmFacts,
  held: HeldOrder,
  mayStart: ReadonlySet<VmId> | null,
): void {
  const order = orderWhileLeaving(context, facts, orderIfForced(context, facts, held.order));
  if (order === null) return;
  noteMark(facts, order);
  if (order.kind === "run" || order.kind === "migrate") withdrawStop(context, facts);
  // Orders for a released placement are ignored. Any instance that has appeared since was started outside Quorate, and
  // the master decides whether to destroy it once it has been reported.
  if (order.kind !== "destroy" && isOver(facts, order.placement)) return;
  if (order.kind === "destroy") return retire(context, facts, whyDisowned(order));
  // Nothing is started beside a domain that may turn out to be a second instance.
  if (mayRunUnplaced(context.state, facts.vm)) return;
  // An instance that does not belong to this placement is destroyed first.
  if (facts.instance !== null && !samePlacement(facts.instance.placement, order.placement))
    return retire(context, facts, "it was not started under the VM's current placement");
  if (samePlacement(facts.confirmed, order.placement)) resetActive(context, facts);
  if (order.kind === "run")
    return planRun(context, facts, order, { notBeforeUs: held.notBeforeUs, mayStart });
  // Retiring withdraws the confirmation, so the end of a hold must not wait for one.
  if (order.kind === "stop" && isHold(facts)) return planStop(context, facts, order);
  // Such a guest has its disks without a lease, so it can shut down without one.
  if (order.kind === "stop" && runsUnprotected(facts)) return planStop(context, facts, order);
  if (!samePlacement(facts.confirmed, order.placement)) return;
  switch (order.kind) {
    case "incoming":
      return planIncoming(context, facts, order);
    case "stop":
      return planStop(context, facts, order);
    case "migrate":
      return planMigrate(context, facts, order);
    default:
      assertNever(order);
  }
}

/**
 * Resets the old connections of a VM whose gate expired while it was active, so that old writes cannot arrive after new
 * ones. Only then does the gate open again. A start counts too, because on NFS it waits until then.
 */
function resetActive(context: VmContext, facts: VmFacts): void {
  const { instance } = facts;
  const state = instance?.state;
  const isActive =
    state === "starting" || state === "running" || state === "migrating" || instance?.held === true;
  if (isActive && facts.storage === "dirty") resetStorage(context, facts);
}

function whyDisowned({ owner }: VmOrder & { kind: "destroy" }): string {
  return owner === null ? "the master has not placed the VM here" : `the VM belongs to node ${owner}`;
}

function planRun(
  context: VmContext,
  facts: VmFacts,
  order: VmOrder & { kind: "run" },
  { notBeforeUs, mayStart }: { notBeforeUs: number; mayStart: ReadonlySet<VmId> | null },
): void {
  const { nowUs } = context;
  const known = facts.record;
  if (known !== null && comparePlacements(known.placement, order.placement) > 0) return;
  const current = known !== null && samePlacement(known.placement, order.placement);
  // The endless gate of the previous, unprotected run must be closed before the record forgets it.
  if (!current && known?.unprotected !== undefined) return;
  // A host that has lost its records must not start a VM that belongs to libvirt.
  if (!current && runsHandedBack(order.record)) return;
  // Nothing is claimed, started or resumed without a master's confirmation under a valid lease (INV-7).
  if (!samePlacement(facts.confirmed, order.placement)) return;
  const { instance } = facts;
  if (!current) {
    if (lacksArrivedDisks(context, facts, order)) return;
    const record = claimOf(facts, withArrivedDisks(context, order.record), order.placement);
    // The watchdog is armed for the ordered record, whose disks may become shared only with this claim.
    const { storage } = order.record;
    const guard = guardOf(context, { ...record, storage }, record.started?.gated ?? record.gated);
    if (guard === "awaited") return;
    keepArrivedDisks(facts, order.placement);
    if (guard === "missing") {
      refuse(context, facts, record);
      return noteUnguarded(context, facts, record, record.placement);
    }
    const { watchdog } = context.state;
    const guarantee = guard === "armed" && watchdog !== null ? { watchdogUs: watchdog.timeoutUs } : {};
    facts.record = { ...guarantee, ...record };
    if (instance === null)
      facts.begun = { placement: order.placement, started: false, claimedAtUs: nowUs, fence: order.fence };
  }
  if (instance !== null) {
    if (instance.state === "migrating") cancelMigration(context, facts);
    // A pause that was given up may still take effect. Only a resume rules that out, so `suspended` stays on disk until
    // then.
    const isOurs = instance.state === "running" && facts.record?.suspended === true;
    if (
      (instance.state === "paused" && instance.held !== true) ||
      instance.state === "incoming-complete" ||
      isOurs
    )
      resume(context, facts);
    // The migration was aborted, and the memory that has arrived is useless.
    if (instance.state === "incoming") retire(context, facts, "its memory has not arrived completely");
    return;
  }
  if (!isClaimed(facts) || facts.begun === null || facts.begun.started) return;
  if (context.state.leaving !== null) return;
  if (facts.record !== null && isNameTaken(context.state, facts.vm)) {
    refuse(context, facts, facts.record);
    return noteNameTaken(facts, order.placement);
  }
  const isFenced = planFence(context, facts);
  if (nowUs < notBeforeUs) return wakeAt(context, notBeforeUs);
  if (needsReset(facts)) return resetStorage(context, facts);
  if (!isFenced || !isJoined(context.state, facts)) return;
  if (!facts.open.storage || facts.record === null || !isGuarded(context, facts.record)) return;
  // A request that was meant for the last instance would shut this one down.
  if (context.state.operations[shutdownKey(facts.vm)] !== undefined) return;
  if (!isHold(facts) && waitsInQueue(context, facts, mayStart)) return;
  if (
    !orderStep(context, instanceKey(facts.vm), { kind: "start-instance", vm: facts.vm, record: facts.record })
  )
    return;
  facts.begun = { ...facts.begun, started: true };
  facts.instance = { state: "starting", placement: order.placement, sinceUs: nowUs };
  facts.failure = null;
  if (isHold(facts)) return;
  const message = `${facts.vm} is being started here.`;
  context.recordReason("VM_STARTED", message, { vm: facts.vm, placement: nameOf(order.placement) });
}

/**
 * Builds the record with which this host claims the VM. Changes that this host stored after the master read its record
 * are retained, and so is a watchdog guarantee in either record. A master with 1.1.0 omits the fields that it does not
 * know.
 */
function claimOf(facts: VmFacts, ordered: VmRecord, placement: PlacementName): VmRecord {
  const own = facts.record;
  const newest = own !== null && compareRecords(own, ordered) > 0 ? own : ordered;
  const {
    returns: _elsewhere,
    unprotected: _ofThatRun,
    firstNode: _used,
    restartsAfter: _ended,
    migratesPaused: _ofThatInstance,
    ...record
  } = newest;
  // An instance that already exists, for example after a live migration, runs with the definition that its source
  // started.
  const fresh = startedFrom(record);
  const { ranWith: arrivedWith, removed, wasUngated } = ordered.released ?? {};
  const arrived = ordered.started ?? {
    ...fresh,
    ...(arrivedWith !== undefined && { arrivedWith, ...(removed && { removed }) }),
    ...(wasUngated && { gated: false }),
  };
  // A placement for a hold never boots the guest, and neither does one that a hold has overtaken.
  const hold = (ordered.hold ?? record.hold)?.id;
  const started = facts.instance === null ? { ...fresh, ...(hold !== undefined && { hold }) } : arrived;
  // Only the master's request keeps such a hold, so that none is left when the move has ended.
  if (record.hold?.id === MOVE_HOLD_ID) delete record.hold;
  // Neither does one for a tool that has given up since.
  if (ordered.onlyByTool === true && record.wanted !== "running") record.onlyByTool = true;
  const guarantee = shorterGuarantee(own?.watchdogUs, ordered.watchdogUs);
  const isSame = own?.definition === record.definition && own.snapshot !== undefined;
  const snapshot = isSame ? { snapshot: own.snapshot } : {};
  const paused = facts.instance !== null && ordered.migratesPaused === true && { migratesPaused: true };
  return {
    ...record,
    ...snapshot,
    ...guarantee,
    ...paused,
    ...markOfClaim(facts, ordered),
    placement,
    started,
    released: null,
    suspended: false,
  };
}

/** Ends the placement without a start. */
function refuse(context: VmContext, facts: VmFacts, record: VmRecord): void {
  const { placement } = record;
  facts.record = record;
  facts.begun = { placement, started: true };
  facts.instance = { state: "ended", placement, sinceUs: context.nowUs };
}

/** libvirt would refuse the VM too, but only after its UEFI variables had replaced those of that domain. */
function noteNameTaken(facts: VmFacts, placement: PlacementName): void {
  const message = "Another domain with its name runs on that host.";
  facts.failure = { vm: facts.vm, placement, code: "MACHINE_EXISTS", message };
}

function noteUnguarded(context: VmContext, facts: VmFacts, record: VmRecord, placement: PlacementName): void {
  const guaranteedSeconds = Math.round((record.watchdogUs ?? 0) / 1_000_000);
  const held =
    context.state.watchdog === null
      ? "none"
      : `${Math.round(context.state.watchdog.timeoutUs / 1_000_000)} s`;
  const message = `It needs a host with a watchdog of at most ${guaranteedSeconds} s, and this host has ${held}.`;
  facts.failure = { vm: facts.vm, placement, code: "WATCHDOG_MISSING", message };
}

/**
 * Destroys a VM whose watchdog has been lost, while the lease is still valid, so that the master starts it on a host
 * that has one. Otherwise the VM could run twice if this host went silent.
 */
function endUnguarded(context: VmContext, facts: VmFacts): void {
  const { record, instance, vm } = facts;
  if (record === null || record.released !== null || !reliesOnWatchdog(record) || !isWatchdogLost(context))
    return;
  if (instance !== null && !samePlacement(instance.placement, record.placement)) return;
  if (facts.failure?.code !== "WATCHDOG_MISSING") {
    const message = `${vm} is being killed here, because it needs a watchdog and this host's watchdog has failed.`;
    context.recordReason("WATCHDOG_LOST", message, { vm });
  }
  noteUnguarded(context, facts, record, record.placement);
  // The placement's one start counts as used, whether or not it had begun.
  facts.begun = { placement: record.placement, started: true };
  retire(context, facts, "this host's watchdog has failed");
}

function planIncoming(context: VmContext, facts: VmFacts, order: VmOrder & { kind: "incoming" }): void {
  // Writes that an older instance left in its connections must not pass when the storage gate opens for the target.
  if (needsReset(facts)) return resetStorage(context, facts);
  if (facts.instance !== null) return;
  const { record, from, placement } = order;
  if (samePlacement(facts.receiveTried, placement)) return noteLostArrival(facts, order);
  if (isNameTaken(context.state, facts.vm)) {
    facts.receiveTried = placement;
    return noteNameTaken(facts, placement);
  }
  const guard = guardOf(context, record, isGated(record));
  if (guard === "awaited") return;
  if (guard === "missing") {
    // No record is written, because the VM still belongs to the source.
    facts.receiveTried = placement;
    return noteUnguarded(context, facts, record, placement);
  }
  if (!facts.open.storage || !isJoined(context.state, facts)) return;
  if (!noteDiskArrival(context, facts, order)) return;
  const disks = order.disks && { disks: { placement, move: order.disks } };
  const step = { kind: "receive-instance" as const, vm: facts.vm, record, from, ...disks };
  if (!orderStep(context, instanceKey(facts.vm), step)) return;
  facts.receiveTried = placement;
  facts.instance = { state: "incoming", placement, sinceUs: context.nowUs };
}

function planMigrate(context: VmContext, facts: VmFacts, order: VmOrder & { kind: "migrate" }): void {
  if (facts.instance === null) return;
  const { state, held } = facts.instance;
  if (state === "paused" && held !== true) return resume(context, facts);
  // A guest that was paused after the order was given stays, unless it would be shut down with its host.
  const isPaused =
    state === "paused" && context.state.leaving !== null && facts.instance.pausedBy === undefined;
  if ((state !== "running" && !isPaused) || samePlacement(facts.migrationTried, order.target)) return;
  if (facts.record?.unprotected !== undefined || (isHold(facts) && !isHeldForMove(facts.record))) return;
  // The cancellation of the last migration would abort this one.
  if (context.state.operations[cancelKey(facts.vm)] !== undefined) return;
  if (waitsForBackup(context, facts, order)) return;
  const { vm, placement, to, target, bandwidthMibPerS, disks } = order;
  const objection = objectionToSend(context, facts, disks);
  if (objection !== null) {
    facts.migrationTried = target;
    facts.failure = { vm, placement, move: target, ...objection };
    return;
  }
  const how = { ...(bandwidthMibPerS !== undefined && { bandwidthMibPerS }), ...(disks && { disks }) };
  if (!orderStep(context, instanceKey(vm), { kind: "migrate-instance", vm, placement, to, target, ...how }))
    return;
  facts.sentDisks = disks && { to, move: disks };
  beginMigration(context, facts, order);
  facts.migrationTried = order.target;
  facts.instance = { ...facts.instance, state: "migrating", held: false, sinceUs: context.nowUs };
  setMigratesPaused(facts, isPaused);
  facts.failure = null;
}

function saveRecords(context: VmContext): void {
  const { vms, savedArrivals } = context.state;
  const [arrivals, diskArrivals] = [arrivalsOf(context.state), diskArrivalsOf(context.state)];
  const differs = (left: unknown, right: unknown) =>
    left !== right && JSON.stringify(left) !== JSON.stringify(right);
  const isDirty =
    differs(diskArrivals, context.state.savedDiskArrivals) ||
    activeVms(context.state).some(({ saved, record }) => differs(saved, record));
  if (!isDirty && !differs(arrivals, savedArrivals)) return;
  const records = sortedValues(vms).flatMap(({ record }) => record ?? []);
  orderStep(context, "records", {
    kind: "save-records",
    records,
    ...(arrivals.length > 0 && { arrivals }),
    ...(diskArrivals.length > 0 && { diskArrivals }),
    ...(context.state.coversWatchdog && { coversWatchdog: true }),
  });
}
