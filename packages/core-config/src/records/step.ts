import { assertNever, type RecordsDelta, type RecordsSync } from "@quorate/contracts";
import { answerAll, lead, RETRY_US } from "./leading.ts";
import {
  noteFlags,
  type RecordsDisk,
  type RecordsEffect,
  type RecordsInput,
  type RecordsState,
  type RecordsContext,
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
  const context: RecordsContext = { state, disk, nowUs, effects: [], wakeAtUs: Number.MAX_SAFE_INTEGER };
  take(context, input);
  const { cluster } = state;
  if (cluster?.isMaster !== true || cluster.term !== state.leading?.term) stepDown(context);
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
    lead(Object.assign(context, { leading: state.leading, cluster }));
  }
  return { state, effects: context.effects, wakeAtUs: context.wakeAtUs };
}

function stepDown(context: RecordsContext): void {
  const { leading } = context.state;
  if (leading === null) return;
  answerAll(context, leading.waiting, "not-master");
  answerAll(context, leading.written, "unknown");
  context.state.leading = null;
}

function take(context: RecordsContext, input: RecordsInput): void {
  const { state, nowUs } = context;
  const { leading } = state;
  switch (input.kind) {
    case "tick":
      return;
    case "cluster":
      state.cluster = input.cluster;
      return;
    case "sync":
      context.effects.push({ kind: "reply", id: input.id, status: follow(context, input.sync) });
      return;
    case "delta":
      return adopt(context, input.delta);
    case "status": {
      const peer = leading?.peers[input.node];
      if (leading === null || peer?.asking !== input.ask) return;
      const { status, ask } = input;
      const hasRefused = peer.hasRefused || input.isRefusal === true;
      const heard = status === null ? {} : { status, answered: ask };
      const next = { ...peer, ...heard, asking: null, hasFailed: status === null, hasRefused, atUs: nowUs };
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
      if (leading === null) answerAll(context, [proposal], "not-master");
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
function follow(context: RecordsContext, { term, ref, isCommitted }: RecordsSync) {
  const { state } = context;
  if (state.cluster?.term !== term) return null;
  const own = state.stored.table?.ref ?? null;
  if (compareRecordsRefs(own, ref) < 0) return null;
  if (ref !== null && sameRecordsRef(own, ref))
    noteFlags(context, { isCommitted: isCommitted || state.stored.isCommitted, isComplete: true });
  return state.cluster.isAmnesic ? { ...statusOf(state), isComplete: false } : statusOf(state);
}

/**
 * Stores a newer table. Any newer one may replace the stored one, because its writer had read everything committed
 * before.
 */
function adopt(context: RecordsContext, delta: RecordsDelta): void {
  const { state } = context;
  if (compareRecordsRefs(delta.ref, state.stored.table?.ref ?? null) <= 0) return;
  const table = withDelta(state.stored.table, delta);
  if (table === null || !context.disk.write(delta)) return;
  state.stored = { ...state.stored, table, isCommitted: false };
  if (state.leading?.isRead === true) stepDown(context);
}
