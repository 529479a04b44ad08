import {
  assertNever,
  type CopyReport,
  type NodeId,
  type Replication,
  type StepResult,
} from "@quorate/contracts";
import {
  clearFailure,
  completeOperation,
  failureOf,
  forgetOldFailures,
  noteFailure,
  type OrderedStep,
  orderStep,
  StepContext,
  waitsUntil,
} from "@quorate/core-step";
import { planCopies } from "./plan.ts";
import { explainCommit, explainFullResync, explainInspection } from "./reasons.ts";
import { copyOn, isOnlyCurrent } from "./records.ts";
import {
  type CopyStep,
  cloneReplicationState,
  type DiskUse,
  factsOf,
  keyOf,
  type ReplicationConfig,
  type ReplicationContext,
  type ReplicationOutcome,
  type ReplicationState,
  type ReplicationStep,
  type SeenCopy,
} from "./state.ts";

const INSPECT_KEY = "replication";
/** The fallback for a missed notification. */
const INSPECT_EVERY_US = 10_000_000;
/** The interval at which the progress of a resync is read. */
const PROGRESS_EVERY_US = 2_000_000;
/** After this many failed commits in a row, a copy that wants to be alone tries its peer again for `PEER_TOKENS`. */
const COMMIT_ATTEMPTS = 10;
const PEER_TOKENS = 5;

export type ReplicationInput =
  | { kind: "tick" }
  /** A hint that DRBD's state may have changed. */
  | { kind: "changed" }
  | { kind: "config"; config: ReplicationConfig }
  /** Committed records, in any order. They may be out of date. */
  | { kind: "records"; records: readonly Replication[] }
  /** The use of each replication that this core knows. */
  | { kind: "uses"; uses: Readonly<Record<string, DiskUse>> }
  /** Another host's report. It is empty for a host that has left the view. */
  | { kind: "peer"; node: NodeId; copies: readonly CopyReport[]; goesDown?: boolean }
  | { kind: "done"; id: number; outcome: ReplicationOutcome };

/**
 * The core that manages this host's copies of replicated disks. It does not modify `before`.
 *
 * Guarantees (INV-8): `accessTo` grants an instance a copy only if that has every acknowledged write, and a primary
 * acknowledges a write that a current peer lacks only after a quorum has committed that the peer is not current.
 */
export function stepReplication(
  before: ReplicationState,
  input: ReplicationInput,
  nowUs: number,
): StepResult<ReplicationState, OrderedStep<ReplicationStep>> {
  const context: ReplicationContext = new StepContext(cloneReplicationState(before), nowUs);
  take(context, input);
  planCopies(context);
  planInspection(context);
  forgetOldFailures(context);
  return context.result();
}

function take(context: ReplicationContext, input: ReplicationInput): void {
  const { state } = context;
  switch (input.kind) {
    case "tick":
      return;
    case "changed":
      state.inspectAtUs = 0;
      return;
    case "config":
      state.config = input.config;
      return;
    case "records":
      for (const record of input.records) takeRecord(state, record);
      return;
    case "uses":
      for (const [id, use] of Object.entries(input.uses)) {
        const facts = state.copies[id];
        if (facts !== undefined && facts.use !== use) Object.assign(facts, { use, freshness: "stale" });
      }
      return;
    case "peer":
      return takePeer(state, input);
    case "done":
      return takeOutcome(context, input.id, input.outcome);
    default:
      assertNever(input);
  }
}

function needsCopyHere(state: ReplicationState, record: Replication): boolean {
  return copyOn(record, state.config.node) !== undefined && record.end !== "ended";
}

function takeRecord(state: ReplicationState, record: Replication): void {
  // Until the first inspection, any record may be about a copy that this host has to remove.
  if (state.hasInspected && !needsCopyHere(state, record) && state.copies[record.id] === undefined) return;
  const facts = factsOf(state, record.id);
  if (record.epoch > (facts.record?.epoch ?? 0)) Object.assign(facts, { record, freshness: "stale" });
}

function takePeer(
  state: ReplicationState,
  { node, copies, goesDown = false }: ReplicationInput & { kind: "peer" },
): void {
  const before = state.peers[node];
  state.peers = {
    ...state.peers,
    [node]: Object.fromEntries(copies.map((copy) => [copy.replication, { ...copy, goesDown }])),
  };
  for (const { replication, stamp } of copies) {
    const facts = state.copies[replication];
    // A stamp is confirmed only by an inspection that began after it existed.
    if (facts !== undefined && stamp !== before?.[replication]?.stamp) facts.freshness = "stale";
  }
}

function takeOutcome(context: ReplicationContext, id: number, outcome: ReplicationOutcome): void {
  const { state } = context;
  const completed = completeOperation(state, id);
  if (completed === null) return;
  const { step } = completed.operation;
  if (outcome.kind === "failed") noteFailure(context, completed.key, step.kind, outcome.error);
  else clearFailure(state, completed.key, step.kind);
  if (step.kind === "inspect")
    return takeInspection(context, outcome.kind === "seen" ? outcome.copies : null);
  factsOf(state, step.id).freshness = "stale";
  if (step.kind === "commit") takeCommit(context, step, outcome);
  if (outcome.kind === "done" && (step.kind === "invalidate" || step.kind === "invalidate-peer"))
    explainFullResync(context, step);
}

function takeCommit(
  context: ReplicationContext,
  { id, before, record }: CopyStep & { kind: "commit" },
  outcome: ReplicationOutcome,
): void {
  const { state, nowUs } = context;
  const facts = factsOf(state, id);
  const failures = failureOf(state, keyOf(id), "commit")?.failures ?? 0;
  // The guest's I/O also continues if the connection returns, which needs no commit.
  if (failures > 0 && failures % COMMIT_ATTEMPTS === 0)
    facts.aloneAtUs = nowUs + PEER_TOKENS * state.config.tokenUs;
  if (outcome.kind !== "done") return;
  explainCommit(context, before, record);
  takeRecord(state, record);
  facts.hasCommitted = true;
  const own = copyOn(record, state.config.node);
  const isAlone = own !== undefined && isOnlyCurrent(record, own) && facts.seen?.connection === "standalone";
  facts.aloneIn = isAlone ? record.epoch : null;
}

function takeInspection(context: ReplicationContext, copies: readonly SeenCopy[] | null): void {
  const { state } = context;
  const found = new Map(copies?.map((seen) => [seen.replication, seen]));
  for (const id of found.keys()) factsOf(state, id);
  for (const facts of Object.values(state.copies)) {
    if (facts.freshness === "inspecting") facts.freshness = copies === null ? "stale" : "fresh";
    if (copies === null) continue;
    const seen = found.get(facts.id) ?? null;
    // The step in flight was chosen from the previous inspection, and its outcome is judged by that too.
    if (state.operations[keyOf(facts.id)] !== undefined) continue;
    explainInspection(context, facts, seen);
    facts.seen = seen;
  }
  if (copies === null) return;
  if (!state.hasInspected)
    for (const { id, record, seen } of Object.values(state.copies))
      if (seen === null && record !== null && !needsCopyHere(state, record)) delete state.copies[id];
  state.hasInspected = true;
  if (copies.some(({ resync }) => resync === "target"))
    state.inspectAtUs = Math.min(state.inspectAtUs, context.nowUs + PROGRESS_EVERY_US);
}

function planInspection(context: ReplicationContext): void {
  const { state, nowUs } = context;
  const all = Object.values(state.copies);
  const idle = all.filter(({ id }) => state.operations[keyOf(id)] === undefined);
  const isNeeded = !state.hasInspected || idle.some(({ freshness }) => freshness === "stale");
  const hasCopies = all.some(({ seen }) => seen !== null);
  if (!isNeeded && (!hasCopies || waitsUntil(context, state.inspectAtUs))) return;
  if (!orderStep(context, INSPECT_KEY, { kind: "inspect" })) return;
  state.inspectAtUs = nowUs + INSPECT_EVERY_US;
  for (const facts of idle) if (facts.freshness === "stale") facts.freshness = "inspecting";
}
