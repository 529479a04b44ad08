import {
  type InstanceFailure,
  type Issuer,
  type NodeId,
  quotedForShell,
  type VmId,
  type VmRecord,
} from "@quorate/contracts";
import { lookEveryUs } from "./host-state.ts";
import type { PlanVm } from "./planner.ts";
import {
  candidateNodes,
  isFreeBut,
  lacksDisk,
  lacksStorage,
  lacksWatchdog,
  planFor,
  planVmOf,
} from "./place.ts";
import {
  block,
  type Entry,
  isOwned,
  type Kept,
  type Moving,
  type Owned,
  type MasterState,
  type RelocatorTurn,
} from "./relocator-state.ts";
import {
  answered,
  caredFor,
  instanceAt,
  holdsNone,
  isBackSoon,
  isFenced,
  isFencedFor,
  isHandingOver,
  isLeaving,
  isSameInstance,
  newestRecord,
  recordAt,
  reportOf,
} from "./survey.ts";
import { samePlacement } from "./words.ts";
import { sortedValues, waitsUntil, wakeAt } from "../turn.ts";
import { backOffUs } from "../config.ts";
import { MOVE_STALLED } from "./host-migration.ts";
import { DRAIN_PAUSE_US, endDrainPause, isDrainPaused } from "./move-cancel.ts";
import { forLiveMigration, restartHint, unlikeHosts, whyUnlike, withProcessors } from "./move-processors.ts";

const RETRY_FIRST_US = 500_000;
const RETRY_MOST_US = 10_000_000;
/** A host that neither starts a VM nor reports a failure within this time loses the placement. */
const START_LIMIT_US = 60_000_000;
/**
 * A source that reports progress cancels a stalled migration itself. This limit is for sources that report none, as
 * released versions do.
 */
const MOVE_LIMIT_US = 600_000_000;
const MOVE_PATIENCE_TOKENS = 2;
/**
 * How long the VM of a stopping host keeps being offered to hosts that cannot take it at the moment, because their
 * hypervisor is starting or silent, or a storage or network is down there. Preserving the VM's memory is worth the
 * wait, and a stop may take minutes.
 */
export const STOP_PATIENCE_US = 20_000_000;
const OFFER_AGAIN_US = 1_000_000;
/** A VM's failure history is cleared once it is running this long after its placement. */
const FORGIVEN_AFTER_US = 60_000_000;

/** Updates the master's table from the hosts' reports of VMs that have started, failed, ended or migrated. */
export function reviewAll(turn: RelocatorTurn): void {
  for (const entry of sortedValues(turn.masterState.table)) {
    if (!isOwned(entry)) continue;
    if (entry.moving !== null) followMove(turn, entry, entry.moving);
    if (entry.moving !== null) reviewMove(turn, entry, entry.moving);
    if (!isHandedOver(turn, entry)) reviewOwner(turn, entry);
  }
}

/** Whether the source has released the VM to the migration's target while ownership has not yet passed. */
function isHandedOver(turn: RelocatorTurn, { vm, owner, placement, moving }: Owned): boolean {
  if (moving === null) return false;
  const source = recordAt(turn, owner, vm);
  return samePlacement(source?.placement, placement) && samePlacement(source?.released?.to, moving.target);
}

function reviewOwner(turn: RelocatorTurn, entry: Owned): void {
  const { vm, owner, placement } = entry;
  const report = reportOf(turn, owner);
  // Silence is neither a refusal nor an end. The VMs of a fenced host are left to `placeAll`.
  if (report === null || isFenced(turn, owner)) return;
  const copy = instanceAt(turn, owner, vm);
  if (isSameInstance(copy, placement)) {
    if (copy.confirmed && copy.state === "running" && turn.nowUs - entry.givenAtUs > FORGIVEN_AFTER_US) {
      entry.failures = 0;
      entry.tries = [];
      delete entry.ends;
    }
    return;
  }
  if (copy !== null) return;
  const record = recordAt(turn, owner, vm);
  const over = record !== null && record.released !== null && samePlacement(record.placement, placement);
  if (over) {
    const failure = report.failures.find((each) => each.vm === vm);
    countEnd(turn, entry, failure?.code);
    // With VM_ENDED the VM had been running there, so nothing is known against the host.
    return comeToNothing(turn, entry, failure?.message ?? "It ended.", failure?.code === "VM_ENDED");
  }
  const since = Math.max(entry.givenAtUs, entry.notBeforeUs, turn.masterState.sinceUs);
  if (!waitsUntil(turn, since + START_LIMIT_US)) comeToNothing(turn, entry, "It was not started in time.");
}

/** Counts the guest's unexpected ends. An ordered stop shows that an administrator is at work, and resets the count. */
function countEnd(turn: RelocatorTurn, entry: Entry, code: string | undefined): void {
  if (newestRecord(turn, entry.vm)?.record.wanted !== "running") delete entry.ends;
  else if (entry.leavingFor === null && (code === "VM_ENDED" || code === "VM_SHUT_DOWN"))
    entry.ends = (entry.ends ?? 0) + 1;
}

function comeToNothing(turn: RelocatorTurn, entry: Entry, why: string, hasRun = false): void {
  const { vm, owner } = entry;
  if (owner === null) return;
  entry.owner = null;
  entry.moving = null;
  // The VM was ordered to end, so this is not a failure and needs no back-off.
  if (entry.leavingFor !== null) return;
  const record = newestRecord(turn, vm)?.record;
  if (record?.wanted !== "running") return;
  entry.failures += 1;
  const others = candidateNodes(turn).filter(
    ({ node, memoryMib }) => memoryMib > 0 && !entry.tries.includes(node) && node !== owner,
  );
  // After its first crash a VM is restarted on the same host. If it fails again, it goes elsewhere.
  const stays = hasRun && entry.failures === 1;
  if (stays) entry.tries = turn.nodes.filter((node) => node !== owner);
  else entry.tries = others.length === 0 ? [owner] : [...entry.tries, owner];
  entry.retryAtUs = turn.nowUs + backOffUs(RETRY_FIRST_US, RETRY_MOST_US, entry.failures - 1);
  wakeAt(turn, entry.retryAtUs);
  const where = stays ? "there" : "on another host if possible";
  const message = `${vm} does not run on node ${owner}: ${why} It is tried again, ${where}.`;
  block(turn, vm, "VM_FAILED", message, owner);
}

/** Notes the source's progress, and the first answer of the target of a migration that was taken over. */
function followMove(turn: RelocatorTurn, entry: Owned, known: Moving): void {
  const { vm, owner } = entry;
  const reportedMs = instanceAt(turn, owner, vm)?.migration?.progress?.elapsedMs;
  const isNews = reportedMs !== undefined && reportedMs !== known.reportedMs;
  const moving = isNews ? { ...known, reportedMs, sinceUs: turn.nowUs } : known;
  entry.moving = moving;
  if (moving.awaitsTarget !== true || !answered(turn, moving.to)) return;
  entry.moving = { ...moving, awaitsTarget: false };
  if (!isSameInstance(instanceAt(turn, moving.to, vm), moving.target))
    breakOff(turn, entry, "the target host lost it");
}

/**
 * Follows a live migration. Ownership passes when the source reports, from its stored record, that it has released the
 * VM to the target.
 */
function reviewMove(turn: RelocatorTurn, entry: Owned, moving: Moving): void {
  const { vm, owner, placement } = entry;
  const record = newestRecord(turn, vm)?.record ?? null;
  const source = recordAt(turn, owner, vm);
  const gone = source !== null && samePlacement(source.placement, placement) && source.released !== null;
  if (gone && holdsNone(turn, owner, vm)) {
    const copy = instanceAt(turn, moving.to, vm);
    const complete = isSameInstance(copy, moving.target) && copy.state === "incoming-complete";
    if (samePlacement(source.released?.to ?? null, moving.target) && complete && !isFenced(turn, moving.to)) {
      const free = record !== null && isFreeBut(turn, vm, record, [moving.to]);
      if (!free) return;
      const message = `${vm} was moved live from node ${owner} to node ${moving.to}.`;
      turn.say("VM_MOVED", message, { vm, from: owner, to: moving.to });
      entry.owner = moving.to;
      entry.placement = moving.target;
      entry.givenAtUs = turn.nowUs;
      entry.notBeforeUs = turn.nowUs;
      entry.retryAtUs = turn.nowUs;
      entry.moving = null;
      entry.moveBroken = false;
      entry.refusedBy = [];
      entry.moveFailure = null;
      entry.drainPausedUntilUs = 0;
      return;
    }
    const lost = isFenced(turn, moving.to) || (holdsNone(turn, moving.to, vm) && copy === null);
    // The target's report may still be on its way. If the target is still waiting after two inspections, its
    // failover-actuator was restarted meanwhile and has destroyed what arrived.
    const leftAtUs = moving.leftAtUs ?? turn.nowUs;
    entry.moving = { ...moving, leftAtUs };
    const { tokenUs } = turn.state.config;
    const limitUs = 2 * (isSameInstance(copy, moving.target) ? lookEveryUs(tokenUs) : tokenUs);
    if (!lost && waitsUntil(turn, leftAtUs + limitUs)) return;
    return breakOff(turn, entry, "the target host lost it");
  }
  // A migrating guest cannot be asked to shut down, but its source can be ordered to keep it.
  if (!gone && record !== null && record.wanted !== "running")
    return breakOff(turn, entry, "the VM is to be stopped");
  if (isFencedFor(turn, owner, record) || isFenced(turn, owner)) {
    // The delay before another migration must not hold up the restart of a VM whose host is gone.
    entry.retryAtUs = turn.nowUs;
    return breakOff(turn, entry, "its host is gone");
  }
  if (isFenced(turn, moving.to)) return breakOff(turn, entry, "the target host is gone");
  if (isLeaving(turn, moving.to) && !moving.calledOff) entry.moving = { ...moving, calledOff: true };
  if (entry.moving?.calledOff === true && isKept(turn, entry)) {
    entry.retryAtUs = turn.nowUs;
    return breakOff(turn, entry, whyCalledOff(turn, moving));
  }
  for (const node of [owner, moving.to]) {
    const failure = reportOf(turn, node)?.failures.find((each) => each.vm === vm);
    // The source also reports failures of earlier migrations, so the target placement must match.
    const about = node === owner ? failure?.move : failure?.placement;
    if (failure !== undefined && samePlacement(about, moving.target)) return refuseMove(turn, entry, failure);
  }
  if (turn.nowUs - moving.sinceUs > MOVE_LIMIT_US)
    return refuseMove(turn, entry, {
      code: MOVE_STALLED,
      message: "no progress was reported for ten minutes",
    });
  wakeAt(turn, moving.sinceUs + MOVE_LIMIT_US);
}

function whyCalledOff(turn: RelocatorTurn, { to, byOperator }: Moving): string {
  if (byOperator === true) return "an operator cancelled it";
  return isLeaving(turn, to) ? "the target host is being stopped" : "it was cancelled";
}

/** Whether the source has accepted the order to keep the VM and is no longer migrating it. */
function isKept({ masterState, state }: RelocatorTurn, { vm, owner }: Owned): boolean {
  const told = masterState.told[owner];
  const report = state.reports[owner];
  const isTold = told?.orders.some((order) => order.vm === vm && order.kind === "run") === true;
  if (!isTold || report === undefined || report.adopted.number < told.number) return false;
  return report.copies.some(
    (copy) => copy.vm === vm && (copy.state === "running" || copy.state === "paused"),
  );
}

export function breakOff(turn: RelocatorTurn, entry: Entry, why: string, hint?: string): void {
  const { vm, owner, moving } = entry;
  entry.moving = null;
  if (moving !== null) entry.moveFailure = { to: moving.to, why, hint, atUs: turn.nowUs };
  // A stopping host has no time for a back-off.
  if (owner !== null && isLeaving(turn, owner)) entry.retryAtUs = turn.nowUs;
  if (moving !== null) turn.masterState.refusals[vm] = { to: moving.to, why: `it failed: ${why}` };
  const message = `The move of ${vm} from node ${owner} to node ${moving?.to} failed: ${why}.`;
  turn.say("VM_MOVE_FAILED", message, { vm, to: moving?.to ?? null });
}

/**
 * Handles a migration that failed although both hosts are up. If the VM's policy allows it, the VM is moved by a
 * restart at once.
 */
function refuseMove(
  turn: RelocatorTurn,
  entry: Owned,
  failure: Pick<InstanceFailure, "code" | "message" | "hint">,
): void {
  const { vm, owner, moving } = entry;
  if (moving === null) return;
  const isStalled = failure.code === MOVE_STALLED && moving.byOperator !== true;
  if (moving.calledOff && !isStalled) {
    breakOff(turn, entry, whyCalledOff(turn, moving));
    entry.retryAtUs = turn.nowUs;
    return;
  }
  breakOff(turn, entry, failure.message.replace(/\.$/, ""), failure.hint);
  // The source also cancels by itself, for example when it loses its lease. That is no reason against another attempt.
  if (failure.code === "VM_MOVE_CANCELLED") return;
  if (isLeaving(turn, owner)) {
    // The guest would be just as busy during a migration to any other host.
    if (isStalled) entry.moveBroken = true;
    // Other hosts are tried first, if there are any. A host that still refuses after STOP_RETRY_US ends the attempts.
    const sinceUs = turn.masterState.stoppingHosts[owner] ?? turn.nowUs;
    if (!entry.refusedBy.includes(moving.to)) entry.refusedBy = [...entry.refusedBy, moving.to];
    else if (turn.nowUs - sinceUs >= STOP_PATIENCE_US) entry.moveBroken = true;
    else {
      entry.retryAtUs = turn.nowUs + OFFER_AGAIN_US;
      wakeAt(turn, entry.retryAtUs);
    }
    return;
  }
  if (newestRecord(turn, vm)?.record.move !== "live-or-restart") {
    if (!turn.state.config.policy.blocked.includes(owner)) return;
    if (isStalled) entry.drainPausedUntilUs = turn.nowUs + DRAIN_PAUSE_US;
    else
      entry.refusedBy = entry.refusedBy.includes(moving.to) ? [moving.to] : [...entry.refusedBy, moving.to];
    return;
  }
  entry.moveBroken = true;
  entry.retryAtUs = turn.nowUs;
  delete turn.masterState.refusals[vm];
  turn.masterState.moves[vm] = { to: moving.to, askedAtUs: turn.nowUs };
}

/** Begins the requested moves, and the moves of VMs whose host is drained, stopping or cut off from their network. */
export function beginMoves(turn: RelocatorTurn): void {
  const { masterState, state, judgement } = turn;
  if (judgement.disarmed) return;
  const { blocked } = state.config.policy;
  for (const { entry, newest } of caredFor(turn)) {
    if (!isOwned(entry) || entry.moving !== null || entry.leavingFor !== null) continue;
    const { vm } = entry;
    const asked = masterState.moves[vm];
    if (asked?.to === entry.owner) delete masterState.moves[vm];
    else if (asked !== undefined && isRefused(turn, entry, newest, asked)) continue;
    // The source could not store the release, so the VM would stay paused between the two hosts until that disk is
    // repaired.
    if (lacksDisk(turn, entry.owner)) continue;
    const leaves = isLeaving(turn, entry.owner);
    if (leaves && (entry.moveBroken || isHandingOver(turn))) continue;
    const lost = unreachedAt(turn, entry, newest.record);
    const isLeftAlone = newest.record.move === "restart" && isBackSoon(turn, entry.owner);
    endDrainPause(turn, entry);
    const isUrgent = asked !== undefined || (leaves && !isLeftAlone) || lost !== null;
    const wanted = isUrgent || (blocked.includes(entry.owner) && !isDrainPaused(turn, entry));
    if (!wanted || turn.nowUs < entry.retryAtUs || !isMovable(turn, entry, newest.record)) continue;
    const isLive = goesLive(entry, newest.record) && !restartsForProcessor(turn, entry, newest, asked?.to);
    if (isLive && waitsForTurn(turn, entry, entry.owner)) continue;
    const target = asked?.to ?? targetOf(turn, entry, newest, isLive);
    if (target === null || target === entry.owner) continue;
    if (!canReceive(turn, entry, newest.record, target)) continue;
    if (!isLive) {
      restartThere(turn, entry, target, asked?.by);
      continue;
    }
    if (waitsForTurn(turn, entry, target)) continue;
    masterState.counter += 1;
    entry.moving = {
      to: target,
      target: { term: masterState.term, number: masterState.counter },
      sinceUs: turn.nowUs,
      leftAtUs: null,
      calledOff: false,
      bandwidthMibPerS: asked?.bandwidthMibPerS,
    };
    delete masterState.moves[vm];
    // A migration that is aborted is not retried at once.
    entry.retryAtUs = turn.nowUs + RETRY_MOST_US;
    const why = lost === null ? "" : `, because it cannot be reached there on ${lost}`;
    const message = `${vm} is moved live from node ${entry.owner} to node ${target}${why}.`;
    turn.say("VM_MOVING", message, { vm, from: entry.owner, to: target }, asked?.by);
  }
}

function goesLive(entry: Entry, record: VmRecord): boolean {
  return record.move !== "restart" && !entry.moveBroken;
}

/**
 * Whether a VM that may be restarted has to be, because the requested host, or every host that could take it, has an
 * incompatible CPU. For a stopping host, `clearStoppingHosts` decides that.
 */
function restartsForProcessor(
  turn: RelocatorTurn,
  entry: Owned,
  newest: Kept,
  to: NodeId | undefined,
): boolean {
  if (newest.record.move !== "live-or-restart" || isLeaving(turn, entry.owner)) return false;
  const unlike = unlikeHosts(turn, entry);
  if (to !== undefined) return unlike.has(to);
  return unlike.size > 0 && targetOf(turn, entry, newest, true) === null;
}

/**
 * Returns the bridges on which the VM is unreachable while other hosts reach each other, or null. It also returns null
 * if the host has lost the VM's storage, because a migration would not complete.
 */
function unreachedAt(turn: RelocatorTurn, { vm, owner }: Owned, record: VmRecord): string | null {
  if (lacksStorage(turn, owner, record)) return null;
  return instanceAt(turn, owner, vm)?.cutOff?.join(", ") ?? null;
}

/**
 * Enforces `live_moves_per_node`. Migrations share a host's network and memory, and too many at once would never
 * complete. The next report triggers another check.
 */
function waitsForTurn({ state, masterState }: RelocatorTurn, { vm }: Entry, node: NodeId): boolean {
  const most = state.config.policy.liveMovesPerNode;
  const under = Object.values(masterState.table).filter(
    ({ owner, moving }) => moving !== null && (owner === node || moving.to === node),
  );
  if (under.length < most) return false;
  const message = `${vm} waits to be moved: node ${node} has ${under.length} live moves under way (live_moves_per_node).`;
  state.blocked[vm] = { code: "VM_MOVE_WAITS", message, facts: { vm, node } };
  return true;
}

/**
 * Whether a requested move cannot begin now. After a short wait the request is dropped, so that no VM moves long after
 * it was requested.
 */
function isRefused(
  turn: RelocatorTurn,
  entry: Owned,
  newest: Kept,
  asked: MasterState["moves"][VmId],
): boolean {
  const why = whyNotMoved(turn, entry, newest, asked.to);
  if (why === null) return false;
  if (waitsUntil(turn, asked.askedAtUs + MOVE_PATIENCE_TOKENS * turn.state.config.tokenUs)) return true;
  delete turn.masterState.moves[entry.vm];
  turn.masterState.refusals[entry.vm] = { to: asked.to, why };
  const message = `${entry.vm} is not moved to node ${asked.to}: ${why}.`;
  turn.say("VM_MOVE_FAILED", message, { vm: entry.vm, to: asked.to }, asked.by);
  return true;
}

function whyNotMoved(turn: RelocatorTurn, entry: Owned, newest: Kept, to: NodeId): string | null {
  const { record } = newest;
  if (record.storage === "local") return "its disk is on its host only";
  if (record.unprotected !== undefined)
    return `it is unprotected (quorate vm protect ${quotedForShell(entry.vm)})`;
  if (!isMovable(turn, entry, record)) return "it is not running, or Quorate did not start it";
  const diskless = [entry.owner, to].find((node) => lacksDisk(turn, node));
  if (diskless !== undefined) return `the disk of node ${diskless} takes no writes`;
  if (turn.nowUs < entry.retryAtUs) return "its last move has just failed";
  const nodes = candidateNodes(turn).filter(({ node }) => node === to);
  if (nodes.length === 0) return "that node takes no VMs at present";
  if (lacksStorage(turn, to, record)) return "that node does not reach its storage";
  if (lacksWatchdog(turn, to, record)) return "that node lacks the watchdog that it needs";
  const difference = goesLive(entry, record) ? unlikeHosts(turn, entry).get(to) : undefined;
  if (difference !== undefined && !restartsForProcessor(turn, entry, newest, to))
    return `${whyUnlike([[to, difference]])} (${restartHint(entry)})`;
  const { policy } = turn.state.config;
  const vm = planVmOf(turn, { ...entry, tries: [], leavingFor: null }, newest, difference !== undefined);
  // An operator may override the groups, so they are left out of this check.
  const reason = planFor(turn, [vm], nodes, { ...policy, together: [], apart: [] }).left.get(entry.vm);
  if (reason !== undefined) return reason.message.replace(/\.$/, "");
  return canReceive(turn, entry, record, to)
    ? null
    : "another host has not reported yet whether it runs there";
}

/**
 * Moves a VM by a restart. Its owner is ordered to shut it down, and it is placed like any other VM once the owner has
 * stored the placement as released.
 */
function restartThere(turn: RelocatorTurn, entry: Entry, target: NodeId, by: Issuer | undefined): void {
  const { vm, owner } = entry;
  entry.leavingFor = target;
  entry.isMovedByHand = by !== undefined;
  entry.moveBroken = false;
  entry.refusedBy = [];
  delete turn.masterState.moves[vm];
  const message = `${vm} is shut down on node ${owner} and will be started on node ${target}.`;
  turn.say("VM_RESTARTING", message, { vm, from: owner, to: target }, by);
}

function isMovable(turn: RelocatorTurn, { owner, vm, placement }: Owned, record: VmRecord): boolean {
  if (isFenced(turn, owner) || record.storage === "local" || record.wanted !== "running") return false;
  if (record.unprotected !== undefined) return false;
  const copy = instanceAt(turn, owner, vm);
  return isSameInstance(copy, placement) && copy.state === "running" && copy.confirmed;
}

/** Returns the best other host for the VM. If there is none, it returns null and notes the reason in `blocked`. */
export function targetOf(
  turn: RelocatorTurn,
  entry: Entry,
  newest: Kept,
  isLive = goesLive(entry, newest.record),
): NodeId | null {
  const own = planVmOf(turn, entry, newest, !isLive);
  const leaving = [isLive ? forLiveMigration(turn, entry, own) : own, ...companionsOf(turn, entry)];
  const nodes = candidateNodes(turn).filter(({ node }) => node !== entry.owner);
  const result = planFor(turn, leaving, nodes);
  const reason = result.left.get(entry.vm);
  if (reason !== undefined)
    turn.state.blocked[entry.vm] = isLive ? withProcessors(turn, entry, reason) : reason;
  return result.placed.get(entry.vm) ?? null;
}

/**
 * Returns the VMs in an affinity group with this one that leave its host too. They move one by one to a host with
 * capacity for all of them, so they are apart until the last has arrived.
 */
function companionsOf(turn: RelocatorTurn, { vm, owner }: Entry): PlanVm[] {
  const groups = turn.state.config.policy.together.filter((group) => group.includes(vm));
  return [...new Set(groups.flat())].flatMap((other) => {
    const entry = turn.masterState.table[other];
    const newest = newestRecord(turn, other);
    if (other === vm || entry === undefined || newest === null) return [];
    const { wanted, storage, unprotected, move } = newest.record;
    const leaves = entry.owner === owner && entry.moving === null && wanted === "running";
    if (!leaves || storage === "local" || unprotected !== undefined) return [];
    const companion = planVmOf(turn, entry, newest);
    return [(move ?? "live") === "live" ? forLiveMigration(turn, entry, companion) : companion];
  });
}

export function canReceive(turn: RelocatorTurn, entry: Entry, record: VmRecord, target: NodeId): boolean {
  const candidate = candidateNodes(turn).some(({ node }) => node === target);
  if (!candidate || entry.owner === null) return false;
  if (lacksStorage(turn, target, record) || lacksWatchdog(turn, target, record)) return false;
  return isFreeBut(turn, entry.vm, record, [entry.owner]);
}
