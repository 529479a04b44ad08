import {
  assertNever,
  compareViews,
  type DesiredVm,
  type Issuer,
  type NodeId,
  type Stepped,
  type VmId,
  type VmReport,
} from "@quorate/contracts";
import { clearStoppingHosts } from "./clear-leavers.ts";
import { disownReplaced } from "./desired-holds.ts";
import { leaveStorages } from "./leave-storages.ts";
import { recognise } from "./recognise.ts";
import { WAITS_FOR_HOST } from "./relocate-after.ts";
import { placeAll } from "./place.ts";
import { askDevices, takeAttempt } from "./power-device.ts";
import { confirmOff, reviewProofs } from "./power-off.ts";
import { planAssignments } from "./orders.ts";
import { beginMoves, reviewAll } from "./review.ts";
import {
  copyMasterState,
  type Judgement,
  type Kept,
  type Known,
  type MasterState,
  type RelocatorConfig,
  type RelocatorEffect,
  type RelocatorState,
  RelocatorTurn,
} from "./relocator-state.ts";
import { answered, isFenced, knownOf, knownVms, ungatedKeepers } from "./survey.ts";
import { WAITS_FOR_RETURN } from "./waiting.ts";
import { wakeAt } from "../turn.ts";
import { cancelMove, sayCancelled } from "./move-cancel.ts";

export type RelocatorInput =
  | { kind: "tick" }
  | { kind: "judgement"; judgement: Judgement }
  | { kind: "report"; report: VmReport }
  /** The answer to `load-replica`; null: no replicating node can be reached. */
  | { kind: "replica"; term: number; records: Kept[] | null }
  /** Entries of the cluster's records, from the master of `term`. `isComplete`: there are no others. */
  | { kind: "desired"; changed: readonly DesiredVm[]; isComplete: boolean; term: number }
  /** Hosts heard since this host's kernel started. */
  | { kind: "seen"; nodes: readonly NodeId[] }
  /** When other hosts were heard last. */
  | { kind: "heard"; hosts: readonly { node: NodeId; atUs: number }[] }
  /** An operator's word that this host is off; no effect where `whyNotOff` has something against it. */
  | { kind: "confirm-off"; node: NodeId; by?: Issuer | undefined }
  /** What a power device came to; `failure` null: it says that the host is off. */
  | { kind: "power-off"; node: NodeId; attempt: number; failure: string | null }
  | { kind: "move"; vm: VmId; to: NodeId; bandwidthMibPerS?: number | undefined; by?: Issuer | undefined }
  | { kind: "cancel-move"; vm: VmId; by?: Issuer | undefined }
  | { kind: "lacks"; lacks: NonNullable<RelocatorState["lacks"]> }
  | { kind: "config"; config: RelocatorConfig };

/**
 * One turn of the master's care for machines; on any other node it only remembers what it hears. The given state is
 * not changed. Promises (INV-4): a machine is given to a host only while the master lease runs and when every host of
 * the node list has answered under this reign that it has no copy, and will make none of what it was told before, or
 * is fenced.
 */
export function stepRelocator(
  before: RelocatorState,
  input: RelocatorInput,
  nowUs: number,
): Stepped<RelocatorState, RelocatorEffect> {
  const state = { ...before };
  const idle = { state, effects: [], reasons: [], wakeAtUs: Number.MAX_SAFE_INTEGER };
  take(state, input, nowUs);
  const { judgement } = state;
  if (judgement === null || !judgement.master) {
    state.masterState = null;
    state.blocked = {};
    return idle;
  }
  // A thawed master whose lease has lapsed says and decides nothing.
  if (nowUs >= judgement.masterLeaseEndUs) {
    if (state.masterState !== null) state.masterState = keepForLater(state.masterState, input, nowUs);
    return idle;
  }
  const { term } = judgement;
  const goesOn = state.masterState?.term === term ? state.masterState : null;
  const masterState =
    goesOn === null ? newMasterState(term, term > (state.usedTerm ?? term), nowUs) : copyMasterState(goesOn);
  state.usedTerm = term;
  const known = knownOf(state);
  const reigning = Object.assign(state, { masterState, judgement, blocked: { ...state.blocked } });
  const turn = new RelocatorTurn(reigning, known, nodesOf(state, judgement, known), nowUs);
  wakeAt(turn, judgement.masterLeaseEndUs);
  if (goesOn === null) {
    turn.effects.push({ kind: "load-replica", term });
    const message = `This node is the new master (term ${term}). It asks every host which VMs run there before it starts any.`;
    turn.say("VM_REIGN", message, { term });
  }
  reviewProofs(turn);
  if (input.kind === "confirm-off") confirmOff(turn, input);
  if (input.kind === "power-off") takeAttempt(turn, input);
  recognise(turn);
  disownReplaced(turn);
  if (input.kind === "cancel-move") {
    cancelMove(masterState, input.vm, nowUs);
    sayCancelled(turn, input.vm, input.by);
  }
  reviewAll(turn);
  if (input.kind === "move") askToMove(masterState, input, nowUs);
  placeAll(turn);
  beginMoves(turn);
  leaveStorages(turn);
  clearStoppingHosts(turn);
  askDevices(turn);
  planAssignments(turn);
  markRelocated(turn);
  dropBlocks(turn);
  return turn.result();
}

function askToMove(
  masterState: MasterState,
  { vm, to, bandwidthMibPerS, by }: RelocatorInput & { kind: "move" },
  nowUs: number,
): void {
  masterState.moves[vm] = { to, askedAtUs: nowUs, bandwidthMibPerS, by };
  delete masterState.refusals[vm];
  const entry = masterState.table[vm];
  if (entry !== undefined) entry.moveFailure = null;
}

/** While the lease has lapsed nothing is decided, and what cannot be said again is not lost. */
function keepForLater(before: MasterState, input: RelocatorInput, nowUs: number): MasterState {
  const masterState = copyMasterState(before);
  if (input.kind === "cancel-move") cancelMove(masterState, input.vm, nowUs);
  if (input.kind === "move") askToMove(masterState, input, nowUs);
  // What a device said then proves nothing: it is asked again.
  if (input.kind === "power-off" && masterState.attempts[input.node]?.id === input.attempt)
    delete masterState.attempts[input.node];
  return masterState;
}

/**
 * Everybody who may have a machine. A host that is no more on the node list has none of those that its lease fenced;
 * one that no gate holds may run there still.
 */
function nodesOf(state: RelocatorState, judgement: Judgement, known: Known): NodeId[] {
  const absent = judgement.fences.map(({ node }) => node);
  const all = new Set([...state.config.nodes, ...judgement.members, ...absent, ...ungatedKeepers(known)]);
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
      return;
    case "heard":
      for (const { node, atUs } of input.hosts) hear(state, node, atUs);
      return;
    case "judgement": {
      const known = state.judgement;
      const { judgement } = input;
      const older =
        known !== null && (judgement.stampUs < known.stampUs || compareViews(judgement.view, known.view) < 0);
      if (!older) state.judgement = judgement;
      state.usedTerm ??= judgement.term;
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
      // What an earlier mastership asked for is older than what this one waits for.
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
      // An answer of a device that is another one now, or none any more, proves nothing.
      if (state.masterState !== null && state.config.devicesKey !== input.config.devicesKey)
        state.masterState = { ...state.masterState, attempts: {} };
      state.config = input.config;
      return;
    default:
      assertNever(input);
  }
}

/** A host whose disk has lost its records is told of them; until it has them again, what it said before stands. */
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
    // The clock never goes back in a boot, and a boot ends every mastership: no number is used twice in a term.
    startNumber: nowUs,
    counter: nowUs,
    sinceUs: nowUs,
    isFirstOfTerm,
    table: {},
    told: {},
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

/** Everything known was looked at once, and what could be ordered was: the move of the mastership is complete. */
function markRelocated(turn: RelocatorTurn): void {
  const { masterState, state, effects } = turn;
  if (masterState.relocated || masterState.replica === "asked") return;
  // What runs on where its host's node is away for a moment is looked at, too.
  const known = knownVms(turn).every((vm) => {
    const code = state.blocked[vm]?.code;
    return masterState.table[vm] !== undefined || code === WAITS_FOR_RETURN || code === WAITS_FOR_HOST;
  });
  const asked = turn.nodes.every((node) => answered(turn, node) || isFenced(turn, node));
  if (!known || !asked) return;
  masterState.relocated = true;
  effects.push({ kind: "relocated", term: masterState.term });
  wakeAt(turn, turn.nowUs + 1);
}

function dropBlocks(turn: RelocatorTurn): void {
  const known = new Set(knownVms(turn));
  for (const vm of Object.keys(turn.state.blocked)) if (!known.has(vm)) delete turn.state.blocked[vm];
}
