/** The transitions from `placed` to `migrating` and `restarting`. */
import {
  isLeftUnprotected,
  type Issuer,
  type MoveMark,
  type NodeId,
  quotedForShell,
  rulesOf,
  type VmId,
  type VmRecord,
} from "@quorate/contracts";
import { runsOnLocalDisk } from "../placement.ts";
import { waitsUntil } from "@quorate/core-step";
import { isOutsideHosts } from "../planner/capacity.ts";
import { backupOf, drainWaitsForBackup } from "./backup-waits.ts";
import { whyNotOptional } from "./balance/optional-moves.ts";
import { hasFailedCopy, lacksCopy } from "./disk-copies.ts";
import { withDisksAlong } from "./disk-moves.ts";
import { disksInUse } from "./start-blockers/disks.ts";
import { isDesiredRead } from "./start-blockers/records.ts";
import { whyNotMigratable } from "./migration-blockers.ts";
import { endDrainPause, isDrainPaused } from "./migration-cancel.ts";
import { restartHint, unlikeHosts, whyUnlike } from "./migration-cpu.ts";
import { markOf } from "./move-marks.ts";
import { canReceive, goesLive, isMovable, isMovablePaused, targetOf } from "./move-targets.ts";
import {
  candidateNodes,
  lacksDisk,
  lacksStorage,
  lacksWatchdog,
  otherHolder,
  planFor,
  planVmOf,
} from "./place.ts";
import { instanceAt, isBackSoon, isFenced, isHandingOver, isLeaving, managedVms } from "./queries.ts";
import { whyNotRestarted } from "./restart-check.ts";
import { isIn, type MasterState, type OwnedEntry, type RelocatorContext, type VmEntry } from "./state.ts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { RETRY_MOST_US } from "./states/placed.ts";
import { isReadyToCopy } from "./stopped-moves.ts";
import { lacksReplicationLink, waitsForBridge } from "./unreachable.ts";
import { changeState } from "./vm-state.ts";
import { whyKeptByNetwork } from "./host-networks.ts";

const MOVE_REQUEST_TOKENS = 2;
const RECORDS_UNREAD = "the master has not read the VM records from enough hosts yet";

/** Begins the requested moves, and the moves of VMs whose host is drained, stopping or cut off from their network. */
export function beginMoves(context: RelocatorContext): void {
  const { masterState, state, quorumStatus } = context;
  const { blocked } = state.config.policy;
  for (const { entry, newest: stored } of managedVms(context)) {
    if (masterState.moves[entry.vm]?.disks?.isStopped === true) {
      beginStoppedMove(context, entry, stored);
      continue;
    }
    const takesDisks = masterState.moves[entry.vm]?.disks !== undefined;
    const newest = takesDisks ? withDisksAlong(stored) : stored;
    if (quorumStatus.disarmed) refuseWhileDisarmed(context, entry, newest);
    if (!isIn(entry, "placed")) continue;
    const leaves = isLeaving(context, entry.state.owner);
    const { vm } = entry;
    const asked = masterState.moves[vm];
    // Without its request, the VM is bound to its host again.
    if (takesDisks && (asked === undefined || asked.to === entry.state.owner)) {
      delete masterState.moves[vm];
      continue;
    }
    // Neither a request nor a host's stop is a failover, and the stop would otherwise shut the VM down.
    if (quorumStatus.disarmed && asked === undefined && !(leaves && goesLive(entry, newest.record))) continue;
    if (asked?.isRestart === true) {
      restartInPlace(context, entry, newest, asked);
      continue;
    }
    if (asked?.to === entry.state.owner) delete masterState.moves[vm];
    else if (asked !== undefined && isRefused(context, entry, newest, asked)) continue;
    // The source could not store the release, so the VM would stay paused between the two hosts until that disk is
    // repaired.
    if (lacksDisk(context, entry.state.owner)) {
      if (blocked.includes(entry.state.owner)) noteUnwritableSource(context, entry);
      continue;
    }
    if (leaves && (entry.moveBroken || isHandingOver(context))) continue;
    const lost = unreachedAt(context, entry, newest.record);
    const isLeftAlone = newest.record.move === "restart" && isBackSoon(context, entry.state.owner);
    endDrainPause(context, entry);
    const hasNoDisk = hasFailedCopy(context, entry.state.owner, newest.record);
    const isUrgent = asked !== undefined || (leaves && !isLeftAlone) || hasNoDisk;
    const isDrained = () =>
      blocked.includes(entry.state.owner) &&
      !drainWaitsForBackup(context, entry) &&
      !isDrainPaused(context, entry);
    const isWanted = isUrgent || (lost === null && isDrained());
    if (!isWanted && lost === null) continue;
    if (waitsUntil(context, entry.retryAtUs)) continue;
    if (
      !isMovable(context, entry, newest.record) &&
      !(leaves && isMovablePaused(context, entry, newest.record))
    )
      continue;
    const isLive =
      takesDisks || (goesLive(entry, newest.record) && !mustRestart(context, entry, newest, asked?.to));
    if (isLive && waitsForSlot(context, entry, entry.state.owner)) continue;
    const target = asked?.to ?? targetOf(context, entry, newest, isLive);
    if (target === null || target === entry.state.owner) continue;
    if (!canReceive(context, entry, newest.record, target)) {
      noteLastingWait(context, entry, newest.record);
      continue;
    }
    if (!isWanted && waitsForBridge(context, entry, newest.record, isLive)) continue;
    // A marked move waits for a backup, which a VM that has lost its network or its disk must not.
    const isForced = asked === undefined && (lost !== null || hasNoDisk) && backupOf(context, entry) !== null;
    const mark = isForced ? undefined : markOf(context, entry, target, asked);
    if (!isLive) {
      restartThere(context, entry, target, asked?.by, mark);
      continue;
    }
    if (waitsForSlot(context, entry, target)) continue;
    const ofDisk = hasNoDisk ? "because its disk there has failed" : undefined;
    const why = lost === null ? ofDisk : `because it cannot be reached there on ${lost}`;
    beginMigration(context, entry, { ...asked, to: target }, mark, why);
  }
}

function beginStoppedMove(context: RelocatorContext, entry: VmEntry, stored: StoredRecord): void {
  const asked = context.masterState.moves[entry.vm];
  if (asked === undefined || !isReadyToCopy(context, entry, stored, asked) || !isIn(entry, "placed")) return;
  delete context.state.blocked[entry.vm];
  if (waitsForSlot(context, entry, entry.state.owner) || waitsForSlot(context, entry, asked.to)) return;
  beginMigration(context, entry, asked, undefined);
}

/**
 * Drops every request but an operator's live migration. After a restart the VM would not be placed again, and the plan
 * of an optional move would be outdated by the time that the cluster is armed.
 */
function refuseWhileDisarmed(context: RelocatorContext, entry: VmEntry, newest: StoredRecord): void {
  const { masterState } = context;
  const asked = masterState.moves[entry.vm];
  if (asked === undefined) return;
  const { to, purpose, isRestart } = asked;
  const isLive =
    isRestart !== true &&
    goesLive(entry, newest.record) &&
    !(isIn(entry, "placed") && mustRestart(context, entry, newest, to));
  if (isLive && purpose === undefined) return;
  delete masterState.moves[entry.vm];
  const why = purpose === undefined ? "it would have to be restarted, and " : "";
  masterState.refusals[entry.vm] = {
    to,
    why: `${why}automatic failover is off (quorate arm switches it on)`,
  };
}

function noteUnwritableSource({ state }: RelocatorContext, { vm, state: { owner } }: OwnedEntry): void {
  const message = `${vm} waits to be moved until the disk of node ${owner} is writable again. See there: quorate status`;
  state.blocked[vm] = { code: "VM_MOVE_WAITS", message, facts: { vm, node: owner } };
}

/** A host that is not fenced yet will answer or be fenced in a moment, so that wait is not shown. */
function noteLastingWait(
  context: RelocatorContext,
  { vm, state: { owner } }: OwnedEntry,
  record: VmRecord,
): void {
  const node = otherHolder(context, vm, record, owner);
  const note = (why: string, facts = {}) => {
    context.state.blocked[vm] = {
      code: "VM_MOVE_WAITS",
      message: `${vm} waits to be moved: ${why}.`,
      facts: { vm, ...facts },
    };
  };
  if (node !== undefined && isFenced(context, node)) note(missingProofText(node), { node });
  else if (!isDesiredRead(context)) note(RECORDS_UNREAD);
}

function missingProofText(node: NodeId): string {
  return `node ${node} is unreachable, and this master cannot rule out that it runs there too (if that host is off: quorate node confirm-off ${node})`;
}

/** `why` is a clause for the journal. The purpose of an optional move takes its place. */
export function beginMigration(
  context: RelocatorContext,
  entry: OwnedEntry,
  { to, bandwidthMibPerS, disks, purpose, by }: Omit<MasterState["moves"][VmId], "askedAtUs">,
  mark: MoveMark | undefined,
  why?: string,
): void {
  const { masterState, nowUs } = context;
  const { vm } = entry;
  const { owner } = entry.state;
  masterState.counter += 1;
  const target = { term: masterState.term, number: masterState.counter };
  const migration = { to, target, sinceUs: nowUs, leftAtUs: null, cancelled: false, bandwidthMibPerS, disks };
  delete masterState.moves[vm];
  entry.mark = mark;
  // A migration that is aborted is not retried at once.
  entry.retryAtUs = nowUs + RETRY_MOST_US;
  const clause = purpose?.why ?? why;
  const message = `${vm} is being ${disks?.isStopped === true ? "moved" : "live-migrated"} from node ${owner} to node ${to}${disks === undefined ? "" : " with its disks"}${clause === undefined ? "" : `, ${clause}`}.`;
  const cause = purpose === undefined ? {} : { cause: purpose.cause };
  context.recordReason(
    "VM_MOVING",
    message,
    { vm, from: owner, to, ...cause, ...(clause !== undefined && { why: clause }) },
    by,
  );
  changeState(context, entry, { name: "migrating", owner, migration });
}

/**
 * Whether a VM that may be restarted has to be: libvirt would not migrate it, or the requested host, or every host that
 * could take it, has an incompatible CPU. For a stopping host, `clearStoppingHosts` decides that.
 */
function mustRestart(
  context: RelocatorContext,
  entry: OwnedEntry,
  newest: StoredRecord,
  to: NodeId | undefined,
): boolean {
  if (newest.record.move !== "live-or-restart" || isLeaving(context, entry.state.owner)) return false;
  if (whyNotMigratable(context, entry) !== null) return true;
  const unlike = unlikeHosts(context, entry);
  if (to !== undefined) return unlike.has(to);
  return unlike.size > 0 && targetOf(context, entry, newest, true) === null;
}

/**
 * Returns the bridges on which the VM is unreachable while other hosts reach each other, or null. It also returns null
 * if the host has lost the VM's storage, because a migration would not complete.
 */
function unreachedAt(context: RelocatorContext, { vm, state }: OwnedEntry, record: VmRecord): string | null {
  const { owner } = state;
  if (lacksStorage(context, owner, record) || lacksReplicationLink(context, owner, record)) return null;
  return instanceAt(context, owner, vm)?.cutOff?.join(", ") ?? null;
}

/**
 * Enforces `live_moves_per_node`. Migrations share a host's network and memory, and too many at once would never
 * complete.
 */
function waitsForSlot({ state, masterState }: RelocatorContext, { vm }: VmEntry, node: NodeId): boolean {
  const most = state.config.policy.liveMovesPerNode;
  const under = Object.values(masterState.table).filter(
    (entry) =>
      entry.state.name === "migrating" && (entry.state.owner === node || entry.state.migration.to === node),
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
  const { to, purpose } = asked;
  const unwanted = purpose === undefined ? null : whyNotOptional(context, entry, newest, to, purpose);
  const why = unwanted ?? whyNotMoved(context, entry, newest, to);
  if (why === null) return false;
  if (waitsUntil(context, asked.askedAtUs + MOVE_REQUEST_TOKENS * context.state.config.tokenUs)) return true;
  delete context.masterState.moves[entry.vm];
  context.masterState.refusals[entry.vm] = { to: asked.to, why };
  const message = `${entry.vm} is not moved to node ${asked.to}: ${why}.`;
  context.recordReason("VM_MOVE_FAILED", message, { vm: entry.vm, to: asked.to }, asked.by);
  return true;
}

export function whyNotMoved(
  context: RelocatorContext,
  entry: OwnedEntry,
  newest: StoredRecord,
  to: NodeId,
): string | null {
  const { record } = newest;
  const { policy } = context.state.config;
  if (isOutsideHosts(policy, entry.vm, to))
    return `its rule \`hosts\` allows only node ${rulesOf(policy.rules, entry.vm)?.hosts?.join(", node ")}`;
  const kept = whyKeptByNetwork(context, record);
  if (kept !== null) return kept;
  if (runsOnLocalDisk(record))
    return (record.snapshot ?? null) === null
      ? `its disk is on its host only (quorate vm move ${quotedForShell(entry.vm)} ${to} --with-disks takes it along)`
      : `it writes to a snapshot on its host (${record.snapshot}), which must be merged first`;
  if (isLeftUnprotected(record)) return `it is unprotected (quorate vm protect ${quotedForShell(entry.vm)})`;
  const instance = instanceAt(context, entry.state.owner, entry.vm);
  if (instance?.held === true && instance.pausedBy === undefined)
    return `it is paused (on node ${entry.state.owner}: virsh resume ${quotedForShell(entry.vm)})`;
  if (!isMovable(context, entry, record)) return "it is not running, or Quorate did not start it";
  const backup = backupOf(context, entry);
  if (backup !== null) return backup;
  const diskless = [entry.state.owner, to].find((node) => lacksDisk(context, node));
  if (diskless !== undefined) return `the disk of node ${diskless} is not writable`;
  if (waitsUntil(context, entry.retryAtUs)) return "its last move has just failed";
  const nodes = candidateNodes(context).filter(({ node }) => node === to);
  if (nodes.length === 0) return "that node does not accept VMs at present";
  if (lacksCopy(context, to, record)) return "that node has no current copy of the VM's disks";
  if (lacksStorage(context, to, record)) return "that node cannot reach the VM's storage";
  if (lacksWatchdog(context, to, record)) return "that node lacks the watchdog that it needs";
  const notLive = goesLive(entry, record)
    ? (whyNotMigratable(context, entry) ?? whyUnlike(context, entry, to))
    : null;
  if (notLive !== null && !mustRestart(context, entry, newest, to))
    return `${notLive} (${restartHint(entry)})`;
  const vm = planVmOf(context, { ...entry, tries: [] }, newest, notLive !== null);
  // An operator may override the groups, so they are left out of this check.
  const reason = planFor(context, [vm], nodes, { ...policy, together: [], apart: [] }).left.get(entry.vm);
  if (reason !== undefined) return reason.message.replace(/\.$/, "");
  if (canReceive(context, entry, record, to)) return null;
  const holder = otherHolder(context, entry.vm, record, entry.state.owner);
  if (holder === undefined) return RECORDS_UNREAD;
  return isFenced(context, holder)
    ? missingProofText(holder)
    : `node ${holder} has not reported yet whether it runs there`;
}

/**
 * Moves a VM by a restart. Its owner is ordered to shut it down, and it is placed like any other VM once the owner has
 * stored the placement as released.
 */
function restartThere(
  context: RelocatorContext,
  entry: OwnedEntry,
  target: NodeId,
  by: Issuer | undefined,
  mark?: MoveMark,
): void {
  const { vm } = entry;
  const { owner } = entry.state;
  entry.moveBroken = false;
  entry.refusedBy = [];
  entry.mark = mark;
  delete context.masterState.moves[vm];
  const message = `${vm} is being shut down on node ${owner} and will be started on node ${target}.`;
  context.recordReason("VM_RESTARTING", message, { vm, from: owner, to: target }, by);
  const restart = { to: target, isByOperator: by !== undefined };
  changeState(context, entry, { name: "restarting", owner, restart });
}

/** The request waits briefly, because the VM's host may not have reported the change for which it is restarted. */
function restartInPlace(
  context: RelocatorContext,
  entry: OwnedEntry,
  newest: StoredRecord,
  { to, askedAtUs, placement, by }: MasterState["moves"][VmId],
): void {
  const { masterState, state } = context;
  const { owner } = entry.state;
  const { record } = newest;
  const [inUse] = disksInUse(context, newest);
  if (inUse === undefined && waitsUntil(context, askedAtUs + MOVE_REQUEST_TOKENS * state.config.tokenUs)) {
    const isReady =
      placement === undefined
        ? to === owner && isMovable(context, entry, record) && !lacksStorage(context, owner, record)
        : whyNotRestarted(context, entry.vm, placement) === null;
    return isReady ? restartThere(context, entry, owner, by) : undefined;
  }
  delete masterState.moves[entry.vm];
  masterState.refusals[entry.vm] = {
    to,
    why:
      inUse === undefined
        ? "it is not running there, or could not be started there again"
        : `its next start needs ${inUse.what}`,
  };
}
