/**
 * Collects short voter states for the evaluator. The followers' heartbeats arrive in a burst, because all answer their
 * master's, and a lease needs half of them anyway. A batch wakes the nats-server and the evaluator once.
 */
import type { StepContext } from "./context.ts";
import type { HeardShort, MembershipState } from "./state.ts";

export function addToBatch(context: StepContext, heard: HeardShort, isUrgent: boolean): void {
  const { state } = context;
  state.batch = [...state.batch, heard];
  // The master is one of the peers, and its voter state is always urgent.
  if (isUrgent || state.batch.length >= (state.peers.length - 1) / 2) publishBatch(context);
}

/** When the batch must be published at the latest. */
export function batchDueUs({ batch, config }: MembershipState): number {
  return (batch[0]?.receivedAtUs ?? Infinity) + config.timing.batchUs;
}

export function publishBatch({ state, nowUs, effects }: StepContext): void {
  if (state.batch.length === 0) return;
  effects.push({ kind: "publish-heard-short", message: { stampUs: nowUs, heard: [...state.batch] } });
  state.batch = [];
}
