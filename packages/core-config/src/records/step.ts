import { assertNever, type RecordsDelta, type RecordsSync } from "@quorate/contracts";
import { answerAll, lead, RETRY_US } from "./leading.ts";
import {
  noteFlags,
  type RecordsDisk,
  type RecordsEffect,
  type RecordsInput,
  type RecordsState,
  type RecordsTurn,
  statusOf,
} from "./state.ts";
import { compareRecordsRefs, sameRecordsRef, withDelta } from "./table.ts";

/** A write is answered within this time. */
export const RECORDS_WRITE_LIMIT_US = 5_000_000;

/**
 * One step of the records core on one host. It does not mutate the given state. A write that was answered with
 * `committed` is in every table that a later master treats as committed.
 */
export function stepRecords(
  before: RecordsState,
  input: RecordsInput,
  nowUs: number,
  disk: RecordsDisk,
): { state: RecordsState; effects: RecordsEffect[]; wakeAtUs: number } {
  const state = { ...before, leading: before.leading === null ? null : { ...before.leading } };
  const turn: RecordsTurn = { state, disk, nowUs, effects: [], wakeAtUs: Number.MAX_SAFE_INTEGER };
  take(turn, input);
  const { cluster } = state;
  if (cluster?.isMaster !== true || cluster.term !== state.leading?.term) stepDown(turn);
  if (cluster?.isMaster === true) {
    state.leading ??= {
      term: cluster.term,
      writer: `${state.run}.${state.nextAsk++}`,
      peers: {},
      isRead: false,
      isUnused: false,
      isFetching: false,
      retryAtUs: 0,
      committed: null,
      waiting: [],
      written: [],
      barrier: "none",
    };
    lead(Object.assign(turn, { leading: state.leading, cluster }));
  }
  return { state, effects: turn.effects, wakeAtUs: turn.wakeAtUs };
}

function stepDown(turn: RecordsTurn): void {
  const { leading } = turn.state;
  if (leading === null) return;
  answerAll(turn, leading.waiting, "not-master");
  answerAll(turn, leading.written, "unknown");
  turn.state.leading = null;
}

function take(turn: RecordsTurn, input: RecordsInput): void {
  const { state, nowUs } = turn;
  const { leading } = state;
  switch (input.kind) {
    case "tick":
      return;
    case "cluster":
      state.cluster = input.cluster;
      return;
    case "sync":
      turn.effects.push({ kind: "reply", id: input.id, status: follow(turn, input.sync) });
      return;
    case "delta":
      return adopt(turn, input.delta);
    case "status": {
      const peer = leading?.peers[input.node];
      if (leading === null || peer?.asking !== input.ask) return;
      const { status, ask } = input;
      const heard = status === null ? {} : { status, answered: ask };
      const next = { ...peer, ...heard, asking: null, hasFailed: status === null, atUs: nowUs };
      leading.peers = { ...leading.peers, [input.node]: next };
      return;
    }
    case "fetch-ended":
      if (leading?.isFetching !== true) return;
      leading.isFetching = false;
      if (leading.isRead) return;
      // The host with the newest table may have died, so all hosts are read again. The others may be enough without it.
      leading.peers = {};
      leading.retryAtUs = nowUs + RETRY_US;
      return;
    case "barrier-ended":
      if (leading?.barrier !== "asked" || !sameRecordsRef(input.ref, state.stored.table?.ref ?? null)) return;
      // The term must match, because another master may have committed the same text without these records.
      leading.barrier = input.term === leading.term ? "done" : "none";
      if (leading.barrier === "none") leading.retryAtUs = nowUs + RETRY_US;
      return;
    case "propose": {
      const { id, writes, isOptional } = input;
      const proposal = {
        id,
        writes,
        isOptional,
        deadlineUs: nowUs + RECORDS_WRITE_LIMIT_US,
        firstAsk: state.nextAsk,
      };
      if (leading === null) answerAll(turn, [proposal], "not-master");
      else leading.waiting = [...leading.waiting, proposal];
      return;
    }
    default:
      assertNever(input);
  }
}

/**
 * Answers a master's request, but only in this host's own term. So once a later master has read this host, it
 * acknowledges nothing from an earlier one.
 */
function follow(turn: RecordsTurn, { term, ref, isCommitted }: RecordsSync) {
  const { state } = turn;
  if (state.cluster?.term !== term) return null;
  const own = state.stored.table?.ref ?? null;
  if (compareRecordsRefs(own, ref) < 0) return null;
  if (ref !== null && sameRecordsRef(own, ref))
    noteFlags(turn, { isCommitted: isCommitted || state.stored.isCommitted, isComplete: true });
  return state.cluster.isAmnesic ? { ...statusOf(state), isComplete: false } : statusOf(state);
}

/**
 * Stores a newer table. Any newer one may replace the stored one, because its writer had read everything committed
 * before.
 */
function adopt(turn: RecordsTurn, delta: RecordsDelta): void {
  const { state } = turn;
  if (compareRecordsRefs(delta.ref, state.stored.table?.ref ?? null) <= 0) return;
  const table = withDelta(state.stored.table, delta);
  if (table === null || !turn.disk.write(delta)) return;
  state.stored = { ...state.stored, table, isCommitted: false };
  if (state.leading?.isRead === true) stepDown(turn);
}
