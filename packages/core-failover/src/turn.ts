import type { Reason } from "@quorate/contracts";
import type { Timing } from "./config.ts";
import type { StepError } from "./step.ts";

/** One call of a core's step: a private copy of its state, and what comes out of it. */
export interface CoreTurn<State, Effect> {
  state: State;
  nowUs: number;
  effects: Effect[];
  reasons: Reason[];
  wakeAtUs: number;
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
  flights: Record<string, Flight<Step>>;
  /** By key and kind of step. */
  troubles: Record<string, Trouble>;
  /** Replaced, never changed. */
  counters: Record<string, number>;
}

interface OrderingTurn<Step> extends Pick<CoreTurn<OrderBook<Step>, never>, "state" | "nowUs" | "reasons"> {
  timing: Timing;
  effects: { push(effect: OrderedStep<Step>): unknown };
  wakeAtUs: number;
}

type Named = { kind: string };

export function emptyOrderBook<Step>(): OrderBook<Step> {
  return { nextStepId: 1, flights: {}, troubles: {}, counters: {} };
}

/** What a turn changes of it, its own. */
export function copyOrderBook<Step>({ flights, troubles }: OrderBook<Step>) {
  return {
    flights: copyEach(flights),
    troubles: { ...troubles },
  };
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

/** Orders a step unless one of its key is under way, or it failed lately. Says whether it was ordered. */
export function orderStep<Step extends Named>(
  turn: OrderingTurn<Step>,
  key: string,
  step: NoInfer<Step>,
): boolean {
  const { state, nowUs } = turn;
  if (state.flights[key] !== undefined) return false;
  const trouble = troubleOf(state, key, step.kind);
  if (trouble !== undefined && trouble.retryAtUs > nowUs) {
    wakeAt(turn, trouble.retryAtUs);
    return false;
  }
  const id = state.nextStepId;
  state.nextStepId += 1;
  state.flights[key] = { id, step, startedAtUs: nowUs, overtaken: false };
  turn.effects.push({ kind: "step", id, key, step });
  return true;
}

/** Takes the step off the book that was answered by this id; null: nobody waits for the answer any more. */
export function land<Step extends Named>(
  book: OrderBook<Step>,
  id: number,
): { key: string; flight: Flight<Step> } | null {
  // Made anew: an object from which a key was deleted is slow to read and to copy.
  const others: OrderBook<Step>["flights"] = {};
  let landed = null;
  for (const key in book.flights) {
    const flight = book.flights[key];
    if (flight?.id === id) landed = { key, flight };
    else if (flight !== undefined) others[key] = flight;
  }
  book.flights = others;
  return landed;
}

/** Each failure in a row doubles the wait until it is tried again; the first one is told. */
export function noteTrouble<Step extends Named>(
  { state, timing, nowUs, reasons }: OrderingTurn<Step>,
  key: string,
  kind: Step["kind"],
  error: StepError,
): void {
  const failures = (troubleOf(state, key, kind)?.failures ?? 0) + 1;
  const waitUs = Math.min(timing.retryMostUs, timing.retryFirstUs * 2 ** Math.min(failures - 1, 12));
  state.troubles[`${key}/${kind}`] = { failures, retryAtUs: nowUs + waitUs, error };
  if (failures > 1) return;
  const facts = { step: kind, subject: key, remedy: error.hint };
  reasons.push({ code: error.code, message: error.message, facts });
}

export function troubleOf<Step extends Named>(
  { troubles }: OrderBook<Step>,
  key: string,
  kind: Step["kind"],
): Trouble | undefined {
  return isEmpty(troubles) ? undefined : troubles[`${key}/${kind}`];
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

export function count({ state }: { state: { counters: Record<string, number> } }, name: string): void {
  state.counters = { ...state.counters, [name]: (state.counters[name] ?? 0) + 1 };
}
