import type { VmRecord } from "@quorate/contracts";
import { leaseVerdict, type VmFacts, type VmTurn, WATCHDOG_KEY } from "./host-state.ts";
import { isGated, isPromised, promiseOf, samePlacement } from "./words.ts";
import { hasFailed, orderStep, sortedValues, troubleOf, wakeAt } from "../turn.ts";

/**
 * The watchdog fences VMs that are not gated. It is fed only while the node lease is valid, so it resets the host after
 * the lease ends. A reset takes down everything else on the host too, so the watchdog is armed only while such a VM is
 * here. A record's `watchdogUs` is the VM's watchdog guarantee: it runs only under a watchdog with at most that
 * timeout. See ADR 21.
 */

const FEEDS_PER_TIMEOUT = 5;
/** The watchdog counts as lost after this many consecutive failures to adopt or arm it. */
const LOST_AFTER_FAILURES = 3;

export type Guard = "unneeded" | "armed" | "awaited" | "missing";

/**
 * Whether the watchdog allows this VM to be claimed now. `missing` means that this host cannot honour the record's
 * watchdog guarantee. A VM without a guarantee is started even if arming fails, and then gets none.
 */
export function guardOf(turn: VmTurn, record: VmRecord, gated: boolean): Guard {
  const { config, watchdog } = turn.state;
  const promisedUs = record.watchdogUs;
  if (gated) return "unneeded";
  if (promisedUs === undefined && (record.storage === "local" || config.watchdogUs === null))
    return "unneeded";
  if (watchdog !== null && isBeingDisarmed(turn)) return "awaited";
  if (watchdog !== null) return isShortEnough(turn, promisedUs) ? "armed" : "missing";
  if (!isTroubled(turn, 1)) return "awaited";
  return promisedUs === undefined ? "unneeded" : "missing";
}

/**
 * Whether the VM's watchdog guarantee, if it has one, is honoured right now. This is checked before each start and
 * resume.
 */
export function isGuarded(turn: VmTurn, record: VmRecord): boolean {
  return !isPromised(record) || (isShortEnough(turn, record.watchdogUs) && !isBeingDisarmed(turn));
}

/**
 * Whether the watchdog repeatedly could not be adopted or armed under a valid lease, so that no guarantee is honoured
 * here.
 */
export function isWatchdogLost(turn: VmTurn): boolean {
  const { state, nowUs } = turn;
  return (
    state.watchdog === null && leaseVerdict(state, nowUs) === "yes" && isTroubled(turn, LOST_AFTER_FAILURES)
  );
}

/** Whether the VM runs without its guaranteed watchdog, so that no master may rely on a reset of this host. */
export function isUnguarded({ state }: VmTurn, { record, copy }: VmFacts): boolean {
  if (copy === null || record === null || !isPromised(record) || state.watchdog !== null) return false;
  return STEPS.some((step) => hasFailed(state, WATCHDOG_KEY, step));
}

const STEPS = ["adopt-watchdog", "arm-watchdog"] as const;

/** Whether adopting or arming has failed at least `failures` times in a row and is in back-off. */
function isTroubled({ state, nowUs }: VmTurn, failures: number): boolean {
  return STEPS.some((step) => {
    const trouble = troubleOf(state, WATCHDOG_KEY, step);
    return trouble !== undefined && trouble.failures >= failures && nowUs < trouble.retryAtUs;
  });
}

function isShortEnough({ state: { watchdog } }: VmTurn, promisedUs: number | undefined): boolean {
  return watchdog !== null && (promisedUs === undefined || watchdog.timeoutUs <= promisedUs);
}

function isBeingDisarmed({ state }: VmTurn): boolean {
  return state.operations[WATCHDOG_KEY]?.step.kind === "disarm-watchdog";
}

/** Whether this VM runs here, or may start at any moment, with only the watchdog to stop it after the lease ends. */
function isAtRisk({ state }: VmTurn, { record, saved, copy }: VmFacts): boolean {
  // A lost record may have held a watchdog guarantee that other hosts rely on.
  const isUnknown = record === null && copy !== null;
  if (isUnknown && (state.watchdog !== null || !state.watchdogLooked)) return true;
  return [record, saved].some((each) => each !== null && each.released === null && isPromised(each));
}

/** Returns the watchdog timeouts needed by VMs that are ordered to this host and not yet claimed. */
function awaitedTimeouts({ state }: VmTurn): number[] {
  const { config, orders, vms } = state;
  return Object.values(orders).flatMap(({ order }) => {
    if (order.kind !== "run" && order.kind !== "incoming") return [];
    const own = vms[order.vm]?.record;
    if (order.kind === "run" && samePlacement(own?.placement, order.placement)) return [];
    const { record } = order;
    if (isGated(record)) return [];
    const unpromised = record.storage === "local" ? [] : (config.watchdogUs ?? []);
    return promiseOf(record.watchdogUs, own?.watchdogUs).watchdogUs ?? unpromised;
  });
}

/**
 * Adopts a watchdog that an earlier incarnation left armed, arms it when a VM needs it, feeds it under the lease, and
 * disarms it.
 */
export function planWatchdog(turn: VmTurn): void {
  const { state, nowUs } = turn;
  const awaited = awaitedTimeouts(turn);
  const atRisk = sortedValues(state.vms).filter((each) => isAtRisk(turn, each));
  const isIdle = atRisk.length === 0 && state.instancesSeenAtUs !== null;
  // When no VM relies on the watchdog, it may be fed without a lease.
  const mayFeed = isIdle || leaseVerdict(state, nowUs) === "yes";
  noteStarving(turn, atRisk);
  if (!mayFeed) return;
  const { watchdog } = state;
  if (!state.watchdogLooked) {
    orderStep(turn, WATCHDOG_KEY, { kind: "adopt-watchdog" });
    return;
  }
  if (watchdog === null) {
    const promises = atRisk.flatMap(({ record, saved }) => [record?.watchdogUs, saved?.watchdogUs]);
    const needs = [...promises.flatMap((promise) => promise ?? []), ...awaited];
    if (needs.length === 0) forgetWatchdogTroubles(turn);
    else orderStep(turn, WATCHDOG_KEY, { kind: "arm-watchdog", timeoutUs: Math.min(...needs) });
    return;
  }
  // A watchdog that cannot be disarmed continues to be fed.
  if (isIdle && awaited.length === 0 && orderStep(turn, WATCHDOG_KEY, { kind: "disarm-watchdog" })) return;
  const dueUs = watchdog.fedAtUs + Math.floor(watchdog.timeoutUs / FEEDS_PER_TIMEOUT);
  if (nowUs < dueUs) return wakeAt(turn, dueUs);
  orderStep(turn, WATCHDOG_KEY, { kind: "feed-watchdog" });
}

/** Clears the watchdog's failures, once it is armed again or no VM needs it. */
export function forgetWatchdogTroubles({ state }: VmTurn): void {
  for (const name of Object.keys(state.troubles))
    if (name.startsWith(`${WATCHDOG_KEY}/`)) delete state.troubles[name];
}

/** Records the coming reset in advance, because nothing can be recorded afterwards. */
function noteStarving(turn: VmTurn, atRisk: readonly VmFacts[]): void {
  const { state, nowUs } = turn;
  const { watchdog } = state;
  const verdict = leaseVerdict(state, nowUs);
  // A new incarnation infers from the guarantees in the records what the previous one armed.
  const armed = watchdog?.timeoutUs ?? (state.watchdogLooked ? undefined : atRisk[0]?.record?.watchdogUs);
  const starves = verdict === "no" && atRisk.length > 0 && armed !== undefined;
  if (starves === state.starving || (!starves && verdict === "pending")) return;
  state.starving = starves;
  if (!starves) {
    const why = verdict === "yes" ? "this host has a quorum" : "no VM here needs it any more";
    turn.say("WATCHDOG_FED", `The watchdog does not reset this host: ${why}.`, {});
    return;
  }
  const vms = atRisk.map(({ vm }) => vm).join(", ");
  const seconds = Math.round(armed / 1_000_000);
  const message = `This host has no quorum, so its watchdog resets it within ${seconds} s unless it has one again. Quorate cannot cut off these VMs in another way: ${vms}.`;
  turn.say("WATCHDOG_STARVES", message, { vms: vms.replaceAll(",", "") });
}
