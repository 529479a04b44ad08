import {
  compareConfigRefs,
  type ConfigRef,
  type QuorumMessage,
  type ReceivedReason,
} from "@quorate/contracts";
import type { RevisionTools, StoredRevision } from "./revisions.ts";
import type { ProposalResult, ConfigStoreEffect, ConfigStoreEvent, ConfigStoreState } from "./state.ts";

/** The context of one step: the next state, and the effects collected so far. */
export interface StepContext {
  state: ConfigStoreState;
  readonly effects: ConfigStoreEffect[];
  readonly nowUs: number;
  readonly tools: RevisionTools;
}

export function change(context: StepContext, part: Partial<ConfigStoreState>): void {
  context.state = { ...context.state, ...part };
}

export function emitEvent(context: StepContext, event: ConfigStoreEvent, reason: ReceivedReason): void {
  context.effects.push({ kind: "event", event, reason });
}

export function answer(context: StepContext, id: number, result: ProposalResult): void {
  context.effects.push({ kind: "answer", id, result });
}

/** The evaluator's status, or null when there is none or it is too old to rely on. */
export function freshQuorum(state: ConfigStoreState, nowUs: number): QuorumMessage | null {
  if (state.quorum === null) return null;
  const limitUs = Math.max(2_000_000, 2 * state.config.tokenMs * 1000);
  return nowUs - state.quorum.stampUs <= limitUs ? state.quorum : null;
}

/** The revision that is committed in the evaluator's current term. Null when there is none yet. */
export function committedRef(quorum: QuorumMessage): ConfigRef | null {
  return quorum.committed !== null && quorum.committed.term === quorum.term ? quorum.committed : null;
}

/**
 * Whether the evaluator has reported a newer revision as stored than the disk holds, which means that the disk lost
 * data.
 */
export function isBehindEvaluator(state: ConfigStoreState, quorum: QuorumMessage): boolean {
  return compareConfigRefs(quorum.stored, state.stored.ref) > 0;
}

export function startPersist(context: StepContext, revision: StoredRevision): void {
  change(context, { persisting: revision, persistingMayExist: false });
  context.effects.push({ kind: "persist", revision });
}

/** Retries the write of a revision that may already be on disk. */
export function persistAgain(context: StepContext, revision: StoredRevision): void {
  change(context, { persisting: revision, persistingMayExist: true, persistAgain: null });
  context.effects.push({ kind: "persist", revision });
}

/** Whether a new revision may be written now. Only one write runs at a time, and a failure is followed by a pause. */
export function canPersist(context: StepContext): boolean {
  const { persisting, persistAgain, persistNotBeforeUs } = context.state;
  return persisting === null && persistAgain === null && context.nowUs >= persistNotBeforeUs;
}

export function refuse(
  context: StepContext,
  ref: ConfigRef,
  from: number | null,
  reason: ReceivedReason,
  forUs: number,
): void {
  const known = context.state.refused;
  const isNews = known === null || known.reason.code !== reason.code || known.ref.digest !== ref.digest;
  change(context, { refused: { ref, reason, untilUs: context.nowUs + forUs } });
  if (isNews) emitEvent(context, { type: "rejected", ref, from }, reason);
}

export function refFacts(ref: ConfigRef): { term: number; version: number; digest: string } {
  return { term: ref.term, version: ref.version, digest: ref.digest };
}
