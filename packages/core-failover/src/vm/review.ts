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
/** A host that neither starts a machine nor says why for so long loses it again. */
const START_LIMIT_US = 60_000_000;
/** A source that reports progress gives up by itself. This limit is for one that reports none, as released versions do. */
const MOVE_LIMIT_US = 600_000_000;
const MOVE_PATIENCE_TOKENS = 2;
/**
 * So long a machine whose host is stopped is offered to hosts that cannot take it just now: a hypervisor that is being started
 * refuses, or is silent, or a storage or network is away there. A machine's memory is worth that, and a stop has minutes.
 */
export const STOP_PATIENCE_US = 20_000_000;
const OFFER_AGAIN_US = 1_000_000;
/** One that has run for so long starts with a clean record the next time. */
const FORGIVEN_AFTER_US = 60_000_000;

/** Takes what the hosts say of the machines in the table: started, refused, ended, moved. */
export function reviewAll(turn: RelocatorTurn): void {
  for (const entry of sortedValues(turn.masterState.table)) {
    if (!isOwned(entry)) continue;
    if (entry.moving !== null) followMove(turn, entry, entry.moving);
    if (entry.moving !== null) reviewMove(turn, entry, entry.moving);
    if (!isHandedOver(turn, entry)) reviewOwner(turn, entry);
  }
}

/** The source says that the live move took it away, and the target has not yet said that it has it. */
function isHandedOver(turn: RelocatorTurn, { vm, owner, placement, moving }: Owned): boolean {
  if (moving === null) return false;
  const source = recordAt(turn, owner, vm);
  return samePlacement(source?.placement, placement) && samePlacement(source?.released?.to, moving.target);
}

function reviewOwner(turn: RelocatorTurn, entry: Owned): void {
  const { vm, owner, placement } = entry;
  const report = reportOf(turn, owner);
  // Silence is neither a refusal nor an end. What a fenced host ran is placed anew by the plan.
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
    // It had run there: the host is well, as far as anybody knows.
    return comeToNothing(turn, entry, failure?.message ?? "It ended.", failure?.code === "VM_ENDED");
  }
  const since = Math.max(entry.givenAtUs, entry.notBeforeUs, turn.masterState.sinceUs);
  if (!waitsUntil(turn, since + START_LIMIT_US)) comeToNothing(turn, entry, "It was not started in time.");
}

/** An end that was ordered shows that an administrator is at work, and the count begins again. */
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
  // It was asked to end: not a failure, and nothing to wait for.
  if (entry.leavingFor !== null) return;
  const record = newestRecord(turn, vm)?.record;
  if (record?.wanted !== "running") return;
  entry.failures += 1;
  const others = candidateNodes(turn).filter(
    ({ node, memoryMib }) => memoryMib > 0 && !entry.tries.includes(node) && node !== owner,
  );
  // The first time it goes on where it was; when that does not last, elsewhere.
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

/** A live migration: ownership passes when the source says, from its disk, that it is over and where it went. */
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
    // The target's word may still be on its way. One that goes on waiting after it must have looked twice has destroyed what
    // arrived: its failover-actuator was restarted meanwhile.
    const leftAtUs = moving.leftAtUs ?? turn.nowUs;
    entry.moving = { ...moving, leftAtUs };
    const { tokenUs } = turn.state.config;
    const limitUs = 2 * (isSameInstance(copy, moving.target) ? lookEveryUs(tokenUs) : tokenUs);
    if (!lost && waitsUntil(turn, leftAtUs + limitUs)) return;
    return breakOff(turn, entry, "the target host lost it");
  }
  // A guest that is under way cannot be asked to shut down; its source can be told to keep it.
  if (!gone && record !== null && record.wanted !== "running")
    return breakOff(turn, entry, "the VM is to be stopped");
  if (isFencedFor(turn, owner, record) || isFenced(turn, owner)) {
    // What keeps a broken move from being begun again at once keeps nobody's machine down.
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
    // The source tells of earlier moves too.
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

/** The source has heard that it is to keep the machine, and none of it is on its way. */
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
  // There is no time to wait for.
  if (owner !== null && isLeaving(turn, owner)) entry.retryAtUs = turn.nowUs;
  if (moving !== null) turn.masterState.refusals[vm] = { to: moving.to, why: `it failed: ${why}` };
  const message = `The move of ${vm} from node ${owner} to node ${moving?.to} failed: ${why}.`;
  turn.say("VM_MOVE_FAILED", message, { vm, to: moving?.to ?? null });
}

/** Both hosts are there, and it does not go live: where its policy says so it goes by a restart, at once. */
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
  // The source also cancels by itself, for example when it loses its lease. That says nothing against another attempt.
  if (failure.code === "VM_MOVE_CANCELLED") return;
  if (isLeaving(turn, owner)) {
    // The guest would be as busy on its way to any other host.
    if (isStalled) entry.moveBroken = true;
    // Elsewhere first, where there is an elsewhere; a host that refuses to the end means it.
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

/** Begins the moves that were asked for, and those off hosts that take nothing any more. */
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
    // It would stand still between the two hosts until that disk is repaired.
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
    // One that breaks off is not begun again at once.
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
 * Whether a VM that may be restarted has to be, because the host that was asked for, or every host that could take it, has
 * an unlike processor. `clearStoppingHosts` decides that for a host that is being stopped.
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
 * The bridges on which nobody reaches the machine where it runs, while others do reach each other; null: none. One whose disk
 * stands still there too would not arrive.
 */
function unreachedAt(turn: RelocatorTurn, { vm, owner }: Owned, record: VmRecord): string | null {
  if (lacksStorage(turn, owner, record)) return null;
  return instanceAt(turn, owner, vm)?.cutOff?.join(", ") ?? null;
}

/** Network and memory of a host are shared by its live moves: all at once, none would arrive. The next report looks again. */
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

/** Waits a little for what stands against a move that was asked for, then drops it: nothing moves long after it was asked. */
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
  // The operator may part what belongs together: room is what counts.
  const reason = planFor(turn, [vm], nodes, { ...policy, together: [], apart: [] }).left.get(entry.vm);
  if (reason !== undefined) return reason.message.replace(/\.$/, "");
  return canReceive(turn, entry, record, to)
    ? null
    : "another host has not reported yet whether it runs there";
}

/** Its owner is told to shut it down; once the owner's disk says that it is over, it is placed like any other. */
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

/** The best other host for it; null: none, and `blocked` says why. */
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
 * Those that run on one host with it by the configuration and leave that host too. They go one after the other, each to where
 * all of them have room: until the last has arrived they are apart.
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
