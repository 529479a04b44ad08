import {
  issuedBy,
  type Issuer,
  type ReceivedCode,
  type ReceivedReason,
  type StepResult,
} from "@quorate/contracts";
import { backOffUs, type Timing, timingOf } from "./timing.ts";

/**
 * The context of one call of a core: a private copy of its state, the clock, and the effects and reasons collected so
 * far.
 */
export class StepContext<State extends { config: { tokenUs: number } }, Effect> {
  readonly state: State;
  readonly nowUs: number;
  readonly timing: Timing;
  readonly effects: Effect[] = [];
  readonly reasons: ReceivedReason[] = [];
  wakeAtUs = Number.MAX_SAFE_INTEGER;

  constructor(state: State, nowUs: number) {
    this.state = state;
    this.nowUs = nowUs;
    this.timing = timingOf(state.config.tokenUs);
  }

  /** Records a decision that has no event of its own. `by` is the operator who caused it. */
  recordReason(
    code: ReceivedCode,
    message: string,
    facts?: ReceivedReason["facts"],
    by?: Issuer | null,
  ): void {
    this.reasons.push(issuedBy(facts === undefined ? { code, message } : { code, message, facts }, by));
  }

  result(): StepResult<State, Effect> {
    return { state: this.state, effects: this.effects, reasons: this.reasons, wakeAtUs: this.wakeAtUs };
  }
}

/** A QuorateError as plain data. */
export interface StepError {
  code: ReceivedCode;
  message: string;
  hint: string;
}

/** A step for the shell, which answers each exactly once with a `done` input, in any order. */
export interface OrderedStep<Step> {
  kind: "step";
  id: number;
  /** Steps with the same key are never in flight together. Steps with different keys may run concurrently. */
  key: string;
  step: Step;
}

/** A step that is in flight. */
export interface Operation<Step> {
  id: number;
  step: Step;
  startedAtUs: number;
  /** A close was ordered after this operation began, so its outcome does not prove that a gate is open. */
  overtaken: boolean;
}

/** A step whose last attempt failed. It is not ordered again before `retryAtUs`. */
export interface StepFailure {
  failures: number;
  /** When the first of these consecutive failures happened. */
  sinceUs: number;
  retryAtUs: number;
  error: StepError;
}

/** A core's bookkeeping of the steps that it has ordered. */
export interface StepLedger<Step> {
  nextStepId: number;
  /** The operations in flight, by key. */
  operations: Record<string, Operation<Step>>;
  /** The steps whose last attempt failed, by `key/kind`. */
  failedSteps: Record<string, StepFailure>;
  /** This object is replaced and never modified, so copies of the state can share it. */
  counters: Record<string, number>;
}

interface OrderingContext<Step>
  extends Pick<StepContext<never, never>, "nowUs" | "timing" | "wakeAtUs" | "recordReason"> {
  state: StepLedger<Step>;
  effects: { push(effect: OrderedStep<Step>): unknown };
}

type Named = { kind: string };

export function emptyStepLedger<Step>(): StepLedger<Step> {
  return { nextStepId: 1, operations: {}, failedSteps: {}, counters: {} };
}

export function copyEach<Value extends object>(record: Record<string, Value>): Record<string, Value> {
  const clone: Record<string, Value> = {};
  for (const key in record) {
    const value = record[key];
    if (value !== undefined) clone[key] = { ...value };
  }
  return clone;
}

/**
 * Requests another call at `atUs` at the latest. A time that has passed is ignored, because this call has handled it.
 */
export function wakeAt(context: { nowUs: number; wakeAtUs: number }, atUs: number): void {
  if (atUs > context.nowUs) context.wakeAtUs = Math.min(context.wakeAtUs, atUs);
}

/** Whether `atUs` is in the future. If so, it also requests a call for that time. */
export function waitsUntil(context: { nowUs: number; wakeAtUs: number }, atUs: number): boolean {
  wakeAt(context, atUs);
  return context.nowUs < atUs;
}

/**
 * Orders a step unless another with the same key is in flight or this one is in back-off. Returns whether it was
 * ordered.
 */
export function orderStep<Step extends Named>(
  context: OrderingContext<Step>,
  key: string,
  step: NoInfer<Step>,
): boolean {
  const { state, nowUs } = context;
  if (state.operations[key] !== undefined) return false;
  const failure = failureOf(state, key, step.kind);
  if (failure !== undefined && waitsUntil(context, failure.retryAtUs)) return false;
  const id = state.nextStepId;
  state.nextStepId += 1;
  state.operations[key] = { id, step, startedAtUs: nowUs, overtaken: false };
  context.effects.push({ kind: "step", id, key, step });
  return true;
}

/** Removes the operation with this id from those in flight and returns it. Returns null if there is none. */
export function completeOperation<Step extends Named>(
  ledger: StepLedger<Step>,
  id: number,
): { key: string; operation: Operation<Step> } | null {
  // The object is rebuilt, because V8 is slow to read and copy an object from which a key was deleted.
  const others: StepLedger<Step>["operations"] = {};
  let completed = null;
  for (const key in ledger.operations) {
    const operation = ledger.operations[key];
    if (operation?.id === id) completed = { key, operation };
    else if (operation !== undefined) others[key] = operation;
  }
  ledger.operations = others;
  return completed;
}

/**
 * Notes a failed step. Each consecutive failure doubles the back-off, and only the first one is recorded as a reason.
 */
export function noteFailure<Step extends Named>(
  context: OrderingContext<Step>,
  key: string,
  kind: Step["kind"],
  error: StepError,
): void {
  const { state, timing, nowUs } = context;
  const before = failureOf(state, key, kind);
  const [failures, sinceUs] = [(before?.failures ?? 0) + 1, before?.sinceUs ?? nowUs];
  const waitUs = backOffUs(timing.retryFirstUs, timing.retryMostUs, failures - 1);
  state.failedSteps[`${key}/${kind}`] = { failures, sinceUs, retryAtUs: nowUs + waitUs, error };
  if (failures === 1)
    context.recordReason(error.code, error.message, { step: kind, subject: key, remedy: error.hint });
}

export function failureOf<Step extends Named>(
  { failedSteps }: StepLedger<Step>,
  key: string,
  kind: Step["kind"],
): StepFailure | undefined {
  return isEmpty(failedSteps) ? undefined : failedSteps[`${key}/${kind}`];
}

/** Whether the last attempt at this step failed. */
export function hasFailed<Step extends Named>(ledger: StepLedger<Step>, key: string, kind: Step["kind"]) {
  return failureOf(ledger, key, kind) !== undefined;
}

const FORGOTTEN_AFTER_US = 30_000_000;

/** Drops the failures of steps that were not retried long after they could have been, since they are no longer wanted. */
export function forgetOldFailures<Step extends Named>(
  { state, nowUs }: { state: StepLedger<Step>; nowUs: number },
  exceptKey?: string,
): void {
  for (const [name, { retryAtUs }] of Object.entries(state.failedSteps)) {
    const key = name.slice(0, name.lastIndexOf("/"));
    const isOver = state.operations[key] === undefined && nowUs > retryAtUs + FORGOTTEN_AFTER_US;
    if (isOver && key !== exceptKey) delete state.failedSteps[name];
  }
}

export function clearFailure<Step extends Named>(
  { failedSteps }: StepLedger<Step>,
  key: string,
  kind: Step["kind"],
): void {
  if (!isEmpty(failedSteps)) delete failedSteps[`${key}/${kind}`];
}

/**
 * A fast path: failures are looked up a dozen times per call, there are usually none, and building the key is the main
 * cost.
 */
export function isEmpty(record: Record<string, unknown>): boolean {
  for (const key in record) if (record[key] !== undefined) return false;
  return true;
}

/**
 * Returns the keys in an order that does not depend on insertion. It skips `sort`, which is costly even for a single
 * key.
 */
export function sortedKeys(record: Record<string, unknown>): string[] {
  const keys = Object.keys(record);
  return keys.length < 2 ? keys : keys.sort();
}

export function sortedValues<Value>(record: Record<string, Value>): Value[] {
  return sortedKeys(record).map((key) => record[key] as Value);
}

export function count({ state }: { state: { counters: Record<string, number> } }, name: string): void {
  state.counters = { ...state.counters, [name]: (state.counters[name] ?? 0) + 1 };
}
