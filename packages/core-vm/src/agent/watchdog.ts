import type { VmRecord } from "@quorate/contracts";
import type { VmFacts } from "./facts.ts";
import { leaseVerdict, type VmContext, WATCHDOG_KEY } from "./state.ts";
import { isGated, reliesOnWatchdog, shorterGuarantee, samePlacement } from "../placement.ts";
import { hasFailed, orderStep, sortedKeys, failureOf, wakeAt } from "@quorate/core-step";
import { mayRunUnplaced } from "./unmanaged.ts";
import { activeVms } from "./idle.ts";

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
export function guardOf(context: VmContext, record: VmRecord, gated: boolean): Guard {
  const { config, watchdog } = context.state;
  const guaranteedUs = record.watchdogUs;
  if (gated) return "unneeded";
  if (guaranteedUs === undefined && (record.storage === "local" || config.watchdogUs === null))
    return "unneeded";
  if (watchdog !== null && isBeingDisarmed(context)) return "awaited";
  if (watchdog !== null) return isShortEnough(context, guaranteedUs) ? "armed" : "missing";
  if (!isInBackOff(context, 1)) return "awaited";
  return guaranteedUs === undefined ? "unneeded" : "missing";
}

/**
 * Whether the VM's watchdog guarantee, if it has one, is honoured right now. This is checked before each start and
 * resume.
 */
export function isGuarded(context: VmContext, record: VmRecord): boolean {
  return (
    !reliesOnWatchdog(record) || (isShortEnough(context, record.watchdogUs) && !isBeingDisarmed(context))
  );
}

/**
 * Whether the watchdog repeatedly could not be adopted or armed under a valid lease, so that no guarantee is honoured
 * here.
 */
export function isWatchdogLost(context: VmContext): boolean {
  const { state, nowUs } = context;
  return (
    state.watchdog === null &&
    leaseVerdict(state, nowUs) === "yes" &&
    isInBackOff(context, LOST_AFTER_FAILURES)
  );
}

/** Whether the VM runs without its guaranteed watchdog, so that no master may rely on a reset of this host. */
export function isUnguarded({ state }: VmContext, { record, instance }: VmFacts): boolean {
  if (instance === null || record === null || !reliesOnWatchdog(record) || state.watchdog !== null)
    return false;
  return STEPS.some((step) => hasFailed(state, WATCHDOG_KEY, step));
}

const STEPS = ["adopt-watchdog", "arm-watchdog"] as const;

/** Whether adopting or arming has failed at least `failures` times in a row and is in back-off. */
function isInBackOff({ state, nowUs }: VmContext, failures: number): boolean {
  return STEPS.some((step) => {
    const failure = failureOf(state, WATCHDOG_KEY, step);
    return failure !== undefined && failure.failures >= failures && nowUs < failure.retryAtUs;
  });
}

function isShortEnough({ state: { watchdog } }: VmContext, guaranteedUs: number | undefined): boolean {
  return watchdog !== null && (guaranteedUs === undefined || watchdog.timeoutUs <= guaranteedUs);
}

function isBeingDisarmed({ state }: VmContext): boolean {
  return state.operations[WATCHDOG_KEY]?.step.kind === "disarm-watchdog";
}

/** Whether this VM runs here, or may start at any moment, with only the watchdog to stop it after the lease ends. */
function isAtRisk({ state }: VmContext, { record, saved, instance }: VmFacts): boolean {
  // A lost record may have held a watchdog guarantee that other hosts rely on.
  const isUnknown = record === null && instance !== null;
  if (isUnknown && (state.watchdog !== null || !state.watchdogChecked)) return true;
  return [record, saved].some((each) => each !== null && each.released === null && reliesOnWatchdog(each));
}

/** Any unmanaged domain may be a VM whose record was lost, but can rely only on a watchdog that was armed before that loss. */
function unmanagedAtRisk({ state }: VmContext): string[] {
  if (state.coversWatchdog || (state.watchdogChecked && state.watchdog === null)) return [];
  return sortedKeys(state.unmanagedDomains).filter(
    (name) => mayRunUnplaced(state, name) && state.vms[name]?.record == null,
  );
}

/** Returns the watchdog timeouts needed by VMs that are ordered to this host and not yet claimed. */
function awaitedTimeouts({ state }: VmContext): number[] {
  const { config, orders, vms } = state;
  return Object.values(orders).flatMap(({ order }) => {
    if (order.kind !== "run" && order.kind !== "incoming") return [];
    const own = vms[order.vm]?.record;
    if (order.kind === "run" && samePlacement(own?.placement, order.placement)) return [];
    const { record } = order;
    if (isGated(record) && record.released?.wasUngated !== true) return [];
    const configuredTimeout = record.storage === "local" ? [] : (config.watchdogUs ?? []);
    return shorterGuarantee(record.watchdogUs, own?.watchdogUs).watchdogUs ?? configuredTimeout;
  });
}

/**
 * Adopts a watchdog that an earlier incarnation left armed, arms it when a VM needs it, feeds it under the lease, and
 * disarms it.
 */
export function planWatchdog(context: VmContext): void {
  const { state, nowUs } = context;
  const awaited = awaitedTimeouts(context);
  const atRisk = activeVms(state).filter((each) => isAtRisk(context, each));
  const names = [...atRisk.map(({ vm }) => vm), ...unmanagedAtRisk(context)];
  const isIdle = names.length === 0 && state.instancesSeenAtUs !== null;
  // When no VM relies on the watchdog, it may be fed without a lease.
  const mayFeed = isIdle || leaseVerdict(state, nowUs) === "yes";
  noteStarving(context, atRisk, names);
  if (!mayFeed) return;
  const { watchdog } = state;
  if (!state.watchdogChecked) {
    orderStep(context, WATCHDOG_KEY, { kind: "adopt-watchdog" });
    return;
  }
  if (watchdog === null) {
    const guarantees = atRisk.flatMap(({ record, saved }) => [record?.watchdogUs, saved?.watchdogUs]);
    const needs = [...guarantees.flatMap((guarantee) => guarantee ?? []), ...awaited];
    if (needs.length === 0) forgetWatchdogFailures(context);
    else orderStep(context, WATCHDOG_KEY, { kind: "arm-watchdog", timeoutUs: Math.min(...needs) });
    return;
  }
  // A watchdog that cannot be disarmed continues to be fed.
  if (isIdle && awaited.length === 0 && orderStep(context, WATCHDOG_KEY, { kind: "disarm-watchdog" })) return;
  const dueUs = watchdog.fedAtUs + Math.floor(watchdog.timeoutUs / FEEDS_PER_TIMEOUT);
  if (nowUs < dueUs) return wakeAt(context, dueUs);
  orderStep(context, WATCHDOG_KEY, { kind: "feed-watchdog" });
}

/** Clears the watchdog's failures, once it is armed again or no VM needs it. */
export function forgetWatchdogFailures({ state }: VmContext): void {
  for (const name of Object.keys(state.failedSteps))
    if (name.startsWith(`${WATCHDOG_KEY}/`)) delete state.failedSteps[name];
}

/** Records the coming reset in advance, because nothing can be recorded afterwards. */
function noteStarving(context: VmContext, atRisk: readonly VmFacts[], names: readonly string[]): void {
  const { state, nowUs } = context;
  const { watchdog } = state;
  const verdict = leaseVerdict(state, nowUs);
  // A new incarnation infers from the guarantees in the records what the previous one armed.
  const armed = watchdog?.timeoutUs ?? (state.watchdogChecked ? undefined : atRisk[0]?.record?.watchdogUs);
  const starves = verdict === "no" && names.length > 0 && armed !== undefined;
  if (starves === state.starving || (!starves && verdict === "pending")) return;
  state.starving = starves;
  if (!starves) {
    const why = verdict === "yes" ? "this host has a quorum" : "no VM here needs it any more";
    context.recordReason("WATCHDOG_FED", `The watchdog will not reset this host: ${why}.`, {});
    return;
  }
  const vms = names.join(", ");
  const seconds = Math.round(armed / 1_000_000);
  const message = `This host has no quorum, so its watchdog resets it within ${seconds} s unless the quorum returns. Quorate has no other way to fence these VMs: ${vms}.`;
  context.recordReason("WATCHDOG_STARVES", message, { vms: vms.replaceAll(",", "") });
}
