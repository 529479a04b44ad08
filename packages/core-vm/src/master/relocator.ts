import {
  assertNever,
  compareViews,
  type DesiredVm,
  type Issuer,
  type NodeId,
  type StepResult,
  type VmId,
  type VmReport,
} from "@quorate/contracts";
import { clearStoppingHosts } from "./stopping-hosts.ts";
import { disownReplaced } from "./desired-holds.ts";
import { isReading, withdrawQueuedStarts } from "./disk-holds.ts";
import { leaveStorages } from "./stranded.ts";
import { recognise } from "./recognise.ts";
import { WAITS_FOR_HOST } from "./relocate-after.ts";
import { placeAll } from "./place.ts";
import { askDevices, takeAttempt } from "./power-device.ts";
import { confirmOff, reviewProofs } from "./power-off-proofs.ts";
import { planAssignments } from "./assignments.ts";
import { balance } from "./balance/automatic.ts";
import { beginMoves } from "./begin-moves.ts";
import { reviewGuests } from "./guest-restarts.ts";
import { orderShutdowns } from "./start-order.ts";
import { reviewAll } from "./review.ts";
import {
  copyMasterState,
  type VmQuorumStatus,
  type StoredRecord,
  type RecordIndex,
  type MasterState,
  type RelocatorConfig,
  type RelocatorEffect,
  type RelocatorState,
  RelocatorContext,
} from "./state.ts";
import { answered, isFenced, buildRecordIndex, knownVms, ungatedHolders } from "./queries.ts";
import { WAITS_FOR_RETURN } from "./wait-reasons.ts";
import { wakeAt } from "@quorate/core-step";
import { cancelMove, recordCancellation } from "./migration-cancel.ts";

export type RelocatorInput =
  | { kind: "tick" }
  | { kind: "judgement"; quorumStatus: VmQuorumStatus }
  | { kind: "report"; report: VmReport }
  /** The answer to `load-replica`. `records` is null if no replicating node can be reached. */
  | { kind: "replica"; term: number; records: StoredRecord[] | null }
  /** Entries of the cluster's records, from the master of `term`. `isComplete` means that there are no others. */
  | { kind: "desired"; changed: readonly DesiredVm[]; isComplete: boolean; term: number }
  /** The hosts that have been heard since this host's kernel started. */
  | { kind: "seen"; nodes: readonly NodeId[] }
  /** When other hosts were last heard. */
  | { kind: "heard"; hosts: readonly { node: NodeId; atUs: number }[] }
  /** An operator's confirmation that this host is off. It has no effect if `whyNotOff` objects. */
  | { kind: "confirm-off"; node: NodeId; by?: Issuer | undefined }
  /** The result from a power device. A null `failure` means that the host is off. */
  | { kind: "power-off"; node: NodeId; attempt: number; failure: string | null }
  | ({ kind: "move"; vm: VmId } & Omit<MasterState["moves"][VmId], "askedAtUs">)
  | { kind: "cancel-move"; vm: VmId; by?: Issuer | undefined }
  | { kind: "images"; added: NonNullable<RelocatorState["images"]>; removed: readonly string[] }
  | {
      kind: "lacks";
      lacks: NonNullable<RelocatorState["lacks"]>;
      hugepages?: NonNullable<RelocatorState["hugepages"]>;
    }
  | { kind: "config"; config: RelocatorConfig };

/**
 * The relocator: the core that places and moves VMs on the master. On other nodes it only stores its inputs. It does
 * not modify `before`.
 *
 * Guarantees (INV-4): a VM is given to a host only while the master lease is valid, and only when every host on the
 * node list is fenced or has answered this master that it has no instance and will create none from earlier orders.
 */
export function stepRelocator(
  before: RelocatorState,
  input: RelocatorInput,
  nowUs: number,
): StepResult<RelocatorState, RelocatorEffect> {
  const state = { ...before };
  const idle = { state, effects: [], reasons: [], wakeAtUs: Number.MAX_SAFE_INTEGER };
  take(state, input, nowUs);
  const { quorumStatus } = state;
  if (quorumStatus === null || !quorumStatus.master) {
    state.masterState = null;
    state.blocked = {};
    return idle;
  }
  // A master whose lease has lapsed, for example while it was frozen, sends and decides nothing.
  if (nowUs >= quorumStatus.masterLeaseEndUs) {
    if (state.masterState !== null) state.masterState = keepForLater(state.masterState, input, nowUs);
    return idle;
  }
  const { term } = quorumStatus;
  const goesOn = state.masterState?.term === term ? state.masterState : null;
  const masterState =
    goesOn === null ? newMasterState(term, term > (state.usedTerm ?? term), nowUs) : copyMasterState(goesOn);
  state.usedTerm = term;
  const known = buildRecordIndex(state);
  const activeState = Object.assign(state, {
    masterState,
    quorumStatus,
    blocked: { ...state.blocked },
  });
  const context = new RelocatorContext(activeState, known, nodesOf(state, quorumStatus, known), nowUs);
  wakeAt(context, quorumStatus.masterLeaseEndUs);
  if (goesOn === null) {
    context.effects.push({ kind: "load-replica", term });
    const message = `This node is the new master (term ${term}). It will start no VM until it knows what runs on each host.`;
    context.recordReason("VM_REIGN", message, { term });
  }
  reviewProofs(context);
  if (input.kind === "confirm-off") confirmOff(context, input);
  if (input.kind === "power-off") takeAttempt(context, input);
  recognise(context);
  disownReplaced(context);
  if (input.kind === "cancel-move") {
    cancelMove(masterState, input.vm, nowUs);
    recordCancellation(context, input.vm, input.by);
  }
  reviewAll(context);
  if (input.kind === "move") askToMove(masterState, input, nowUs);
  reviewGuests(context);
  withdrawQueuedStarts(context);
  placeAll(context);
  beginMoves(context);
  balance(context);
  leaveStorages(context);
  clearStoppingHosts(context);
  orderShutdowns(context);
  askDevices(context);
  planAssignments(context);
  markRelocated(context);
  dropBlocks(context);
  return context.result();
}

function askToMove(
  masterState: MasterState,
  { vm, to, bandwidthMibPerS, isRestart, purpose, by }: RelocatorInput & { kind: "move" },
  nowUs: number,
): void {
  masterState.moves[vm] = { to, askedAtUs: nowUs, bandwidthMibPerS, isRestart, purpose, by };
  delete masterState.refusals[vm];
  const entry = masterState.table[vm];
  if (entry !== undefined) entry.moveFailure = null;
}

/** Retains the inputs that will not be repeated while the lease has lapsed. It makes no decisions. */
function keepForLater(before: MasterState, input: RelocatorInput, nowUs: number): MasterState {
  const masterState = copyMasterState(before);
  if (input.kind === "cancel-move") cancelMove(masterState, input.vm, nowUs);
  if (input.kind === "move") askToMove(masterState, input, nowUs);
  // A device's result without a lease proves nothing, so the attempt is dropped and repeated later.
  if (input.kind === "power-off" && masterState.attempts[input.node]?.id === input.attempt)
    delete masterState.attempts[input.node];
  return masterState;
}

/**
 * Returns all hosts that may have an instance. A host that was removed from the node list is fenced for its gated VMs,
 * but may still run one that is not gated.
 */
function nodesOf(state: RelocatorState, quorumStatus: VmQuorumStatus, known: RecordIndex): NodeId[] {
  const absent = quorumStatus.fences.map(({ node }) => node);
  const all = new Set([...state.config.nodes, ...quorumStatus.members, ...absent, ...ungatedHolders(known)]);
  return [...all].sort((left, right) => left - right);
}

function take(state: RelocatorState, input: RelocatorInput, nowUs: number): void {
  switch (input.kind) {
    case "tick":
    case "move":
    case "cancel-move":
    case "confirm-off":
    case "power-off":
      return;
    case "lacks":
      state.lacks = input.lacks;
      if (input.hugepages === undefined) delete state.hugepages;
      else state.hugepages = input.hugepages;
      return;
    case "images": {
      const images = { ...state.images, ...input.added };
      for (const digest of input.removed) delete images[digest];
      state.images = images;
      return;
    }
    case "heard":
      for (const { node, atUs } of input.hosts) hear(state, node, atUs);
      return;
    case "judgement": {
      const known = state.quorumStatus;
      const { quorumStatus } = input;
      const older =
        known !== null &&
        (quorumStatus.stampUs < known.stampUs || compareViews(quorumStatus.view, known.view) < 0);
      if (!older) state.quorumStatus = quorumStatus;
      state.usedTerm ??= quorumStatus.term;
      return;
    }
    case "report": {
      const { report } = input;
      const known = state.reports[report.node];
      const newer =
        known === undefined ||
        report.incarnation > known.incarnation ||
        (report.incarnation === known.incarnation && report.sequence > known.sequence);
      if (!newer) return;
      state.reports = { ...state.reports, [report.node]: remembered(report, known) };
      state.reportedAtUs = { ...state.reportedAtUs, [report.node]: nowUs };
      if (report.storageGone.length > 0) {
        const lost = Object.fromEntries(report.storageGone.map((storage) => [storage, nowUs]));
        const known = state.storageLostAtUs[report.node];
        state.storageLostAtUs = { ...state.storageLostAtUs, [report.node]: { ...known, ...lost } };
      }
      if (report.node === state.config.node)
        state.ownLeavingSinceUs = report.leaving === true ? (state.ownLeavingSinceUs ?? nowUs) : null;
      hear(state, report.node, nowUs);
      return;
    }
    case "replica":
      // A replica that an earlier mastership requested is older than the one that this master waits for.
      if (state.masterState?.term !== input.term) return;
      state.replica = input.records ?? state.replica;
      state.masterState = { ...state.masterState, replica: input.records === null ? "none" : "here" };
      return;
    case "desired": {
      const changed = Object.fromEntries(input.changed.map((each) => [each.record.vm, each]));
      state.desired = {
        vms: input.isComplete ? changed : { ...state.desired?.vms, ...changed },
        term: input.term,
      };
      return;
    }
    case "seen":
      state.seen = [...input.nodes].sort((left, right) => left - right);
      return;
    case "config":
      // A result from a power device that has since been reconfigured or removed proves nothing.
      if (state.masterState !== null && state.config.devicesKey !== input.config.devicesKey)
        state.masterState = { ...state.masterState, attempts: {} };
      state.config = input.config;
      return;
    default:
      assertNever(input);
  }
}

/**
 * A host that has lost its records gets them back later. Until then, the records from its previous report are retained.
 */
function remembered(report: VmReport, known: VmReport | undefined): VmReport {
  if (report.recordsLost !== true || known === undefined) return report;
  const named = new Set(report.records.map(({ vm }) => vm));
  return { ...report, records: [...report.records, ...known.records.filter(({ vm }) => !named.has(vm))] };
}

function hear(state: RelocatorState, node: NodeId, atUs: number): void {
  if (atUs > (state.heardAtUs[node] ?? 0)) state.heardAtUs = { ...state.heardAtUs, [node]: atUs };
}

function newMasterState(term: number, isFirstOfTerm: boolean, nowUs: number): MasterState {
  return {
    term,
    // The clock never goes back within a boot, and a reboot ends every mastership, so no number is used twice in a
    // term.
    startNumber: nowUs,
    counter: nowUs,
    sinceUs: nowUs,
    isFirstOfTerm,
    table: {},
    lastSent: {},
    moves: {},
    refusals: {},
    proofs: {},
    stoppingHosts: {},
    diskless: {},
    attempts: {},
    replica: "asked",
    relocated: false,
  };
}

/** Emits `relocated` once every host has answered or is fenced and every known VM has been considered. */
function markRelocated(context: RelocatorContext): void {
  const { masterState, state, effects } = context;
  if (masterState.relocated || masterState.replica === "asked" || isReading(context)) return;
  // A VM that waits for its host to return counts as considered too.
  const known = knownVms(context).every((vm) => {
    const code = state.blocked[vm]?.code;
    return masterState.table[vm] !== undefined || code === WAITS_FOR_RETURN || code === WAITS_FOR_HOST;
  });
  const asked = context.nodes.every((node) => answered(context, node) || isFenced(context, node));
  if (!known || !asked) return;
  masterState.relocated = true;
  effects.push({ kind: "relocated", term: masterState.term });
  wakeAt(context, context.nowUs + 1);
}

function dropBlocks(context: RelocatorContext): void {
  const known = new Set(knownVms(context));
  for (const vm of Object.keys(context.state.blocked)) if (!known.has(vm)) delete context.state.blocked[vm];
}
