import type { ReceivedReason } from "./messages/reason.ts";

/**
 * The dependencies of every service's loop. The service supplies real ones. The simulator supplies ones that can inject
 * a fault between any two calls. See docs/adr/0035.
 */
export interface LoopDeps {
  /** CLOCK_MONOTONIC, in microseconds. */
  nowUs(): number;
  /** Calls `wake` once, after at least `delayUs`. Each call replaces the previous timer. */
  wakeAfter(delayUs: number, wake: () => void): void;
}

/**
 * The dependencies of a loop that handles leases, which are void if time passed that the monotonic clock did not count.
 */
export interface LeaseLoopDeps extends LoopDeps {
  /** Returns how long the kernel was suspended since the last call, or 0 if it was not. */
  suspendedUs(): number;
}

/**
 * The result of every core's `step(state, input, nowUs)`. A step never modifies its arguments, so the caller continues
 * with the returned state.
 */
export interface StepResult<State, Effect> {
  readonly state: State;
  /** What the shell must do, in this order. */
  readonly effects: readonly Effect[];
  /** What was decided and why, for the log and the journal. */
  readonly reasons: readonly ReceivedReason[];
  /** The shell must call `step` again by this instant, with a `tick` if there is no other input. */
  readonly wakeAtUs: number;
}

/** The arguments of a step, other than the state. */
export interface StepArguments<Input> {
  readonly input: Input;
  readonly nowUs: number;
}

/** Runs a core's step, and may record its input and result for replay. */
export interface StepRecorder<State, Input> {
  run<Result extends { state: State }>(state: State, input: Input, step: () => Result): Result;
}
