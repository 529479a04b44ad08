import {
  assertNever,
  isOptionalMove,
  type PlacementName,
  type VmId,
  type VmOrder,
  type VmRecord,
} from "@quorate/contracts";
import { killIfBlocked, killKey } from "./blocked.ts";
import { isClaimed } from "./gates.ts";
import { graceUs, noteReturns, orderWhileLeaving } from "./host-stop.ts";
import { planProtection } from "./protection.ts";
import { vmsThatMayStart, waitsInQueue } from "./start-queue.ts";
import { blocksRegistration, isJoined, planFence, planJoin } from "./storage-fence.ts";
import { guardOf, isGuarded, isWatchdogLost } from "./watchdog.ts";
import {
  type HeldOrder,
  isGateClosed,
  isToBegin,
  isUnmanaged,
  leaseVerdict,
  needsReset,
  INSPECT_KEY,
  inspectEveryUs,
  setSuspended,
  type VmFacts,
  type VmHostState,
  type VmContext,
} from "./state.ts";
import {
  comparePlacements,
  compareRecords,
  FIRST_PLACEMENT,
  isGated,
  reliesOnWatchdog,
  nameOf,
  shorterGuarantee,
  samePlacement,
  startedFrom,
} from "../placement.ts";
import { clearFailure, hasFailed, orderStep, sortedValues, wakeAt, backOffUs } from "@quorate/core-step";
import { beginMigration, cancelMigration, giveUpStalled, planAnnouncement } from "./migration.ts";
import { ageMark, noteMark, releasedMark } from "./move-mark.ts";

const RESUME_FIRST_US = 200_000;
const RESUME_MOST_US = 10_000_000;

/** Orders an inspection of the instances at start-up, periodically, and whenever they may have changed. */
export function planInspection(context: VmContext): void {
  const { state, nowUs } = context;
  if (state.instancesSeenAtUs === null && areGatesFirst(state, nowUs))
    return wakeAt(context, state.startedAtUs + state.config.tokenUs);
  const inspectAtUs = (state.instancesSeenAtUs ?? 0) + inspectEveryUs(context.timing.tokenUs);
  if (state.instancesSeenAtUs !== null) wakeAt(context, inspectAtUs);
  if (state.instancesSeenAtUs === null || state.instancesStale || nowUs >= inspectAtUs) {
    const vms = sortedValues(state.vms).flatMap(({ vm, instance }) => (instance === null ? [] : vm));
    // The flag is cleared now and not with the outcome, because the outcome may miss a change during the inspection.
    if (orderStep(context, INSPECT_KEY, { kind: "inspect-copies", vms })) state.instancesStale = false;
  }
}

/**
 * Whether the first inspection must wait, for a token at most, until the gates that an earlier incarnation left open
 * are renewed. An inspection spawns processes, which on a busy host could use up the time that those gates have left.
 */
function areGatesFirst(state: VmHostState, nowUs: number): boolean {
  const { vms, gatesSeen, operations, startedAtUs, config } = state;
  if (nowUs >= startedAtUs + config.tokenUs || !Object.values(vms).some(isClaimed)) return false;
  return !gatesSeen || operations["gates"] !== undefined || hasFailed(state, "gates", "renew-gates");
}

/** Compares each VM's order with its instance, and orders the steps that are missing. */
export function planInstances(context: VmContext): void {
  const { state } = context;
  // No instance is touched before this incarnation has inspected which ones exist.
  const all = state.instancesSeenAtUs === null ? [] : sortedValues(state.vms);
  const mayStart = vmsThatMayStart(context);
  for (const facts of all) {
    if (facts.isQueued === true) facts.isQueued = false;
    const held = state.orders[facts.vm];
    if (held !== undefined) planVm(context, facts, held, mayStart);
  }
  for (const facts of all) {
    planProtection(context, facts);
    giveUpStalled(context, facts);
    ageMark(context, facts);
    planAnnouncement(context, facts);
    suspendUnconfirmed(context, facts);
    suspendToRegister(context, facts);
    endUnguarded(context, facts);
    if (facts.instance?.state === "ended" && isUnmanaged(state, facts)) dropUnmanaged(context, facts);
    else if (facts.instance?.state === "ended" || facts.instance?.state === "moved-out")
      retire(context, facts);
    // The target of a live migration has no record, and may have prepared its storage before it has an instance.
    if (facts.instance === null && facts.wasFoundOpen && discardLeftovers(context, facts))
      facts.wasFoundOpen = false;
    releaseWhatIsOver(context, facts);
  }
  planJoin(context);
  noteReturns(context);
  saveRecords(context);
}

function key(facts: VmFacts): string {
  return `copy:${facts.vm}`;
}

function planVm(
  context: VmContext,
  facts: VmFacts,
  held: HeldOrder,
  mayStart: ReadonlySet<VmId> | null,
): void {
  const order = orderWhileLeaving(context, facts, held.order);
  if (order === null) return;
  noteMark(facts, order);
  // Orders for a released placement are ignored. Any instance that has appeared since was started outside Quorate, and
  // the master decides whether to destroy it once it has been reported.
  if (order.kind !== "destroy" && isOver(facts, order.placement)) return;
  if (order.kind === "destroy") return retire(context, facts);
  // An instance that does not belong to this placement is destroyed first.
  if (facts.instance !== null && !samePlacement(facts.instance.placement, order.placement))
    return retire(context, facts);
  if (samePlacement(facts.confirmed, order.placement)) resetActive(context, facts);
  if (order.kind === "run")
    return planRun(context, facts, order, { notBeforeUs: held.notBeforeUs, mayStart });
  if (!samePlacement(facts.confirmed, order.placement)) return;
  switch (order.kind) {
    case "incoming":
      return planIncoming(context, facts, order);
    case "stop":
      return planStop(context, facts);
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

/** A placement allows one start, so a VM is never started again under a released placement. */
function isOver({ record }: VmFacts, placement: PlacementName): boolean {
  return record !== null && record.released !== null && samePlacement(record.placement, placement);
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
  // Nothing is claimed, started or resumed without a master's confirmation under a valid lease (INV-7).
  if (!samePlacement(facts.confirmed, order.placement)) return;
  const { instance } = facts;
  if (!current) {
    const record = claimOf(facts, order.record, order.placement);
    const guard = guardOf(context, record, record.started?.gated ?? record.gated);
    if (guard === "awaited") return;
    if (guard === "missing") return refuse(context, facts, record);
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
    if (instance.state === "incoming") retire(context, facts);
    return;
  }
  if (!isClaimed(facts) || facts.begun === null || facts.begun.started) return;
  if (context.state.leaving !== null) return;
  const isFenced = planFence(context, facts);
  if (nowUs < notBeforeUs) return wakeAt(context, notBeforeUs);
  if (needsReset(facts)) return resetStorage(context, facts);
  if (!isFenced || !isJoined(context.state, facts)) return;
  if (!facts.open.storage || facts.record === null || !isGuarded(context, facts.record)) return;
  if (waitsInQueue(context, facts, mayStart)) return;
  if (!orderStep(context, key(facts), { kind: "start-copy", vm: facts.vm, record: facts.record })) return;
  facts.begun = { ...facts.begun, started: true };
  facts.instance = { state: "starting", placement: order.placement, sinceUs: nowUs };
  facts.failure = null;
  const message = `${facts.vm} is being started here.`;
  context.recordReason("VM_STARTED", message, { vm: facts.vm, placement: nameOf(order.placement) });
}

/**
 * Builds the record with which this host claims the VM. Changes that this host stored after the master read its record
 * are retained, and so is a watchdog guarantee in either record. A master of the released version omits the fields that
 * it does not know.
 */
function claimOf(facts: VmFacts, ordered: VmRecord, placement: PlacementName): VmRecord {
  const own = facts.record;
  const newest = own !== null && compareRecords(own, ordered) > 0 ? own : ordered;
  const { returns: _elsewhere, unprotected: _ofThatRun, firstNode: _used, ...record } = newest;
  // An instance that already exists, for example after a live migration, runs with the definition that its source
  // started.
  const fresh = startedFrom(record);
  const started = facts.instance === null ? fresh : (ordered.started ?? fresh);
  const guarantee = shorterGuarantee(own?.watchdogUs, ordered.watchdogUs);
  const isSame = own?.definition === record.definition && own.snapshot !== undefined;
  const snapshot = isSame ? { snapshot: own.snapshot } : {};
  return { ...record, ...snapshot, ...guarantee, placement, started, released: null, suspended: false };
}

/** Fails the placement, because this host cannot honour the VM's watchdog guarantee. */
function refuse(context: VmContext, facts: VmFacts, record: VmRecord): void {
  const { placement } = record;
  facts.record = record;
  facts.begun = { placement, started: true };
  facts.instance = { state: "ended", placement, sinceUs: context.nowUs };
  noteUnguarded(context, facts, record, placement);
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
  retire(context, facts);
}

/**
 * Resumes in a fixed order: old connections are reset, the storage gate opens, the VM runs, and the network gate opens
 * last.
 */
function resume(context: VmContext, facts: VmFacts): void {
  const { record } = facts;
  if (!isClaimed(facts) || record === null) return;
  // A new incarnation feeds the watchdog before it resumes a VM that relies on it.
  if (!isGuarded(context, record)) return;
  if (facts.storage === "dirty") return resetStorage(context, facts);
  const dueUs = resumeAtUs(facts);
  if (context.nowUs < dueUs) return wakeAt(context, dueUs);
  if (!isJoined(context.state, facts)) return;
  if (facts.open.storage) orderStep(context, key(facts), { kind: "resume-copy", vm: facts.vm });
}

/** The first resume is immediate. A VM that keeps pausing is resumed with exponential back-off. */
function resumeAtUs({ relapses }: VmFacts): number {
  if (relapses === null || relapses.times < 2) return 0;
  return relapses.atUs + backOffUs(RESUME_FIRST_US, RESUME_MOST_US, relapses.times - 2);
}

function planStop(context: VmContext, facts: VmFacts): void {
  const { vm } = facts;
  const state = facts.instance?.state;
  if (state === "migrating") cancelMigration(context, facts);
  // A guest that has panicked or hung would not react to a shutdown request.
  if (facts.instance?.pausedBy !== undefined) return retire(context, facts);
  if (state === "paused") resume(context, facts);
  if (state === "incoming" || state === "incoming-complete") retire(context, facts);
  if (state !== "running") return;
  const step = { kind: "shutdown-copy" as const, vm, graceUs: graceUs(context) };
  if (!orderStep(context, key(facts), step)) return;
  const seconds = Math.round(step.graceUs / 1_000_000);
  context.recordReason("VM_SHUTTING_DOWN", `${vm} was asked to shut down, and has ${seconds} s for it.`, {
    vm,
    seconds,
  });
}

function planIncoming(context: VmContext, facts: VmFacts, order: VmOrder & { kind: "incoming" }): void {
  // Writes that an older instance left in its connections must not pass when the storage gate opens for the target.
  if (needsReset(facts)) return resetStorage(context, facts);
  if (facts.instance !== null || samePlacement(facts.receiveTried, order.placement)) return;
  const { record, from, placement } = order;
  const guard = guardOf(context, record, isGated(record));
  if (guard === "awaited") return;
  if (guard === "missing") {
    // No record is written, because the VM still belongs to the source.
    facts.receiveTried = placement;
    return noteUnguarded(context, facts, record, placement);
  }
  if (!facts.open.storage || !isJoined(context.state, facts)) return;
  if (!orderStep(context, key(facts), { kind: "receive-copy", vm: facts.vm, record, from })) return;
  facts.receiveTried = placement;
  facts.instance = { state: "incoming", placement, sinceUs: context.nowUs };
}

function planMigrate(context: VmContext, facts: VmFacts, order: VmOrder & { kind: "migrate" }): void {
  if (facts.instance === null) return;
  const { state } = facts.instance;
  if (state === "paused") return facts.instance.held === true ? undefined : resume(context, facts);
  if (state !== "running" || samePlacement(facts.migrationTried, order.target)) return;
  if (facts.record?.unprotected !== undefined) return;
  const { to, bandwidthMibPerS } = order;
  const limit = bandwidthMibPerS === undefined ? {} : { bandwidthMibPerS };
  const optional = isOptionalMove(order.mark) ? { isOptional: true } : {};
  if (!orderStep(context, key(facts), { kind: "migrate-copy", vm: facts.vm, to, ...limit, ...optional }))
    return;
  beginMigration(context, facts, order);
  facts.migrationTried = order.target;
  facts.instance = { ...facts.instance, state: "migrating", sinceUs: context.nowUs };
  facts.failure = null;
}

function resetStorage(context: VmContext, facts: VmFacts): void {
  // A reset proves nothing while the gate may still pass traffic.
  if (!isGateClosed(facts, context.nowUs)) return wakeAt(context, facts.openUntilUs);
  const ended = facts.instance === null || facts.destroyed;
  orderStep(context, `storage:${facts.vm}`, { kind: "reset-storage", vm: facts.vm, ended });
}

/**
 * Forgets an unmanaged domain that has ended. Nothing is destroyed or reset, because its administrator may be starting
 * it again.
 */
function dropUnmanaged(context: VmContext, facts: VmFacts): void {
  // It may be a managed VM whose record was lost, and whose gate an earlier incarnation left open.
  if (!isGateClosed(facts, context.nowUs)) return wakeAt(context, facts.openUntilUs);
  if (!isQuiet(context, facts)) return;
  facts.instance = null;
  facts.wasOut = false;
}

/**
 * Removes an instance for good: it closes the gate, destroys the instance and resets its connections. Each stage waits
 * until the previous one is certain.
 */
function retire(context: VmContext, facts: VmFacts): void {
  if (facts.instance === null) return;
  if (samePlacement(facts.confirmed, facts.instance.placement)) facts.confirmed = null;
  if (!isGateClosed(facts, context.nowUs)) return wakeAt(context, facts.openUntilUs);
  if (facts.instance.state === "migrating") {
    cancelMigration(context, facts);
    // A migration that is blocked on a silent storage ignores the cancellation until that connection is reset.
    if (facts.storage === "dirty" && context.state.unserved[facts.vm] !== undefined)
      resetStorage(context, facts);
  }
  if (context.state.operations[key(facts)] !== undefined) return killIfBlocked(context, facts);
  if (context.state.operations[killKey(facts.vm)] !== undefined) return;
  if (!facts.destroyed) {
    orderStep(context, key(facts), { kind: "destroy-copy", vm: facts.vm });
    return;
  }
  if (facts.storage !== "clean" || facts.hasLeftovers) return resetStorage(context, facts);
  if (!isQuiet(context, facts)) return;
  facts.instance = null;
  facts.destroyed = false;
  facts.wasOut = false;
  // Nothing repeats these steps now, so their failures are no longer a problem.
  for (const kind of ["pause-copy", "resume-copy"] as const) clearFailure(context.state, key(facts), kind);
}

/**
 * Whether nothing that the instance sent can still be in transit, which a report of no instance also asserts. The
 * source of a live migration need not wait, because it stopped only after all its writes were acknowledged.
 */
function isQuiet(context: VmContext, facts: VmFacts): boolean {
  const atUs = facts.quietSinceUs + context.state.config.storageSettleUs;
  if (facts.movedTo !== null || context.nowUs >= atUs) return true;
  wakeAt(context, atUs);
  return false;
}

/**
 * Pauses a managed VM that has no confirmation under a valid lease. This waits until its gate has been closed or has
 * expired.
 */
function suspendUnconfirmed(context: VmContext, facts: VmFacts): void {
  const { state, nowUs } = context;
  const { instance, record } = facts;
  if (instance === null || facts.confirmed !== null || !state.gatesSeen) return;
  if (leaseVerdict(state, nowUs) === "pending" || !isGateClosed(facts, nowUs)) return;
  if (record === null || !samePlacement(instance.placement, record.placement)) return;
  if (isJustTaken(context, facts)) return;
  if (instance.state === "migrating") cancelMigration(context, facts);
  if (instance.state === "running") suspend(context, facts);
  if (instance.state === "paused" && facts.storage === "dirty") resetStorage(context, facts);
}

function suspendToRegister(context: VmContext, facts: VmFacts): void {
  if (!blocksRegistration(context.state, facts)) return;
  const { vm } = facts;
  if (facts.record?.suspended !== true) {
    const message = `${vm} is being paused for a moment, so that this host can register with its storage again.`;
    context.recordReason("VM_PAUSED_TO_JOIN", message, { vm });
  }
  suspend(context, facts);
}

/**
 * Whether the VM was already running under libvirt when it became managed, and has no order yet. It keeps running under
 * this host's lease. That is safe because it is not gated, so no master starts it elsewhere until this host is proven
 * off.
 */
function isJustTaken({ state, nowUs }: VmContext, { vm, record, wasOut }: VmFacts): boolean {
  if (record === null || !samePlacement(record.placement, FIRST_PLACEMENT)) return false;
  const isUnheld = record.started?.gated === false && !wasOut;
  return isUnheld && state.orders[vm] === undefined && leaseVerdict(state, nowUs) === "yes";
}

/**
 * Stores `suspended` before pausing, or the next incarnation would take the pause for a foreign one and never resume
 * the VM. If the write fails, the VM is paused anyway.
 */
function suspend(context: VmContext, facts: VmFacts): void {
  setSuspended(facts, true);
  const isStored = facts.saved?.suspended === true || hasFailed(context.state, "records", "save-records");
  if (isStored) orderStep(context, key(facts), { kind: "pause-copy", vm: facts.vm });
}

/** Releases the placement once nothing of the VM is left. The release is reported only after it is on disk. */
function releaseWhatIsOver(context: VmContext, facts: VmFacts): void {
  const { record, instance } = facts;
  if (record === null || record.released !== null || instance !== null || record.unprotected !== undefined)
    return;
  if (context.state.operations[key(facts)] !== undefined) return;
  const order = context.state.orders[facts.vm]?.order;
  const isRun = order?.kind === "run" && samePlacement(order.placement, record.placement);
  // A stopping host starts nothing, and releases the placement so that another host can.
  const stillWanted = isRun && context.state.leaving === null;
  if (stillWanted && isToBegin(facts, record.placement)) return;
  if (record.started != null && facts.hasLeftovers && !discardLeftovers(context, facts)) return;
  // If the instance was found gone at start-up, it may have sent something just before this process or the host
  // restarted.
  if (!isQuiet(context, facts)) return;
  facts.record = { ...record, ...releasedMark(facts), started: null, released: { to: facts.movedTo } };
  facts.movedTo = null;
  facts.confirmed = null;
}

/**
 * Resets the storage of an instance that an earlier incarnation started. Returns true if that has failed behind a closed
 * gate. The placement can then be released, because the gate does not open again before a reset has succeeded.
 */
function discardLeftovers(context: VmContext, facts: VmFacts): boolean {
  const hasTried = hasFailed(context.state, `storage:${facts.vm}`, "reset-storage");
  if (hasTried && isGateClosed(facts, context.nowUs)) return true;
  resetStorage(context, facts);
  return false;
}

function saveRecords(context: VmContext): void {
  const { vms, marks, savedMarks } = context.state;
  const differs = (left: unknown, right: unknown) => JSON.stringify(left) !== JSON.stringify(right);
  const isDirty = Object.values(vms).some(({ saved, record }) => differs(saved, record));
  if (!isDirty && !differs(marks, savedMarks)) return;
  const records = sortedValues(vms).flatMap(({ record }) => record ?? []);
  const marked = marks.length === 0 ? {} : { marks: [...marks] };
  orderStep(context, "records", { kind: "save-records", records, ...marked });
}
