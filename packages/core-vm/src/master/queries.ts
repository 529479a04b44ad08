import {
  CLOCK_RATE_ERROR,
  comparePlacements,
  type InstanceReport,
  type NodeId,
  type PlacementName,
  type StoredProofs,
  type VmId,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import { indexOf, type VmIndex } from "../cluster/vm-index.ts";
import { mayRunUnprotected, unprotectedOn } from "./unprotected-marks.ts";
import {
  copyMasterState,
  type VmEntry,
  type ActiveMasterState,
  type MasterState,
  type RelocatorState,
  RelocatorContext,
} from "./state.ts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { isFencedByLease, isGated, samePlacement } from "../placement.ts";
import { waitsUntil } from "@quorate/core-step";
import { graceEndUs, hasGraceEnded } from "./lease-grace.ts";
import { migrationOf } from "./vm-state.ts";

/** Whether a host has accepted an assignment of this mastership, and so will obey no older one. */
export function answered(context: RelocatorContext, node: NodeId): boolean {
  return isAnswerTo(context.masterState, context.state.cluster.reports[node]);
}

function isAnswerTo({ term, startNumber }: MasterState, report: VmReport | undefined): boolean {
  const adopted = report?.adopted;
  return adopted !== undefined && adopted.term === term && adopted.number >= startNumber;
}

/** Returns a host's report if it has answered this master. */
export function reportOf(context: RelocatorContext, node: NodeId): VmReport | null {
  return answered(context, node) ? (context.state.cluster.reports[node] ?? null) : null;
}

/** Whether the host is being stopped, according to its newest report. */
export function isLeaving({ state }: Pick<RelocatorContext, "state">, node: NodeId): boolean {
  return state.cluster.reports[node]?.leaving === true;
}

/** Whether a member is carrying out `quorate shutdown`. Nothing of that outlasts its boot, so nothing has to undo it. */
export function isClusterStopping({ state, quorumStatus }: RelocatorContext): boolean {
  return quorumStatus.members.some((node) => state.cluster.reports[node]?.stopsCluster === true);
}

/**
 * Whether the host's node is stopping only briefly, so that VMs which cannot be migrated live are better left running
 * there.
 */
export function isBackSoon({ state }: Pick<RelocatorContext, "state">, node: NodeId): boolean {
  return isLeaving({ state }, node) && state.cluster.reports[node]?.keepsLocal === true;
}

/**
 * A master whose own host is stopping hands over first. For this many tokens it leaves the VMs of stopping hosts to its
 * successor.
 */
const HAND_OVER_TOKENS = 2;

/** Whether another node is about to become master, so that moves are better left to it. */
export function isHandingOver(context: RelocatorContext): boolean {
  const { state, quorumStatus } = context;
  const { ownLeavingSinceUs: sinceUs } = state;
  if (sinceUs === null || quorumStatus.members.every((node) => isLeaving(context, node))) return false;
  return waitsUntil(context, sinceUs + HAND_OVER_TOKENS * state.config.tokenUs);
}

/**
 * Whether the host is fenced by its expired lease. A host that was removed from the node list is too, since removal
 * requires a fence.
 */
export function isFenced(context: RelocatorContext, node: NodeId): boolean {
  const fence = context.quorumStatus.fences.find((each) => each.node === node);
  return fence === undefined ? isRemoved(context, node) : fence.verdict === "yes";
}

/** Whether the host is fenced for this particular VM, whose lease grace has ended too. */
export function isFencedFor(context: RelocatorContext, node: NodeId, record: VmRecord | null): boolean {
  if (!needsNoMoreProof(context, node, record)) return false;
  return isFencedByProof(context, node, record) || hasGraceEnded(context, node, record?.vm ?? null);
}

/** A gated VM waits for its grace even if the host is said to be off, so that a wrong proof cannot make it run twice. */
function isFencedByProof(context: RelocatorContext, node: NodeId, record: VmRecord | null): boolean {
  if (record === null || context.masterState.proofs[node] === undefined) return false;
  return !isGated(record) || unprotectedOn(context, record.vm) === node;
}

/**
 * Whether the host is fenced for the VM, or will be when the lease grace ends. A VM that is not gated needs proof that
 * the host is off or was reset, unless another is its sole host or the host has departed without it. A marked VM needs proof that the host is off.
 */
export function needsNoMoreProof(context: RelocatorContext, node: NodeId, record: VmRecord | null): boolean {
  if (!isFenced(context, node)) return false;
  if (record === null || context.masterState.proofs[node] !== undefined) return true;
  if (mayRunUnprotected(context, node, record.vm)) return false;
  if (isGated(record)) return true;
  if (context.masterState.departed[node]?.includes(record.vm) === false) return true;
  if ((soleHostOf(context, record.vm) ?? node) !== node) return true;
  // A removed host matters only for the VMs whose newest record it holds.
  if (isRemoved(context, node) && newestRecord(context, record.vm)?.node !== node) return true;
  const atUs = resetAtUs(context, node, record.vm);
  return atUs !== null && !waitsUntil(context, atUs);
}

/** Returns the only host that can have an instance of a VM with a local disk. Any other record than its own may be outdated. */
export function soleHostOf(context: RelocatorContext, vm: VmId): NodeId | undefined {
  const newest = newestRecord(context, vm);
  if (newest?.record.storage !== "local" || newest.record.soleHost !== newest.node) return undefined;
  const isConfirmed = recordAt(context, newest.node, vm)?.soleHost === newest.node;
  return newest.record.released?.to == null && isConfirmed ? newest.node : undefined;
}

/** Watchdog timeouts are whole seconds, and a driver may add one more. */
const WATCHDOG_GRAIN_US = 1_000_000;

/**
 * Returns the time by which the watchdog has certainly reset a fenced host that ran this VM (ADR 21). It returns null
 * if no reset can be relied on: the host is not fenced, does not hold the VM's newest record, gave no watchdog
 * guarantee or has reported the watchdog lost, or the VM is unprotected there.
 *
 * The last feed was decided under the lease, at most a token after the fence, whichever report caused the fence. It may
 * be carried out just before the watchdog expires. The exit of the process that holds the device feeds it once more,
 * and may be just as late. With the final expiry, that makes three timeouts. Some watchdogs reset only at their
 * second expiry, so each timeout counts twice unless the host has reported for this placement that its own does not.
 *
 * The result is at least a token after the host last reported the VM. It is null if the host still reported the VM
 * after it should have been reset.
 */
export function resetAtUs(context: RelocatorContext, node: NodeId, vm: VmId): number | null {
  const { state, quorumStatus } = context;
  const newest = newestRecord(context, vm);
  const fence = quorumStatus.fences.find((each) => each.node === node);
  if (newest?.node !== node || newest.record.watchdogUs === undefined) return null;
  if (unprotectedOn(context, vm) === node) return null;
  if (fence?.verdict !== "yes" || fence.atUs === null) return null;
  const instance = context.known.at.get(node)?.instances.get(vm);
  if (instance?.unguarded === true) return null;
  const { tokenUs } = state.config;
  const isOnTime =
    instance?.watchdogOnTime === true && samePlacement(instance.placement, newest.record.placement);
  const expiries = isOnTime ? 1 : 2;
  const longestUs = tokenUs + 3 * (newest.record.watchdogUs + WATCHDOG_GRAIN_US) * expiries;
  const resetUs = fence.atUs + Math.ceil(longestUs * (1 + 2 * CLOCK_RATE_ERROR));
  const reportedUs = instance === undefined ? 0 : (state.reportedAtUs[node] ?? 0);
  return reportedUs > resetUs ? null : Math.max(resetUs, reportedUs + tokenUs);
}

export function instanceAt(context: RelocatorContext, node: NodeId, vm: VmId): InstanceReport | null {
  return answered(context, node) ? (context.known.at.get(node)?.instances.get(vm) ?? null) : null;
}

export function recordAt(context: RelocatorContext, node: NodeId, vm: VmId): VmRecord | null {
  return answered(context, node) ? (context.known.at.get(node)?.records.get(vm) ?? null) : null;
}

/**
 * The check behind INV-4: whether the host has answered this master that it has no instance, and none can result from
 * orders sent to it. An order that was sent counts as carried out until the host has accepted its withdrawal, or the
 * placement's one start is used up.
 */
export function holdsNone(context: RelocatorContext, node: NodeId, vm: VmId): boolean {
  const report = reportOf(context, node);
  if (report === null || instanceAt(context, node, vm) !== null) return false;
  const given = context.masterState.lastSent[node]?.given[vm];
  if (given === undefined) return true;
  if (given.withdrawnBy !== null && report.adopted.number >= given.withdrawnBy) return true;
  return isSpent(context, node, vm, given.placement);
}

/** Whether the host's stored record shows that nothing runs there, or ever will, under this placement. */
export function isSpent(
  context: RelocatorContext,
  node: NodeId,
  vm: VmId,
  placement: PlacementName,
): boolean {
  const record = recordAt(context, node, vm);
  return record !== null && record.released !== null && comparePlacements(record.placement, placement) >= 0;
}

/**
 * Returns the hosts that may still have an instance: they have not answered that they have none, and are not fenced for
 * the VM.
 */
export function possibleHolders(context: RelocatorContext, vm: VmId, record: VmRecord | null): NodeId[] {
  return context.nodes.filter((node) => !holdsNone(context, node, vm) && !isFencedFor(context, node, record));
}

/** Creates a context on a copy of the master's state, for a forecast. Changes to it are discarded. */
export function forecastContext(state: ActiveMasterState, nowUs: number): RelocatorContext {
  const clone = { ...state, masterState: copyMasterState(state.masterState), blocked: {} };
  return new RelocatorContext(clone, indexOf(state.cluster), state.config.nodes, nowUs);
}

/**
 * Returns the hosts that may run a VM without a lease: those with the newest, unreleased record of a VM that is not
 * gated, or has a mark.
 */
export function ungatedHolders(known: VmIndex): NodeId[] {
  const ungated = [...known.newest.values()].filter(
    ({ record }) => record.released === null && !isFencedByLease(record),
  );
  return ungated.map(({ node }) => node);
}

/** Whether the cluster has a VM that an expired lease does not fence. */
export function mayNeedProofs({ newest }: VmIndex): boolean {
  return newest.values().some(({ record }) => record.wanted !== "undefined" && !isFencedByLease(record));
}

/** Whether the host is neither on the node list nor in the view. */
export function isRemoved({ state, quorumStatus }: RelocatorContext, node: NodeId): boolean {
  return !state.config.nodes.includes(node) && !quorumStatus.members.includes(node);
}

/** Returns the newest known record of a VM, with the host that stores it. */
export function newestRecord(context: RelocatorContext, vm: VmId): StoredRecord | null {
  return context.known.newest.get(vm) ?? null;
}

/** Returns the VMs in the master's table that have a record, sorted by name. */
export function managedVms({
  masterState,
  known,
}: RelocatorContext): { entry: VmEntry; newest: StoredRecord }[] {
  const all = [];
  for (const vm of known.names) {
    const entry = masterState.table[vm];
    const newest = known.newest.get(vm);
    if (entry !== undefined && newest !== undefined) all.push({ entry, newest });
  }
  return all;
}

/**
 * Whether the host has not been heard since this host's recent boot. After a power failure of the whole site it may
 * still be booting.
 */
export function mayBeBooting(context: RelocatorContext, node: NodeId): boolean {
  const { seen, cluster } = context.state;
  if (seen.includes(node) || cluster.reports[node] !== undefined) return false;
  return waitsUntil(context, bootGraceEndUs(context));
}

/** After a power failure, a switch may take longer to boot than the hosts, which then appear one by one. */
export function bootGraceEndUs({ state: { config }, quorumStatus: { outage } }: RelocatorContext): number {
  const endUs = config.bootedAtUs + config.bootGraceUs;
  return outage !== undefined && outage.fromUs < endUs ? outage.untilUs + config.bootGraceUs : endUs;
}

const NO_PROOFS: StoredProofs = {};

/** Returns the proofs in the cluster's records, once this master has read those. */
export function storedProofsOf({ cluster: { desired }, masterState }: RelocatorState): StoredProofs {
  const isRead = desired !== undefined && masterState !== null && desired.term >= masterState.term;
  return isRead ? (desired.proofs ?? NO_PROOFS) : NO_PROOFS;
}

/**
 * Returns the strays: hosts outside the view that have an instance of a VM which was given to another host. Their own
 * claim to be clean may predate that placement. The result is empty on a node that is not master.
 */
export function straysOf({ masterState, quorumStatus, cluster: { reports } }: RelocatorState): NodeId[] {
  if (masterState === null || quorumStatus === null) return [];
  const hasAnothers = (node: NodeId) =>
    reports[node]?.copies.some(({ vm }) => {
      const state = masterState.table[vm]?.state;
      return (
        state !== undefined && state.owner !== null && state.owner !== node && migrationOf(state)?.to !== node
      );
    }) === true;
  const nodes = Object.values(reports).map(({ node }) => node);
  return nodes
    .filter((node) => !quorumStatus.members.includes(node) && hasAnothers(node))
    .sort((a, b) => a - b);
}

/**
 * Returns the hosts that may be strays without this process knowing it. An earlier incarnation may have told such a host
 * to keep a VM in this term, and the host counts itself clean until it gets a newer assignment.
 */
export function possibleStrays(state: RelocatorState): NodeId[] {
  const { masterState, quorumStatus, usedTerm, config, cluster } = state;
  if (masterState?.isFirstOfTerm ?? (quorumStatus !== null && quorumStatus.term !== usedTerm)) return [];
  return config.nodes.filter(
    (node) =>
      node !== config.node &&
      quorumStatus?.members.includes(node) !== true &&
      (masterState === null || !isAnswerTo(masterState, cluster.reports[node])),
  );
}

/** Returns the hosts outside the view whose VMs run on under their lease grace. It is empty on a node that is not master. */
export function hostsRunningOn({
  masterState,
  quorumStatus,
  cluster: { reports },
}: RelocatorState): NodeId[] {
  const absent = masterState === null ? [] : (quorumStatus?.fences ?? []).map(({ node }) => node);
  return absent.filter((node) => reports[node]?.copies.some(({ runsOn }) => runsOn === true) === true);
}

/**
 * Returns the names of all managed VMs, sorted. A domain that merely runs on a host, without a record, is not included.
 */
export function knownVms({ known, masterState }: RelocatorContext): readonly VmId[] {
  const others = Object.keys(masterState.table).filter((vm) => !known.newest.has(vm));
  return others.length === 0 ? known.names : [...known.names, ...others].sort();
}

/**
 * Returns the time, on the master's clock, until which a start must wait for the writes of fenced hosts to settle.
 * Hosts that have answered this master that they have no instance are exempt.
 */
export function settledAtUs(context: RelocatorContext, vm: VmId): number {
  let untilUs = 0;
  const newest = newestRecord(context, vm);
  const gated = (newest === null || isGated(newest.record)) && unprotectedOn(context, vm) === undefined;
  for (const { node, verdict, atUs } of context.quorumStatus.fences) {
    if (verdict !== "yes" || atUs === null || holdsNone(context, node, vm)) continue;
    // A VM that is not gated may have written until the host was switched off or reset, not only until its lease ended.
    const ends = [context.masterState.proofs[node]?.atUs, resetAtUs(context, node, vm)].flatMap(
      (end) => end ?? [],
    );
    const sentUntilUs = gated || ends.length === 0 ? atUs : Math.max(atUs, Math.min(...ends));
    untilUs = Math.max(untilUs, sentUntilUs + context.state.config.storageSettleUs);
  }
  for (const node of context.nodes) {
    if (!isFenced(context, node) || holdsNone(context, node, vm)) continue;
    const endUs = isFencedByProof(context, node, newest?.record ?? null) ? 0 : graceEndUs(context, node, vm);
    if (endUs > 0) untilUs = Math.max(untilUs, endUs + context.state.config.storageSettleUs);
  }
  for (const [node, { atUs }] of Object.entries(context.masterState.proofs)) {
    if (!gated && isRemoved(context, Number(node)))
      untilUs = Math.max(untilUs, atUs + context.state.config.storageSettleUs);
  }
  return untilUs;
}

/**
 * Whether a live migration to this instance is complete. The target stays paused until the master confirms the
 * placement.
 */
export function hasArrived(instance: InstanceReport): boolean {
  return instance.state === "incoming-complete";
}

export function isSameInstance(
  instance: InstanceReport | null,
  placement: PlacementName | null,
): instance is InstanceReport {
  return instance !== null && samePlacement(instance.placement, placement);
}

/** The start that a libvirt tool waits for on the VM's host. */
export function toolStartOf(context: RelocatorContext, vm: VmId): { hasRun: boolean } | undefined {
  const newest = newestRecord(context, vm);
  return newest === null
    ? undefined
    : reportOf(context, newest.node)?.toolStarts?.find((each) => each.vm === vm);
}
