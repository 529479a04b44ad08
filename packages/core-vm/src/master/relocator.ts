import type { NodeId, StepResult } from "@quorate/contracts";
import { indexOf, type VmIndex } from "../cluster/vm-index.ts";
import { type RelocatorInput, takeInput } from "./inputs.ts";
import { paceAfterInput, paceAfterPass } from "./pace.ts";
import { clearStoppingHosts } from "./stopping-hosts.ts";
import { disownReplaced } from "./start-blockers/records.ts";
import { isReading, withdrawQueuedStarts } from "./start-blockers/disks.ts";
import { relocateStranded } from "./stranded.ts";
import { noteUnreachable } from "./unreachable.ts";
import { keepReadmissionBlocks } from "./readmission-block.ts";
import { recognise } from "./recognise.ts";
import { WAITS_FOR_HOST } from "./relocate-after.ts";
import { placeAll } from "./place.ts";
import { askDevices, takeAttempt } from "./power-device.ts";
import { confirmOff, reviewProofs } from "./power-off-proofs.ts";
import { inheritProofs, reviseStoredProofs } from "./stored-proofs.ts";
import { repeatAssignments, sendChangedAssignments } from "./assignments.ts";
import { balance } from "./balance/automatic.ts";
import { beginMoves } from "./begin-moves.ts";
import { reviewGuests } from "./guest-restarts.ts";
import { orderShutdowns } from "./start-order.ts";
import { reviseGrace } from "./grace-changes.ts";
import { hostsWithGrace, noteLeaseEnds } from "./lease-grace.ts";
import { reviewAll } from "./review.ts";
import {
  copyMasterState,
  type MasterState,
  type ActiveMasterState,
  type RelocatorEffect,
  type RelocatorState,
  RelocatorContext,
} from "./state.ts";
import { answered, isClusterStopping, isFenced, knownVms, ungatedHolders } from "./queries.ts";
import { WAITS_FOR_RETURN } from "./wait-reasons.ts";
import { wakeAt } from "@quorate/core-step";
import { cancelMove, recordCancellation } from "./migration-cancel.ts";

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
  const urgency = takeInput(state, input, nowUs);
  const { quorumStatus } = state;
  if (quorumStatus === null || !quorumStatus.master) {
    state.masterState = null;
    state.blocked = {};
    return idle;
  }
  if (nowUs < (state.pausedUntilUs ?? 0)) return { ...idle, wakeAtUs: state.pausedUntilUs ?? 0 };
  const { term, masterLeaseEndUs } = quorumStatus;
  if (state.masterState !== null)
    state.masterState = {
      ...state.masterState,
      pace: paceAfterInput(state.masterState.pace, urgency, nowUs),
    };
  // A master whose lease has lapsed, for example while it was frozen, sends and decides nothing.
  if (nowUs >= masterLeaseEndUs) {
    if (state.masterState !== null) state.masterState = keepForLater(state.masterState, input, nowUs);
    return idle;
  }
  const goesOn = state.masterState?.term === term ? state.masterState : null;
  const masterState = goesOn ?? newMasterState(term, term > (state.usedTerm ?? term), nowUs);
  const active = { ...state, masterState, quorumStatus, usedTerm: term };
  const context =
    nowUs >= masterState.pace.passAtUs
      ? makePass(active, input, goesOn === null, nowUs)
      : withoutPass(active, nowUs);
  const { status, passAtUs } = context.masterState.pace;
  // The pass that is about to follow may withdraw an order.
  if (status !== "changed") repeatAssignments(context);
  wakeAt(context, passAtUs);
  wakeAt(context, masterLeaseEndUs);
  return context.result();
}

/** Returns a context in which only `lastSent` may be modified. */
function withoutPass(state: ActiveMasterState, nowUs: number): RelocatorContext {
  const masterState = { ...state.masterState, lastSent: { ...state.masterState.lastSent } };
  return new RelocatorContext({ ...state, masterState }, indexOf(state.cluster), masterState.nodes, nowUs);
}

/** Compares every VM's desired state with what the hosts report, and gives the orders that follow. */
function makePass(
  before: ActiveMasterState,
  input: RelocatorInput,
  isFirst: boolean,
  nowUs: number,
): RelocatorContext {
  const known = indexOf(before.cluster);
  const masterState = { ...copyMasterState(before.masterState), nodes: nodesOf(before, known) };
  const state = { ...before, masterState, blocked: { ...before.blocked } };
  const context = new RelocatorContext(state, known, masterState.nodes, nowUs);
  if (isFirst) {
    const { term } = masterState;
    context.effects.push({ kind: "load-replica", term });
    const message = `This node is the new master (term ${term}). It will start no VM until it knows what runs on each host.`;
    context.recordReason("VM_REIGN", message, { term });
  }
  noteLeaseEnds(context);
  reviewProofs(context);
  inheritProofs(context);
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
  noteUnreachable(context);
  const keepsVmsUp = !isClusterStopping(context);
  if (keepsVmsUp) {
    placeAll(context);
    beginMoves(context);
    balance(context);
    relocateStranded(context);
  }
  keepReadmissionBlocks(context);
  clearStoppingHosts(context);
  orderShutdowns(context);
  if (keepsVmsUp) askDevices(context);
  reviseGrace(context);
  reviseStoredProofs(context);
  sendChangedAssignments(context);
  markRelocated(context);
  dropBlocks(context);
  masterState.pace = paceAfterPass(before, context);
  return context;
}

function askToMove(
  masterState: MasterState,
  { vm, to, bandwidthMibPerS, disks, isRestart, placement, purpose, by }: RelocatorInput & { kind: "move" },
  nowUs: number,
): void {
  masterState.moves[vm] = {
    to,
    askedAtUs: nowUs,
    bandwidthMibPerS,
    disks,
    isRestart,
    placement,
    purpose,
    by,
  };
  delete masterState.refusals[vm];
  const entry = masterState.table[vm];
  if (entry !== undefined) entry.moveFailure = null;
}

/** Retains the inputs that will not be repeated while the lease has lapsed. It makes no decisions. */
function keepForLater(before: MasterState, input: RelocatorInput, nowUs: number): MasterState {
  if (input.kind !== "cancel-move" && input.kind !== "move" && input.kind !== "power-off") return before;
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
 * but may still run one that is not gated or has a lease grace.
 */
function nodesOf(state: ActiveMasterState, known: VmIndex): NodeId[] {
  const { config, quorumStatus } = state;
  const absent = quorumStatus.fences.map(({ node }) => node);
  const others = [...absent, ...ungatedHolders(known), ...hostsWithGrace(state)];
  const all = new Set([...config.nodes, ...quorumStatus.members, ...others]);
  return [...all].sort((left, right) => left - right);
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
    pace: { status: "changed", passAtUs: nowUs, batchUs: 0 },
    nodes: [],
    table: {},
    lastSent: {},
    moves: {},
    refusals: {},
    proofs: {},
    departed: {},
    leaseEnds: {},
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

function dropBlocks({ state, known, masterState }: RelocatorContext): void {
  for (const vm of Object.keys(state.blocked))
    if (!known.newest.has(vm) && !Object.hasOwn(masterState.table, vm)) delete state.blocked[vm];
}
