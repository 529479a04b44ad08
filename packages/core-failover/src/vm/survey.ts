import {
  CLOCK_RATE_ERROR,
  type InstanceReport,
  type NodeId,
  type PlacementName,
  type VmId,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import { withDesired } from "./desired.ts";
import { marksOf, unprotectedOn } from "./marks.ts";
import {
  copyMasterState,
  type Entry,
  type Kept,
  type Known,
  type KnownHost,
  type Reigning,
  type RelocatorState,
  RelocatorTurn,
} from "./relocator-state.ts";
import { comparePlacements, compareRecords, isGated, samePlacement } from "./words.ts";
import { waitsUntil } from "../turn.ts";

/** Whether a host has taken a statement of this reign, and so will obey nothing older. */
export function answered(turn: RelocatorTurn, node: NodeId): boolean {
  const adopted = turn.state.reports[node]?.adopted;
  const { term, startNumber } = turn.masterState;
  return adopted !== undefined && adopted.term === term && adopted.number >= startNumber;
}

/** What a host has, if it answered under this reign. */
export function reportOf(turn: RelocatorTurn, node: NodeId): VmReport | null {
  return answered(turn, node) ? (turn.state.reports[node] ?? null) : null;
}

/** It is being stopped for good, as far as its newest word goes. */
export function isLeaving({ state }: Pick<RelocatorTurn, "state">, node: NodeId): boolean {
  return state.reports[node]?.leaving === true;
}

/** Being stopped only to come back in a moment: what cannot be moved live is better left alone there. */
export function isBackSoon({ state }: Pick<RelocatorTurn, "state">, node: NodeId): boolean {
  return isLeaving({ state }, node) && state.reports[node]?.keepsLocal === true;
}

/** A master whose own host is being stopped gives the role away first; for so long he leaves the rest to the next one. */
const HAND_OVER_TOKENS = 2;

/** Whether somebody else is about to lead, who would have to begin anew with what is begun here. */
export function isHandingOver(turn: RelocatorTurn): boolean {
  const { state, judgement } = turn;
  const { ownLeavingSinceUs: sinceUs } = state;
  if (sinceUs === null || judgement.members.every((node) => isLeaving(turn, node))) return false;
  return waitsUntil(turn, sinceUs + HAND_OVER_TOKENS * state.config.tokenUs);
}

/** By its lapsed lease; so is a host that left the node list, for that takes one. */
export function isFenced(turn: RelocatorTurn, node: NodeId): boolean {
  const fence = turn.judgement.fences.find((each) => each.node === node);
  return fence === undefined ? isRemoved(turn, node) : fence.verdict === "yes";
}

/** Fenced well enough for this machine: what passes by the gates needs a proof that the host is off, or was reset. */
export function isFencedFor(turn: RelocatorTurn, node: NodeId, record: VmRecord | null): boolean {
  if (!isFenced(turn, node)) return false;
  if (record === null || turn.masterState.proofs[node] !== undefined) return true;
  if (unprotectedOn(turn, record.vm) === node) return false;
  if (isGated(record)) return true;
  // It is counted for what it kept, not for the others' machines.
  if (isRemoved(turn, node) && newestRecord(turn, record.vm)?.node !== node) return true;
  const atUs = resetAtUs(turn, node, record.vm);
  return atUs !== null && !waitsUntil(turn, atUs);
}

/** Timeouts are whole seconds, and a driver may count one more. */
const WATCHDOG_GRAIN_US = 1_000_000;

/**
 * By when the watchdog has reset a fenced host, on which the machine was started under one; null where the host itself
 * gave no such promise. What fed it last was decided under the lease, at most a token after the fence by any report;
 * that may have been carried out when the watchdog was all but over, and the end of the process that held it, which
 * feeds it once more, as late again: three times its timeout (ADR 21). Not before it has been silent of the machine for a
 * token; null, too, of one that still speaks of it after that.
 */
export function resetAtUs(turn: RelocatorTurn, node: NodeId, vm: VmId): number | null {
  const { state, judgement } = turn;
  const newest = newestRecord(turn, vm);
  const fence = judgement.fences.find((each) => each.node === node);
  if (newest?.node !== node || newest.record.watchdogUs === undefined) return null;
  if (unprotectedOn(turn, vm) === node) return null;
  if (fence?.verdict !== "yes" || fence.atUs === null) return null;
  const copy = turn.known.at.get(node)?.copies.get(vm);
  if (copy?.unguarded === true) return null;
  const { tokenUs } = state.config;
  const longestUs = tokenUs + 3 * (newest.record.watchdogUs + WATCHDOG_GRAIN_US);
  const resetUs = fence.atUs + Math.ceil(longestUs * (1 + 2 * CLOCK_RATE_ERROR));
  const saidAtUs = copy === undefined ? 0 : (state.reportedAtUs[node] ?? 0);
  return saidAtUs > resetUs ? null : Math.max(resetUs, saidAtUs + tokenUs);
}

export function instanceAt(turn: RelocatorTurn, node: NodeId, vm: VmId): InstanceReport | null {
  return answered(turn, node) ? (turn.known.at.get(node)?.copies.get(vm) ?? null) : null;
}

export function recordAt(turn: RelocatorTurn, node: NodeId, vm: VmId): VmRecord | null {
  return answered(turn, node) ? (turn.known.at.get(node)?.records.get(vm) ?? null) : null;
}

/**
 * INV-4's question: has the host answered under this reign that it has no copy, and will none come of what it was
 * told? A statement on its way counts as carried out, until the host has taken its withdrawal or the one start that
 * the placement stands for is spent.
 */
export function holdsNone(turn: RelocatorTurn, node: NodeId, vm: VmId): boolean {
  const report = reportOf(turn, node);
  if (report === null || instanceAt(turn, node, vm) !== null) return false;
  const given = turn.masterState.told[node]?.given[vm];
  if (given === undefined) return true;
  if (given.withdrawnBy !== null && report.adopted.number >= given.withdrawnBy) return true;
  return isSpent(turn, node, vm, given.placement);
}

/** The host's own word, from its disk, that nothing is or will be there under this placement. */
export function isSpent(turn: RelocatorTurn, node: NodeId, vm: VmId, placement: PlacementName): boolean {
  const record = recordAt(turn, node, vm);
  return record !== null && record.released !== null && comparePlacements(record.placement, placement) >= 0;
}

/** Hosts that may still have a copy: neither answered that they have none, nor fenced. */
export function hindrances(turn: RelocatorTurn, vm: VmId, record: VmRecord | null): NodeId[] {
  return turn.nodes.filter((node) => !holdsNone(turn, node, vm) && !isFencedFor(turn, node, record));
}

/** What is known by the reports and the replica, which stay as they are for the whole turn. */
export function knownOf({ reports, replica, desired }: RelocatorState): Known {
  const all = Object.values(reports);
  const newest = new Map<VmId, Kept>();
  const consider = (each: Kept) => {
    const before = newest.get(each.record.vm);
    if (before === undefined || compareRecords(each.record, before.record) > 0)
      newest.set(each.record.vm, each);
  };
  const at = new Map<NodeId, KnownHost>();
  for (const { node, records, copies, marks = [] } of all) {
    for (const record of records) consider({ node, record });
    at.set(node, { records: byName(records), copies: byName(copies), marks: byName(marks) });
  }
  for (const each of replica) consider(each);
  for (const [vm, each] of Object.entries(desired?.vms ?? {}))
    newest.set(vm, withDesired(newest.get(vm), each));
  return { newest, names: [...newest.keys()].sort(), at, marks: marksOf(all, newest) };
}

/** A turn on a copy of what a master knows, for asking what would be done: nothing of it is kept. */
export function supposedTurn(state: Reigning, nowUs: number): RelocatorTurn {
  const copy = { ...state, masterState: copyMasterState(state.masterState), blocked: {} };
  return new RelocatorTurn(copy, knownOf(state), state.config.nodes, nowUs);
}

function byName<Of extends { vm: VmId }>(all: readonly Of[]): ReadonlyMap<VmId, Of> {
  const named = new Map<VmId, Of>();
  for (const each of all) named.set(each.vm, each);
  return named;
}

/** Hosts whose record of a machine that no gate holds is the newest one, and not over. */
export function ungatedKeepers({ newest, marks }: Known): NodeId[] {
  const keepers = [...newest.values()].filter(({ record }) => record.released === null && !isGated(record));
  return [...keepers, ...marks.values()].map(({ node }) => node);
}

/** Neither on the node list nor in the view. */
export function isRemoved({ state, judgement }: RelocatorTurn, node: NodeId): boolean {
  return !state.config.nodes.includes(node) && !judgement.members.includes(node);
}

/** The newest record of a machine, the living's and the replica's, and whose it is. */
export function newestRecord(turn: RelocatorTurn, vm: VmId): Kept | null {
  return turn.known.newest.get(vm) ?? null;
}

/** The machines in the table of which somebody has a record, sorted. */
export function caredFor({ masterState, known }: RelocatorTurn): { entry: Entry; newest: Kept }[] {
  const all = [];
  for (const vm of known.names) {
    const entry = masterState.table[vm];
    const newest = known.newest.get(vm);
    if (entry !== undefined && newest !== undefined) all.push({ entry, newest });
  }
  return all;
}

/** Not heard since this host was started, a short while ago: after a power loss of the whole site it may just be booting. */
export function mayBeBooting(turn: RelocatorTurn, node: NodeId): boolean {
  const { seen, reports, config } = turn.state;
  if (seen.includes(node) || reports[node] !== undefined) return false;
  return waitsUntil(turn, config.bootedAtUs + config.bootGraceUs);
}

/**
 * Hosts outside of the view that have a copy of a machine which was given to another: what they said of themselves may
 * have been true before that. Empty on a node that is not master.
 */
export function straysOf({ masterState, judgement, reports }: RelocatorState): NodeId[] {
  if (masterState === null || judgement === null) return [];
  const hasAnothers = (node: NodeId) =>
    reports[node]?.copies.some(({ vm }) => {
      const entry = masterState.table[vm];
      return entry !== undefined && entry.owner !== null && entry.owner !== node && entry.moving?.to !== node;
    }) === true;
  const nodes = Object.values(reports).map(({ node }) => node);
  return nodes.filter((node) => !judgement.members.includes(node) && hasAnothers(node)).sort((a, b) => a - b);
}

/** Every machine under care, sorted: somebody has a record of it. What merely runs on a host is nobody's business. */
export function knownVms({ known, masterState }: RelocatorTurn): readonly VmId[] {
  const others = Object.keys(masterState.table).filter((vm) => !known.newest.has(vm));
  return others.length === 0 ? known.names : [...known.names, ...others].sort();
}

/**
 * Until when a start waits for what fenced hosts may have sent: those that have not themselves said, under this reign,
 * that they have none. The master's clock.
 */
export function settledAtUs(turn: RelocatorTurn, vm: VmId): number {
  let untilUs = 0;
  const newest = newestRecord(turn, vm);
  const gated = (newest === null || isGated(newest.record)) && unprotectedOn(turn, vm) === undefined;
  for (const { node, verdict, atUs } of turn.judgement.fences) {
    if (verdict !== "yes" || atUs === null || holdsNone(turn, node, vm)) continue;
    // What no gate holds may have been sent until the host was switched off, not until its lease was over.
    const ends = [turn.masterState.proofs[node]?.atUs, resetAtUs(turn, node, vm)].flatMap((end) => end ?? []);
    const sentUntilUs = gated || ends.length === 0 ? atUs : Math.max(atUs, Math.min(...ends));
    untilUs = Math.max(untilUs, sentUntilUs + turn.state.config.storageSettleUs);
  }
  for (const [node, { atUs }] of Object.entries(turn.masterState.proofs)) {
    if (!gated && isRemoved(turn, Number(node)))
      untilUs = Math.max(untilUs, atUs + turn.state.config.storageSettleUs);
  }
  return untilUs;
}

/** A live move to there is complete: it waits for its word. */
export function hasArrived(copy: InstanceReport): boolean {
  return copy.state === "incoming-complete";
}

export function isSameInstance(
  copy: InstanceReport | null,
  placement: PlacementName | null,
): copy is InstanceReport {
  return copy !== null && samePlacement(copy.placement, placement);
}
