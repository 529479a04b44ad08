import { issuedBy, type Issuer, type Reason, type Stepped } from "@quorate/contracts";
import { backOffUs, type Timing, timingOf } from "./config.ts";
import type { StepError } from "./step.ts";

/** One call of a core's step: a private copy of its state, and what comes out of it. */
export class CoreTurn<State extends { config: { tokenUs: number } }, Effect> {
  readonly state: State;
  readonly nowUs: number;
  readonly timing: Timing;
  readonly effects: Effect[] = [];
  readonly reasons: Reason[] = [];
  wakeAtUs = Number.MAX_SAFE_INTEGER;

  constructor(state: State, nowUs: number) {
    this.state = state;
    this.nowUs = nowUs;
    this.timing = timingOf(state.config.tokenUs);
  }

  /** A decision that is no event of its own. `by`: the operator who is behind it. */
  say(code: string, message: string, facts?: Reason["facts"], by?: Issuer | null): void {
    this.reasons.push(issuedBy(facts === undefined ? { code, message } : { code, message, facts }, by));
  }

  result(): Stepped<State, Effect> {
    return { state: this.state, effects: this.effects, reasons: this.reasons, wakeAtUs: this.wakeAtUs };
  }
}

/** For the shell, which answers each once with `done`, in any order. */
export interface OrderedStep<Step> {
  kind: "step";
  id: number;
  /** Steps of one key are never under way together; different keys may run side by side. */
  key: string;
  step: Step;
}

export interface Flight<Step> {
  id: number;
  step: Step;
  startedAtUs: number;
  /** A shut was ordered after it began: what it says about a gate being open does not count. */
  overtaken: boolean;
}

export interface Trouble {
  failures: number;
  retryAtUs: number;
  error: StepError;
}

/** What a core remembers of the steps that it has ordered. */
export interface OrderBook<Step> {
  nextStepId: number;
  /** By key. */
  operations: Record<string, Flight<Step>>;
  /** By key and kind of step. */
  troubles: Record<string, Trouble>;
  /** Replaced, never changed. */
  counters: Record<string, number>;
}

interface OrderingTurn<Step> extends Pick<CoreTurn<never, never>, "nowUs" | "timing" | "wakeAtUs" | "say"> {
  state: OrderBook<Step>;
  effects: { push(effect: OrderedStep<Step>): unknown };
}

type Named = { kind: string };

export function emptyOrderBook<Step>(): OrderBook<Step> {
  return { nextStepId: 1, operations: {}, troubles: {}, counters: {} };
}

export function copyEach<Value extends object>(record: Record<string, Value>): Record<string, Value> {
  const copy: Record<string, Value> = {};
  for (const key in record) {
    const value = record[key];
    if (value !== undefined) copy[key] = { ...value };
  }
  return copy;
}

/** Asks to be called again at `atUs` at the latest. What is past was dealt with in this turn. */
export function wakeAt(turn: { nowUs: number; wakeAtUs: number }, atUs: number): void {
  if (atUs > turn.nowUs) turn.wakeAtUs = Math.min(turn.wakeAtUs, atUs);
}

/** Whether `atUs` is still to come; then it asks to be called again. */
export function waitsUntil(turn: { nowUs: number; wakeAtUs: number }, atUs: number): boolean {
  wakeAt(turn, atUs);
  return turn.nowUs < atUs;
}

/** Orders a step unless one of its key is under way, or it failed lately. Says whether it was ordered. */
export function orderStep<Step extends Named>(
  turn: OrderingTurn<Step>,
  key: string,
  step: NoInfer<Step>,
): boolean {
  const { state, nowUs } = turn;
  if (state.operations[key] !== undefined) return false;
  const trouble = troubleOf(state, key, step.kind);
  if (trouble !== undefined && waitsUntil(turn, trouble.retryAtUs)) return false;
  const id = state.nextStepId;
  state.nextStepId += 1;
  state.operations[key] = { id, step, startedAtUs: nowUs, overtaken: false };
  turn.effects.push({ kind: "step", id, key, step });
  return true;
}

/** Takes the step off the book that was answered by this id; null: nobody waits for the answer any more. */
export function land<Step extends Named>(
  book: OrderBook<Step>,
  id: number,
): { key: string; operation: Flight<Step> } | null {
  // Made anew: an object from which a key was deleted is slow to read and to copy.
  const others: OrderBook<Step>["operations"] = {};
  let landed = null;
  for (const key in book.operations) {
    const operation = book.operations[key];
    if (operation?.id === id) landed = { key, operation };
    else if (operation !== undefined) others[key] = operation;
  }
  book.operations = others;
  return landed;
}

/** Each failure in a row doubles the wait until it is tried again; the first one is told. */
export function noteTrouble<Step extends Named>(
  turn: OrderingTurn<Step>,
  key: string,
  kind: Step["kind"],
  error: StepError,
): void {
  const { state, timing, nowUs } = turn;
  const failures = (troubleOf(state, key, kind)?.failures ?? 0) + 1;
  const waitUs = backOffUs(timing.retryFirstUs, timing.retryMostUs, failures - 1);
  state.troubles[`${key}/${kind}`] = { failures, retryAtUs: nowUs + waitUs, error };
  if (failures === 1) turn.say(error.code, error.message, { step: kind, subject: key, remedy: error.hint });
}

export function troubleOf<Step extends Named>(
  { troubles }: OrderBook<Step>,
  key: string,
  kind: Step["kind"],
): Trouble | undefined {
  return isEmpty(troubles) ? undefined : troubles[`${key}/${kind}`];
}

/** Whether that step failed when it was tried last. */
export function hasFailed<Step extends Named>(book: OrderBook<Step>, key: string, kind: Step["kind"]) {
  return troubleOf(book, key, kind) !== undefined;
}

export function clearTrouble<Step extends Named>(
  { troubles }: OrderBook<Step>,
  key: string,
  kind: Step["kind"],
): void {
  if (!isEmpty(troubles)) delete troubles[`${key}/${kind}`];
}

/** Troubles are asked for a dozen times in a turn. Mostly there are none, and to put a name together costs most. */
export function isEmpty(record: Record<string, unknown>): boolean {
  for (const key in record) if (record[key] !== undefined) return false;
  return true;
}

/** In an order that does not depend on how the record came about. To sort costs even where there is nothing to sort. */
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
