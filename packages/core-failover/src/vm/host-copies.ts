import { assertNever, type PlacementName, type VmOrder, type VmRecord } from "@quorate/contracts";
import { isClaimed } from "./host-gates.ts";
import { graceUs, noteReturns, orderWhileLeaving } from "./host-leaving.ts";
import { planProtection } from "./host-protection.ts";
import { guardOf, isGuarded, isWatchdogLost } from "./host-watchdog.ts";
import {
  type HeldOrder,
  isGateClosed,
  isToBegin,
  isUnmanaged,
  leaseVerdict,
  LOOK_KEY,
  lookEveryUs,
  setSuspended,
  type VmFacts,
  type VmHostState,
  type VmTurn,
} from "./host-state.ts";
import {
  comparePlacements,
  compareRecords,
  FIRST_PLACEMENT,
  isGated,
  isPromised,
  nameOf,
  promiseOf,
  samePlacement,
} from "./words.ts";
import { hasFailed, orderStep, sortedValues, wakeAt } from "../turn.ts";
import { backOffUs } from "../config.ts";
import { beginMigration, cancelMigration, giveUpStalled, planAnnouncement } from "./host-migration.ts";

const RESUME_FIRST_US = 200_000;
const RESUME_MOST_US = 10_000_000;

/** Has the copies looked at: first, from time to time, and when they may have changed. */
export function planLook(turn: VmTurn): void {
  const { state, nowUs } = turn;
  if (state.instancesSeenAtUs === null && areGatesFirst(state, nowUs))
    return wakeAt(turn, state.startedAtUs + state.config.tokenUs);
  const lookAtUs = (state.instancesSeenAtUs ?? 0) + lookEveryUs(turn.timing.tokenUs);
  if (state.instancesSeenAtUs !== null) wakeAt(turn, lookAtUs);
  if (state.instancesSeenAtUs === null || state.instancesStale || nowUs >= lookAtUs) {
    const vms = sortedValues(state.vms).flatMap(({ vm, copy }) => (copy === null ? [] : vm));
    // Now, and not with the answer: what changes while it is looked at may not be in that.
    if (orderStep(turn, LOOK_KEY, { kind: "inspect-copies", vms })) state.instancesStale = false;
  }
}

/**
 * Until what a predecessor left open has been renewed, for a token at most: looking starts processes, and on a busy host those
 * would take the time that its leases have left.
 */
function areGatesFirst(state: VmHostState, nowUs: number): boolean {
  const { vms, gatesSeen, operations, startedAtUs, config } = state;
  if (nowUs >= startedAtUs + config.tokenUs || !Object.values(vms).some(isClaimed)) return false;
  return !gatesSeen || operations["gates"] !== undefined || hasFailed(state, "gates", "renew-gates");
}

/** Compares what is ordered with what is there, machine by machine, and orders what is missing. */
export function planInstances(turn: VmTurn): void {
  const { state } = turn;
  // Nothing is done to a copy before this life has looked which are here.
  const all = state.instancesSeenAtUs === null ? [] : sortedValues(state.vms);
  for (const facts of all) {
    const held = state.orders[facts.vm];
    if (held !== undefined) planVm(turn, facts, held);
  }
  for (const facts of all) {
    planProtection(turn, facts);
    giveUpStalled(turn, facts);
    planAnnouncement(turn, facts);
    suspendUnconfirmed(turn, facts);
    endUnguarded(turn, facts);
    if (facts.copy?.state === "ended" && isUnmanaged(state, facts)) dropUnmanaged(turn, facts);
    else if (facts.copy?.state === "ended" || facts.copy?.state === "moved-out") retire(turn, facts);
    releaseWhatIsOver(turn, facts);
  }
  noteReturns(turn);
  saveRecords(turn);
}

function key(facts: VmFacts): string {
  return `copy:${facts.vm}`;
}

function planVm(turn: VmTurn, facts: VmFacts, held: HeldOrder): void {
  const order = orderWhileLeaving(turn, facts, held.order);
  if (order === null) return;
  // A placement that is over is over for its orders too: what runs here since was started by somebody else, and is
  // taken away, or left alone, when the master knows of it.
  if (order.kind !== "destroy" && isOver(facts, order.placement)) return;
  if (order.kind === "destroy") return retire(turn, facts);
  // A copy that was not made under this placement is taken away first.
  if (facts.copy !== null && !samePlacement(facts.copy.placement, order.placement))
    return retire(turn, facts);
  if (order.kind === "run") return planRun(turn, facts, order, held.notBeforeUs);
  if (!samePlacement(facts.confirmed, order.placement)) return;
  switch (order.kind) {
    case "incoming":
      return planIncoming(turn, facts, order);
    case "stop":
      return planStop(turn, facts);
    case "migrate":
      return planMigrate(turn, facts, order);
    default:
      assertNever(order);
  }
}

/** A placement is one start: what was released under it is not started again. */
function isOver({ record }: VmFacts, placement: PlacementName): boolean {
  return record !== null && record.released !== null && samePlacement(record.placement, placement);
}

function planRun(turn: VmTurn, facts: VmFacts, order: VmOrder & { kind: "run" }, notBeforeUs: number): void {
  const { nowUs } = turn;
  const known = facts.record;
  if (known !== null && comparePlacements(known.placement, order.placement) > 0) return;
  const current = known !== null && samePlacement(known.placement, order.placement);
  // What was left open for the last run is shut before the record forgets it.
  if (!current && known?.unprotected !== undefined) return;
  // A word of a master under a lease that runs, or nothing is claimed, started or resumed (INV-7).
  if (!samePlacement(facts.confirmed, order.placement)) return;
  const { copy } = facts;
  if (!current) {
    const record = claimOf(facts, order.record, order.placement);
    const guard = guardOf(turn, record, record.started?.gated ?? record.gated);
    if (guard === "awaited") return;
    if (guard === "missing") return refuse(turn, facts, record);
    const { watchdog } = turn.state;
    const promise = guard === "armed" && watchdog !== null ? { watchdogUs: watchdog.timeoutUs } : {};
    facts.record = { ...promise, ...record };
    if (copy === null) facts.begun = { placement: order.placement, started: false };
  }
  if (copy !== null) {
    if (copy.state === "migrating") cancelMigration(turn, facts);
    // Its gate ran out under it; what it had sent by then must not come later than what it sends now.
    if ((copy.state === "running" || copy.held === true) && facts.storage === "dirty")
      resetStorage(turn, facts);
    // A pause that was given up may still take effect: after a resume it cannot, and is forgotten on disk, not before.
    const isOurs = copy.state === "running" && facts.record?.suspended === true;
    if ((copy.state === "paused" && copy.held !== true) || copy.state === "incoming-complete" || isOurs)
      resume(turn, facts);
    // The migration broke off: what has arrived is of no use.
    if (copy.state === "incoming") retire(turn, facts);
    return;
  }
  if (!isClaimed(facts) || facts.begun === null || facts.begun.started) return;
  if (turn.state.leaving !== null) return;
  if (nowUs < notBeforeUs) return wakeAt(turn, notBeforeUs);
  if (facts.storage === "dirty") return resetStorage(turn, facts);
  if (!facts.open.storage || facts.record === null || !isGuarded(turn, facts.record)) return;
  if (!orderStep(turn, key(facts), { kind: "start-copy", vm: facts.vm, record: facts.record })) return;
  facts.begun = { ...facts.begun, started: true };
  facts.copy = { state: "starting", placement: order.placement, sinceUs: nowUs };
  facts.failure = null;
  const message = `${facts.vm} is being started here.`;
  turn.say("VM_STARTED", message, { vm: facts.vm, placement: nameOf(order.placement) });
}

/**
 * The record of the machine as this host's own. What this host was told of it after the master had read its record is not
 * lost by the order; a promise of either is kept. A master of the released version leaves out what it does not know.
 */
function claimOf(facts: VmFacts, ordered: VmRecord, placement: PlacementName): VmRecord {
  const own = facts.record;
  const newest = own !== null && compareRecords(own, ordered) > 0 ? own : ordered;
  const { returns: _elsewhere, unprotected: _ofThatRun, firstNode: _used, ...record } = newest;
  // A copy that is there already, which a live move brought, say, is what its source started.
  const fresh = { definition: record.definition, gated: record.gated };
  const started = facts.copy === null ? fresh : (ordered.started ?? fresh);
  const promise = promiseOf(own?.watchdogUs, ordered.watchdogUs);
  const isSame = own?.definition === record.definition && own.snapshot !== undefined;
  const snapshot = isSame ? { snapshot: own.snapshot } : {};
  return { ...record, ...snapshot, ...promise, placement, started, released: null, suspended: false };
}

/** The placement comes to nothing here: what was promised of the machine cannot be kept on this host. */
function refuse(turn: VmTurn, facts: VmFacts, record: VmRecord): void {
  const { placement } = record;
  facts.record = record;
  facts.begun = { placement, started: true };
  facts.copy = { state: "ended", placement, sinceUs: turn.nowUs };
  noteUnguarded(turn, facts, record, placement);
}

function noteUnguarded(turn: VmTurn, facts: VmFacts, record: VmRecord, placement: PlacementName): void {
  const promised = Math.round((record.watchdogUs ?? 0) / 1_000_000);
  const held =
    turn.state.watchdog === null ? "none" : `${Math.round(turn.state.watchdog.timeoutUs / 1_000_000)} s`;
  const message = `It needs a host with a watchdog of at most ${promised} s, and this host has ${held}.`;
  facts.failure = { vm: facts.vm, placement, code: "WATCHDOG_MISSING", message };
}

/**
 * What was promised of it is not kept any more: while the lease still runs it is taken away, and the master starts it
 * where it is kept. Running on it would be a second one when this host falls silent.
 */
function endUnguarded(turn: VmTurn, facts: VmFacts): void {
  const { record, copy, vm } = facts;
  if (record === null || record.released !== null || !isPromised(record) || !isWatchdogLost(turn)) return;
  if (copy !== null && !samePlacement(copy.placement, record.placement)) return;
  if (facts.failure?.code !== "WATCHDOG_MISSING") {
    const message = `${vm} is ended here, because it needs a watchdog, and this host's no longer works.`;
    turn.say("WATCHDOG_LOST", message, { vm });
  }
  noteUnguarded(turn, facts, record, record.placement);
  // Its one start is spent, had it begun or not.
  facts.begun = { placement: record.placement, started: true };
  retire(turn, facts);
}

/** Old connections are gone first, then the storage is reachable, then the machine runs; its network comes last. */
function resume(turn: VmTurn, facts: VmFacts): void {
  const { record } = facts;
  if (!isClaimed(facts) || record === null) return;
  // A new life feeds the watchdog before it lets anything run on that needs it.
  if (!isGuarded(turn, record)) return;
  if (facts.storage === "dirty") return resetStorage(turn, facts);
  const dueUs = resumeAtUs(facts);
  if (turn.nowUs < dueUs) return wakeAt(turn, dueUs);
  if (facts.open.storage) orderStep(turn, key(facts), { kind: "resume-copy", vm: facts.vm });
}

/** The first time at once; one that pauses itself again and again is resumed later and later. */
function resumeAtUs({ relapses }: VmFacts): number {
  if (relapses === null || relapses.times < 2) return 0;
  return relapses.atUs + backOffUs(RESUME_FIRST_US, RESUME_MOST_US, relapses.times - 2);
}

function planStop(turn: VmTurn, facts: VmFacts): void {
  const { vm } = facts;
  const state = facts.copy?.state;
  if (state === "migrating") cancelMigration(turn, facts);
  // A guest that has panicked or hangs would not shut down.
  if (facts.copy?.pausedBy !== undefined) return retire(turn, facts);
  if (state === "paused") resume(turn, facts);
  if (state === "incoming" || state === "incoming-complete") retire(turn, facts);
  if (state !== "running") return;
  const step = { kind: "shutdown-copy" as const, vm, graceUs: graceUs(turn) };
  if (!orderStep(turn, key(facts), step)) return;
  const seconds = Math.round(step.graceUs / 1_000_000);
  turn.say("VM_SHUTTING_DOWN", `${vm} was asked to shut down, and has ${seconds} s for it.`, { vm, seconds });
}

function planIncoming(turn: VmTurn, facts: VmFacts, order: VmOrder & { kind: "incoming" }): void {
  // What an older copy left in its connections must not pass when the storage is opened for this one to look.
  if (facts.storage === "dirty") return resetStorage(turn, facts);
  if (facts.copy !== null || samePlacement(facts.receiveTried, order.placement)) return;
  const { record, from, placement } = order;
  const guard = guardOf(turn, record, isGated(record));
  if (guard === "awaited") return;
  if (guard === "missing") {
    // The machine is its source's: no record of ours says otherwise.
    facts.receiveTried = placement;
    return noteUnguarded(turn, facts, record, placement);
  }
  if (!orderStep(turn, key(facts), { kind: "receive-copy", vm: facts.vm, record, from })) return;
  facts.receiveTried = placement;
  facts.copy = { state: "incoming", placement, sinceUs: turn.nowUs };
}

function planMigrate(turn: VmTurn, facts: VmFacts, order: VmOrder & { kind: "migrate" }): void {
  if (facts.copy === null) return;
  const { state } = facts.copy;
  if (state === "paused") return facts.copy.held === true ? undefined : resume(turn, facts);
  if (state !== "running" || samePlacement(facts.migrationTried, order.target)) return;
  if (facts.record?.unprotected !== undefined) return;
  const { to, bandwidthMibPerS } = order;
  const limit = bandwidthMibPerS === undefined ? {} : { bandwidthMibPerS };
  if (!orderStep(turn, key(facts), { kind: "migrate-copy", vm: facts.vm, to, ...limit })) return;
  beginMigration(turn, facts, order);
  facts.migrationTried = order.target;
  facts.copy = { ...facts.copy, state: "migrating", sinceUs: turn.nowUs };
  facts.failure = null;
}

function resetStorage(turn: VmTurn, facts: VmFacts): void {
  // A reset while bytes may still pass proves nothing.
  if (!isGateClosed(facts, turn.nowUs)) return wakeAt(turn, facts.openUntilUs);
  orderStep(turn, `storage:${facts.vm}`, { kind: "reset-storage", vm: facts.vm });
}

/** Nothing is destroyed or reset for an unmanaged domain that has ended: its owner may be starting it again. */
function dropUnmanaged(turn: VmTurn, facts: VmFacts): void {
  // It may be a managed VM whose record was lost, and whose gate an earlier run of this process left open.
  if (!isGateClosed(facts, turn.nowUs)) return wakeAt(turn, facts.openUntilUs);
  if (!isQuiet(turn, facts)) return;
  facts.copy = null;
  facts.wasOut = false;
}

/** Takes a copy away for good: gate, copy, connections, in this order; each only after the one before is sure. */
function retire(turn: VmTurn, facts: VmFacts): void {
  if (facts.copy === null) return;
  if (samePlacement(facts.confirmed, facts.copy.placement)) facts.confirmed = null;
  if (!isGateClosed(facts, turn.nowUs)) return wakeAt(turn, facts.openUntilUs);
  if (facts.copy.state === "migrating") {
    cancelMigration(turn, facts);
    // A move that waits for a silent storage heeds nothing until that connection has ended.
    if (facts.storage === "dirty" && turn.state.unserved[facts.vm] !== undefined) resetStorage(turn, facts);
  }
  if (turn.state.operations[key(facts)] !== undefined) return;
  if (!facts.destroyed) {
    orderStep(turn, key(facts), { kind: "destroy-copy", vm: facts.vm });
    return;
  }
  if (facts.storage !== "clean") return resetStorage(turn, facts);
  if (!isQuiet(turn, facts)) return;
  facts.copy = null;
  facts.destroyed = false;
  facts.wasOut = false;
}

/**
 * Whether nothing that it sent can still be on its way: who answers "none" says that too. The source of a live
 * migration waits for nothing: it stopped only when everything that it wrote was acknowledged.
 */
function isQuiet(turn: VmTurn, facts: VmFacts): boolean {
  const atUs = facts.quietSinceUs + turn.state.config.storageSettleUs;
  if (facts.movedTo !== null || turn.nowUs >= atUs) return true;
  wakeAt(turn, atUs);
  return false;
}

/** Without a lease and a word, nothing of ours runs on. The gate is shut first; when it cannot be, it runs out. */
function suspendUnconfirmed(turn: VmTurn, facts: VmFacts): void {
  const { state, nowUs } = turn;
  const { copy, record } = facts;
  if (copy === null || facts.confirmed !== null || !state.gatesSeen) return;
  if (leaseVerdict(state, nowUs) === "pending" || !isGateClosed(facts, nowUs)) return;
  if (record === null || !samePlacement(copy.placement, record.placement)) return;
  if (isJustTaken(turn, facts)) return;
  if (copy.state === "migrating") cancelMigration(turn, facts);
  if (copy.state === "running") suspend(turn, facts);
  if (copy.state === "paused" && facts.storage === "dirty") resetStorage(turn, facts);
}

/**
 * Taken under care while it ran as libvirt's own: under this host's lease it runs on until a master has spoken of it. As no
 * gate holds it, nobody starts another before this host is proved to be off.
 */
function isJustTaken({ state, nowUs }: VmTurn, { vm, record, wasOut }: VmFacts): boolean {
  if (record === null || !samePlacement(record.placement, FIRST_PLACEMENT)) return false;
  const isUnheld = record.started?.gated === false && !wasOut;
  return isUnheld && state.orders[vm] === undefined && leaseVerdict(state, nowUs) === "yes";
}

/** That it is our pause is on disk first, or the next life would take it for somebody else's and leave it alone. */
function suspend(turn: VmTurn, facts: VmFacts): void {
  setSuspended(facts, true);
  const isTold = facts.saved?.suspended === true || hasFailed(turn.state, "records", "save-records");
  if (isTold) orderStep(turn, key(facts), { kind: "pause-copy", vm: facts.vm });
}

/** Nothing is left of what was owned: the placement is over, and the disk says so before anybody is told. */
function releaseWhatIsOver(turn: VmTurn, facts: VmFacts): void {
  const { record, copy } = facts;
  if (record === null || record.released !== null || copy !== null || record.unprotected !== undefined)
    return;
  if (turn.state.operations[key(facts)] !== undefined) return;
  const order = turn.state.orders[facts.vm]?.order;
  const isRun = order?.kind === "run" && samePlacement(order.placement, record.placement);
  // A host that is being stopped starts nothing: another one can.
  const stillWanted = isRun && turn.state.leaving === null;
  if (stillWanted && isToBegin(facts, record.placement)) return;
  // Found gone after a start of this process: the last life, or the last boot, may have sent something just before.
  if (!isQuiet(turn, facts)) return;
  facts.record = { ...record, started: null, released: { to: facts.movedTo } };
  facts.movedTo = null;
  facts.confirmed = null;
}

function saveRecords(turn: VmTurn): void {
  const { vms, marks, savedMarks } = turn.state;
  const differs = (left: unknown, right: unknown) => JSON.stringify(left) !== JSON.stringify(right);
  const isDirty = Object.values(vms).some(({ saved, record }) => differs(saved, record));
  if (!isDirty && !differs(marks, savedMarks)) return;
  const records = sortedValues(vms).flatMap(({ record }) => record ?? []);
  const marked = marks.length === 0 ? {} : { marks: [...marks] };
  orderStep(turn, "records", { kind: "save-records", records, ...marked });
}
