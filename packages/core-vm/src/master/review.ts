import {
  type InstanceFailure,
  type Issuer,
  type NodeId,
  quotedForShell,
  type VmId,
  type VmRecord,
} from "@quorate/contracts";
import { inspectEveryUs } from "../agent/state.ts";
import type { PlanVm } from "../planner/planner.ts";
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
  type VmEntry,
  isOwned,
  type StoredRecord,
  type Migration,
  type OwnedEntry,
  type MasterState,
  type RelocatorContext,
} from "./state.ts";
import {
  answered,
  managedVms,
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
} from "./queries.ts";
import { samePlacement } from "../placement.ts";
import { sortedValues, waitsUntil, wakeAt, backOffUs } from "@quorate/core-step";
import { MOVE_STALLED } from "../agent/migration.ts";
import { DRAIN_PAUSE_US, endDrainPause, isDrainPaused } from "./migration-cancel.ts";
import { forLiveMigration, restartHint, unlikeHosts, whyUnlike, withProcessors } from "./migration-cpu.ts";

const RETRY_FIRST_US = 500_000;
const RETRY_MOST_US = 10_000_000;
/** A host that neither starts a VM nor reports a failure within this time loses the placement. */
const START_LIMIT_US = 60_000_000;
/**
 * A source that reports progress cancels a stalled migration itself. This limit is for sources that report none, as
 * released versions do.
 */
const MOVE_LIMIT_US = 600_000_000;
const MOVE_REQUEST_TOKENS = 2;
/**
 * How long the VM of a stopping host keeps being offered to hosts that cannot take it at the moment, because their
 * hypervisor is starting or silent, or a storage or network is down there. Preserving the VM's memory is worth the
 * wait, and a stop may take minutes.
 */
export const STOP_RETRY_US = 20_000_000;
const OFFER_AGAIN_US = 1_000_000;
/** A VM's failure history is cleared once it is running this long after its placement. */
const FAILURES_RESET_US = 60_000_000;

/** Updates the master's table from the hosts' reports of VMs that have started, failed, ended or migrated. */
export function reviewAll(context: RelocatorContext): void {
  for (const entry of sortedValues(context.masterState.table)) {
    if (!isOwned(entry)) continue;
    if (entry.moving !== null) followMove(context, entry, entry.moving);
    if (entry.moving !== null) reviewMove(context, entry, entry.moving);
    if (!isHandedOver(context, entry)) reviewOwner(context, entry);
  }
}

/** Whether the source has released the VM to the migration's target while ownership has not yet passed. */
function isHandedOver(context: RelocatorContext, { vm, owner, placement, moving }: OwnedEntry): boolean {
  if (moving === null) return false;
  const source = recordAt(context, owner, vm);
  return samePlacement(source?.placement, placement) && samePlacement(source?.released?.to, moving.target);
}

function reviewOwner(context: RelocatorContext, entry: OwnedEntry): void {
  const { vm, owner, placement } = entry;
  const report = reportOf(context, owner);
  // Silence is neither a refusal nor an end. The VMs of a fenced host are left to `placeAll`.
  if (report === null || isFenced(context, owner)) return;
  const instance = instanceAt(context, owner, vm);
  if (isSameInstance(instance, placement)) {
    if (
      instance.confirmed &&
      instance.state === "running" &&
      context.nowUs - entry.givenAtUs > FAILURES_RESET_US
    ) {
      entry.failures = 0;
      entry.tries = [];
      delete entry.ends;
    }
    return;
  }
  if (instance !== null) return;
  const record = recordAt(context, owner, vm);
  const over = record !== null && record.released !== null && samePlacement(record.placement, placement);
  if (over) {
    const failure = report.failures.find((each) => each.vm === vm);
    countEnd(context, entry, failure?.code);
    // With VM_ENDED the VM had been running there, so nothing is known against the host.
    return endPlacement(context, entry, failure?.message ?? "It ended.", failure?.code === "VM_ENDED");
  }
  const since = Math.max(entry.givenAtUs, entry.notBeforeUs, context.masterState.sinceUs);
  if (!waitsUntil(context, since + START_LIMIT_US))
    endPlacement(context, entry, "It was not started in time.");
}

/** Counts the guest's unexpected ends. An ordered stop shows that an administrator is at work, and resets the count. */
function countEnd(context: RelocatorContext, entry: VmEntry, code: string | undefined): void {
  if (newestRecord(context, entry.vm)?.record.wanted !== "running") delete entry.ends;
  else if (entry.leavingFor === null && (code === "VM_ENDED" || code === "VM_SHUT_DOWN"))
    entry.ends = (entry.ends ?? 0) + 1;
}

function endPlacement(context: RelocatorContext, entry: VmEntry, why: string, hasRun = false): void {
  const { vm, owner } = entry;
  if (owner === null) return;
  entry.owner = null;
  entry.moving = null;
  // The VM was ordered to end, so this is not a failure and needs no back-off.
  if (entry.leavingFor !== null) return;
  const record = newestRecord(context, vm)?.record;
  if (record?.wanted !== "running") return;
  entry.failures += 1;
  const others = candidateNodes(context).filter(
    ({ node, memoryMib }) => memoryMib > 0 && !entry.tries.includes(node) && node !== owner,
  );
  // After its first crash a VM is restarted on the same host. If it fails again, it goes elsewhere.
  const stays = hasRun && entry.failures === 1;
  if (stays) entry.tries = context.nodes.filter((node) => node !== owner);
  else entry.tries = others.length === 0 ? [owner] : [...entry.tries, owner];
  entry.retryAtUs = context.nowUs + backOffUs(RETRY_FIRST_US, RETRY_MOST_US, entry.failures - 1);
  wakeAt(context, entry.retryAtUs);
  const where = stays ? "there" : "on another host if possible";
  const message = `${vm} does not run on node ${owner}: ${why} It is tried again, ${where}.`;
  block(context, vm, "VM_FAILED", message, owner);
}

/** Notes the source's progress, and the first answer of the target of a migration that was taken over. */
function followMove(context: RelocatorContext, entry: OwnedEntry, known: Migration): void {
  const { vm, owner } = entry;
  const reportedMs = instanceAt(context, owner, vm)?.migration?.progress?.elapsedMs;
  const isNews = reportedMs !== undefined && reportedMs !== known.reportedMs;
  const moving = isNews ? { ...known, reportedMs, sinceUs: context.nowUs } : known;
  entry.moving = moving;
  if (moving.awaitsTarget !== true || !answered(context, moving.to)) return;
  entry.moving = { ...moving, awaitsTarget: false };
  if (!isSameInstance(instanceAt(context, moving.to, vm), moving.target))
    abortMove(context, entry, "the target host lost it");
}

/**
 * Follows a live migration. Ownership passes when the source reports, from its stored record, that it has released the
 * VM to the target.
 */
function reviewMove(context: RelocatorContext, entry: OwnedEntry, moving: Migration): void {
  const { vm, owner, placement } = entry;
  const record = newestRecord(context, vm)?.record ?? null;
  const source = recordAt(context, owner, vm);
  const gone = source !== null && samePlacement(source.placement, placement) && source.released !== null;
  if (gone && holdsNone(context, owner, vm)) {
    const instance = instanceAt(context, moving.to, vm);
    const complete = isSameInstance(instance, moving.target) && instance.state === "incoming-complete";
    if (
      samePlacement(source.released?.to ?? null, moving.target) &&
      complete &&
      !isFenced(context, moving.to)
    ) {
      const free = record !== null && isFreeBut(context, vm, record, [moving.to]);
      if (!free) return;
      const message = `${vm} was live-migrated from node ${owner} to node ${moving.to}.`;
      context.recordReason("VM_MOVED", message, { vm, from: owner, to: moving.to });
      entry.owner = moving.to;
      entry.placement = moving.target;
      entry.givenAtUs = context.nowUs;
      entry.notBeforeUs = context.nowUs;
      entry.retryAtUs = context.nowUs;
      entry.moving = null;
      entry.moveBroken = false;
      entry.refusedBy = [];
      entry.moveFailure = null;
      entry.drainPausedUntilUs = 0;
      return;
    }
    const lost = isFenced(context, moving.to) || (holdsNone(context, moving.to, vm) && instance === null);
    // The target's report may still be on its way. If the target is still waiting after two inspections, its
    // failover-actuator was restarted meanwhile and has destroyed what arrived.
    const leftAtUs = moving.leftAtUs ?? context.nowUs;
    entry.moving = { ...moving, leftAtUs };
    const { tokenUs } = context.state.config;
    const limitUs = 2 * (isSameInstance(instance, moving.target) ? inspectEveryUs(tokenUs) : tokenUs);
    if (!lost && waitsUntil(context, leftAtUs + limitUs)) return;
    return abortMove(context, entry, "the target host lost it");
  }
  // A migrating guest cannot be asked to shut down, but its source can be ordered to keep it.
  if (!gone && record !== null && record.wanted !== "running")
    return abortMove(context, entry, "the VM is to be stopped");
  if (isFencedFor(context, owner, record) || isFenced(context, owner)) {
    // The delay before another migration must not hold up the restart of a VM whose host is gone.
    entry.retryAtUs = context.nowUs;
    return abortMove(context, entry, "its host is gone");
  }
  if (isFenced(context, moving.to)) return abortMove(context, entry, "the target host is gone");
  if (isLeaving(context, moving.to) && !moving.cancelled) entry.moving = { ...moving, cancelled: true };
  if (entry.moving?.cancelled === true && hasSourceKeptVm(context, entry)) {
    entry.retryAtUs = context.nowUs;
    return abortMove(context, entry, whyCancelled(context, moving));
  }
  for (const node of [owner, moving.to]) {
    const failure = reportOf(context, node)?.failures.find((each) => each.vm === vm);
    // The source also reports failures of earlier migrations, so the target placement must match.
    const about = node === owner ? failure?.move : failure?.placement;
    if (failure !== undefined && samePlacement(about, moving.target))
      return refuseMove(context, entry, failure);
  }
  if (context.nowUs - moving.sinceUs > MOVE_LIMIT_US)
    return refuseMove(context, entry, {
      code: MOVE_STALLED,
      message: "no progress was reported for ten minutes",
    });
  wakeAt(context, moving.sinceUs + MOVE_LIMIT_US);
}

function whyCancelled(context: RelocatorContext, { to, byOperator }: Migration): string {
  if (byOperator === true) return "an operator cancelled it";
  return isLeaving(context, to) ? "the target host is being stopped" : "it was cancelled";
}

/** Whether the source has accepted the order to keep the VM and is no longer migrating it. */
function hasSourceKeptVm({ masterState, state }: RelocatorContext, { vm, owner }: OwnedEntry): boolean {
  const lastSent = masterState.lastSent[owner];
  const report = state.reports[owner];
  const isOrdered = lastSent?.orders.some((order) => order.vm === vm && order.kind === "run") === true;
  if (!isOrdered || report === undefined || report.adopted.number < lastSent.number) return false;
  return report.copies.some(
    (instance) => instance.vm === vm && (instance.state === "running" || instance.state === "paused"),
  );
}

export function abortMove(context: RelocatorContext, entry: VmEntry, why: string, hint?: string): void {
  const { vm, owner, moving } = entry;
  entry.moving = null;
  if (moving !== null) entry.moveFailure = { to: moving.to, why, hint, atUs: context.nowUs };
  // A stopping host has no time for a back-off.
  if (owner !== null && isLeaving(context, owner)) entry.retryAtUs = context.nowUs;
  if (moving !== null) context.masterState.refusals[vm] = { to: moving.to, why: `it failed: ${why}` };
  const message = `The move of ${vm} from node ${owner} to node ${moving?.to} failed: ${why}.`;
  context.recordReason("VM_MOVE_FAILED", message, { vm, to: moving?.to ?? null });
}

/**
 * Handles a migration that failed although both hosts are up. If the VM's policy allows it, the VM is moved by a
 * restart at once.
 */
function refuseMove(
  context: RelocatorContext,
  entry: OwnedEntry,
  failure: Pick<InstanceFailure, "code" | "message" | "hint">,
): void {
  const { vm, owner, moving } = entry;
  if (moving === null) return;
  const isStalled = failure.code === MOVE_STALLED && moving.byOperator !== true;
  if (moving.cancelled && !isStalled) {
    abortMove(context, entry, whyCancelled(context, moving));
    entry.retryAtUs = context.nowUs;
    return;
  }
  abortMove(context, entry, failure.message.replace(/\.$/, ""), failure.hint);
  // The source also cancels by itself, for example when it loses its lease. That is no reason against another attempt.
  if (failure.code === "VM_MOVE_CANCELLED") return;
  if (isLeaving(context, owner)) {
    // The guest would be just as busy during a migration to any other host.
    if (isStalled) entry.moveBroken = true;
    // Other hosts are tried first, if there are any. A host that still refuses after STOP_RETRY_US ends the attempts.
    const sinceUs = context.masterState.stoppingHosts[owner] ?? context.nowUs;
    if (!entry.refusedBy.includes(moving.to)) entry.refusedBy = [...entry.refusedBy, moving.to];
    else if (context.nowUs - sinceUs >= STOP_RETRY_US) entry.moveBroken = true;
    else {
      entry.retryAtUs = context.nowUs + OFFER_AGAIN_US;
      wakeAt(context, entry.retryAtUs);
    }
    return;
  }
  if (newestRecord(context, vm)?.record.move !== "live-or-restart") {
    if (!context.state.config.policy.blocked.includes(owner)) return;
    if (isStalled) entry.drainPausedUntilUs = context.nowUs + DRAIN_PAUSE_US;
    else
      entry.refusedBy = entry.refusedBy.includes(moving.to) ? [moving.to] : [...entry.refusedBy, moving.to];
    return;
  }
  entry.moveBroken = true;
  entry.retryAtUs = context.nowUs;
  delete context.masterState.refusals[vm];
  context.masterState.moves[vm] = { to: moving.to, askedAtUs: context.nowUs };
}

/** Begins the requested moves, and the moves of VMs whose host is drained, stopping or cut off from their network. */
export function beginMoves(context: RelocatorContext): void {
  const { masterState, state, quorumStatus } = context;
  if (quorumStatus.disarmed) return;
  const { blocked } = state.config.policy;
  for (const { entry, newest } of managedVms(context)) {
    if (!isOwned(entry) || entry.moving !== null || entry.leavingFor !== null) continue;
    const { vm } = entry;
    const asked = masterState.moves[vm];
    if (asked?.to === entry.owner) delete masterState.moves[vm];
    else if (asked !== undefined && isRefused(context, entry, newest, asked)) continue;
    // The source could not store the release, so the VM would stay paused between the two hosts until that disk is
    // repaired.
    if (lacksDisk(context, entry.owner)) continue;
    const leaves = isLeaving(context, entry.owner);
    if (leaves && (entry.moveBroken || isHandingOver(context))) continue;
    const lost = unreachedAt(context, entry, newest.record);
    const isLeftAlone = newest.record.move === "restart" && isBackSoon(context, entry.owner);
    endDrainPause(context, entry);
    const isUrgent = asked !== undefined || (leaves && !isLeftAlone) || lost !== null;
    const wanted = isUrgent || (blocked.includes(entry.owner) && !isDrainPaused(context, entry));
    if (!wanted || context.nowUs < entry.retryAtUs || !isMovable(context, entry, newest.record)) continue;
    const isLive = goesLive(entry, newest.record) && !restartsForProcessor(context, entry, newest, asked?.to);
    if (isLive && waitsForSlot(context, entry, entry.owner)) continue;
    const target = asked?.to ?? targetOf(context, entry, newest, isLive);
    if (target === null || target === entry.owner) continue;
    if (!canReceive(context, entry, newest.record, target)) continue;
    if (!isLive) {
      restartThere(context, entry, target, asked?.by);
      continue;
    }
    if (waitsForSlot(context, entry, target)) continue;
    masterState.counter += 1;
    entry.moving = {
      to: target,
      target: { term: masterState.term, number: masterState.counter },
      sinceUs: context.nowUs,
      leftAtUs: null,
      cancelled: false,
      bandwidthMibPerS: asked?.bandwidthMibPerS,
    };
    delete masterState.moves[vm];
    // A migration that is aborted is not retried at once.
    entry.retryAtUs = context.nowUs + RETRY_MOST_US;
    const why = lost === null ? "" : `, because it cannot be reached there on ${lost}`;
    const message = `${vm} is live-migrated from node ${entry.owner} to node ${target}${why}.`;
    context.recordReason("VM_MOVING", message, { vm, from: entry.owner, to: target }, asked?.by);
  }
}

function goesLive(entry: VmEntry, record: VmRecord): boolean {
  return record.move !== "restart" && !entry.moveBroken;
}

/**
 * Whether a VM that may be restarted has to be, because the requested host, or every host that could take it, has an
 * incompatible CPU. For a stopping host, `clearStoppingHosts` decides that.
 */
function restartsForProcessor(
  context: RelocatorContext,
  entry: OwnedEntry,
  newest: StoredRecord,
  to: NodeId | undefined,
): boolean {
  if (newest.record.move !== "live-or-restart" || isLeaving(context, entry.owner)) return false;
  const unlike = unlikeHosts(context, entry);
  if (to !== undefined) return unlike.has(to);
  return unlike.size > 0 && targetOf(context, entry, newest, true) === null;
}

/**
 * Returns the bridges on which the VM is unreachable while other hosts reach each other, or null. It also returns null
 * if the host has lost the VM's storage, because a migration would not complete.
 */
function unreachedAt(context: RelocatorContext, { vm, owner }: OwnedEntry, record: VmRecord): string | null {
  if (lacksStorage(context, owner, record)) return null;
  return instanceAt(context, owner, vm)?.cutOff?.join(", ") ?? null;
}

/**
 * Enforces `live_moves_per_node`. Migrations share a host's network and memory, and too many at once would never
 * complete. The next report triggers another check.
 */
function waitsForSlot({ state, masterState }: RelocatorContext, { vm }: VmEntry, node: NodeId): boolean {
  const most = state.config.policy.liveMovesPerNode;
  const under = Object.values(masterState.table).filter(
    ({ owner, moving }) => moving !== null && (owner === node || moving.to === node),
  );
  if (under.length < most) return false;
  const message = `${vm} waits to be moved: node ${node} has ${under.length} live migrations under way (live_moves_per_node).`;
  state.blocked[vm] = { code: "VM_MOVE_WAITS", message, facts: { vm, node } };
  return true;
}

/**
 * Whether a requested move cannot begin now. After a short wait the request is dropped, so that no VM moves long after
 * it was requested.
 */
function isRefused(
  context: RelocatorContext,
  entry: OwnedEntry,
  newest: StoredRecord,
  asked: MasterState["moves"][VmId],
): boolean {
  const why = whyNotMoved(context, entry, newest, asked.to);
  if (why === null) return false;
  if (waitsUntil(context, asked.askedAtUs + MOVE_REQUEST_TOKENS * context.state.config.tokenUs)) return true;
  delete context.masterState.moves[entry.vm];
  context.masterState.refusals[entry.vm] = { to: asked.to, why };
  const message = `${entry.vm} is not moved to node ${asked.to}: ${why}.`;
  context.recordReason("VM_MOVE_FAILED", message, { vm: entry.vm, to: asked.to }, asked.by);
  return true;
}

function whyNotMoved(
  context: RelocatorContext,
  entry: OwnedEntry,
  newest: StoredRecord,
  to: NodeId,
): string | null {
  const { record } = newest;
  if (record.storage === "local") return "its disk is on its host only";
  if (record.unprotected !== undefined)
    return `it is unprotected (quorate vm protect ${quotedForShell(entry.vm)})`;
  if (!isMovable(context, entry, record)) return "it is not running, or Quorate did not start it";
  const diskless = [entry.owner, to].find((node) => lacksDisk(context, node));
  if (diskless !== undefined) return `the disk of node ${diskless} takes no writes`;
  if (context.nowUs < entry.retryAtUs) return "its last move has just failed";
  const nodes = candidateNodes(context).filter(({ node }) => node === to);
  if (nodes.length === 0) return "that node takes no VMs at present";
  if (lacksStorage(context, to, record)) return "that node does not reach its storage";
  if (lacksWatchdog(context, to, record)) return "that node lacks the watchdog that it needs";
  const difference = goesLive(entry, record) ? unlikeHosts(context, entry).get(to) : undefined;
  if (difference !== undefined && !restartsForProcessor(context, entry, newest, to))
    return `${whyUnlike([[to, difference]])} (${restartHint(entry)})`;
  const { policy } = context.state.config;
  const vm = planVmOf(context, { ...entry, tries: [], leavingFor: null }, newest, difference !== undefined);
  // An operator may override the groups, so they are left out of this check.
  const reason = planFor(context, [vm], nodes, { ...policy, together: [], apart: [] }).left.get(entry.vm);
  if (reason !== undefined) return reason.message.replace(/\.$/, "");
  return canReceive(context, entry, record, to)
    ? null
    : "another host has not reported yet whether it runs there";
}

/**
 * Moves a VM by a restart. Its owner is ordered to shut it down, and it is placed like any other VM once the owner has
 * stored the placement as released.
 */
function restartThere(
  context: RelocatorContext,
  entry: VmEntry,
  target: NodeId,
  by: Issuer | undefined,
): void {
  const { vm, owner } = entry;
  entry.leavingFor = target;
  entry.isMovedByHand = by !== undefined;
  entry.moveBroken = false;
  entry.refusedBy = [];
  delete context.masterState.moves[vm];
  const message = `${vm} is shut down on node ${owner} and will be started on node ${target}.`;
  context.recordReason("VM_RESTARTING", message, { vm, from: owner, to: target }, by);
}

function isMovable(
  context: RelocatorContext,
  { owner, vm, placement }: OwnedEntry,
  record: VmRecord,
): boolean {
  if (isFenced(context, owner) || record.storage === "local" || record.wanted !== "running") return false;
  if (record.unprotected !== undefined) return false;
  const instance = instanceAt(context, owner, vm);
  return isSameInstance(instance, placement) && instance.state === "running" && instance.confirmed;
}

/** Returns the best other host for the VM. If there is none, it returns null and notes the reason in `blocked`. */
export function targetOf(
  context: RelocatorContext,
  entry: VmEntry,
  newest: StoredRecord,
  isLive = goesLive(entry, newest.record),
): NodeId | null {
  const own = planVmOf(context, entry, newest, !isLive);
  const leaving = [isLive ? forLiveMigration(context, entry, own) : own, ...companionsOf(context, entry)];
  const nodes = candidateNodes(context).filter(({ node }) => node !== entry.owner);
  const result = planFor(context, leaving, nodes);
  const reason = result.left.get(entry.vm);
  if (reason !== undefined)
    context.state.blocked[entry.vm] = isLive ? withProcessors(context, entry, reason) : reason;
  return result.placed.get(entry.vm) ?? null;
}

/**
 * Returns the VMs in an affinity group with this one that leave its host too. They move one by one to a host with
 * capacity for all of them, so they are apart until the last has arrived.
 */
function companionsOf(context: RelocatorContext, { vm, owner }: VmEntry): PlanVm[] {
  const groups = context.state.config.policy.together.filter((group) => group.includes(vm));
  return [...new Set(groups.flat())].flatMap((other) => {
    const entry = context.masterState.table[other];
    const newest = newestRecord(context, other);
    if (other === vm || entry === undefined || newest === null) return [];
    const { wanted, storage, unprotected, move } = newest.record;
    const leaves = entry.owner === owner && entry.moving === null && wanted === "running";
    if (!leaves || storage === "local" || unprotected !== undefined) return [];
    const companion = planVmOf(context, entry, newest);
    return [(move ?? "live") === "live" ? forLiveMigration(context, entry, companion) : companion];
  });
}

export function canReceive(
  context: RelocatorContext,
  entry: VmEntry,
  record: VmRecord,
  target: NodeId,
): boolean {
  const candidate = candidateNodes(context).some(({ node }) => node === target);
  if (!candidate || entry.owner === null) return false;
  if (lacksStorage(context, target, record) || lacksWatchdog(context, target, record)) return false;
  return isFreeBut(context, entry.vm, record, [entry.owner]);
}
