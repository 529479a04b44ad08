/** Pauses a VM that must not run at present, and resumes it when it may. */
import type { Reason } from "@quorate/contracts";
import { backOffUs, hasFailed, orderStep, wakeAt } from "@quorate/core-step";
import { FIRST_PLACEMENT, samePlacement } from "../placement.ts";
import { isClaimed } from "./gates.ts";
import { cancelMigration } from "./migration.ts";
import { resetStorage } from "./retire.ts";
import { instanceKey } from "./operations.ts";
import { isGateClosed, setSuspended, type VmFacts } from "./facts.ts";
import { leaseVerdict, type VmContext } from "./state.ts";
import { blocksRegistration, isJoined } from "./storage-fence.ts";
import { isGuarded } from "./watchdog.ts";
import { orderInterruption } from "./interrupt.ts";

const RESUME_FIRST_US = 200_000;
const RESUME_MOST_US = 10_000_000;

/**
 * Resumes in a fixed order: old connections are reset, the storage gate opens, the VM runs, and the network gate opens
 * last.
 */
export function resume(context: VmContext, facts: VmFacts): void {
  const { record } = facts;
  if (!isClaimed(facts) || record === null) return;
  // A new incarnation feeds the watchdog before it resumes a VM that relies on it.
  if (!isGuarded(context, record)) return;
  if (facts.storage === "dirty") return resetStorage(context, facts);
  const dueUs = resumeAtUs(facts);
  if (context.nowUs < dueUs) return wakeAt(context, dueUs);
  if (!isJoined(context.state, facts)) return;
  if (!facts.open.storage) return;
  const isArrival = facts.instance?.state === "incoming-complete";
  const again = isArrival && record.migratesPaused === true && { pausesAgain: true as const };
  orderStep(context, instanceKey(facts.vm), { kind: "resume-instance", vm: facts.vm, ...again });
}

/** The first resume is immediate. A VM that keeps pausing is resumed with exponential back-off. */
function resumeAtUs({ relapses }: VmFacts): number {
  if (relapses === null || relapses.times < 2) return 0;
  return relapses.atUs + backOffUs(RESUME_FIRST_US, RESUME_MOST_US, relapses.times - 2);
}

/**
 * Pauses a managed VM that has no confirmation under a valid lease. This waits until its gate has been closed or has
 * expired.
 */
export function suspendUnconfirmed(context: VmContext, facts: VmFacts): void {
  const { state, nowUs } = context;
  const { instance, record } = facts;
  if (instance === null || facts.confirmed !== null || !state.gatesSeen) return;
  // No master could hand the VM over to the target, so it would stay paused there.
  if (facts.runsOnUnder !== null && instance.state === "migrating") cancelMigration(context, facts);
  if (leaseVerdict(state, nowUs) === "pending" || !isGateClosed(facts, nowUs)) return;
  // It gets its record only under a lease, and the host gets no lease before this reset.
  if (instance.state === "incoming-complete" && facts.storage === "dirty")
    return resetStorage(context, facts);
  if (record === null || !samePlacement(instance.placement, record.placement)) return;
  if (isJustTaken(context, facts)) return;
  if (instance.state === "migrating") cancelMigration(context, facts);
  if (instance.state === "running") {
    const why =
      leaseVerdict(state, nowUs) === "yes"
        ? "no master has confirmed that it belongs here"
        : "this host has no lease";
    suspend(context, facts, {
      code: "VM_PAUSED_UNCONFIRMED",
      message: `${facts.vm} is being paused, because ${why}.`,
    });
  }
  if (instance.state === "paused" && facts.storage === "dirty") resetStorage(context, facts);
}

export function suspendToRegister(context: VmContext, facts: VmFacts): void {
  if (!blocksRegistration(context.state, facts)) return;
  const { vm } = facts;
  const message = `${vm} is being paused for a moment, so that this host can register with its storage again.`;
  suspend(context, facts, { code: "VM_PAUSED_TO_JOIN", message });
}

/**
 * Whether the VM was already running under libvirt when it became managed, and has no order yet. It keeps running under
 * this host's lease. That is safe because it is not gated, so no master starts it elsewhere until this host is proven
 * off.
 */
function isJustTaken({ state, nowUs }: VmContext, { vm, record, wasOut, isNewSuccessor }: VmFacts): boolean {
  if (record === null || !(isNewSuccessor === true || samePlacement(record.placement, FIRST_PLACEMENT)))
    return false;
  const isUnheld = record.started?.gated === false && !wasOut;
  return isUnheld && state.orders[vm] === undefined && leaseVerdict(state, nowUs) === "yes";
}

/**
 * Stores `suspended` before pausing, or the next incarnation would take the pause for a foreign one and never resume
 * the VM. If the write fails, the VM is paused anyway.
 */
function suspend(context: VmContext, facts: VmFacts, reason: Reason): void {
  setSuspended(facts, true);
  const isStored = facts.saved?.suspended === true || hasFailed(context.state, "records", "save-records");
  if (isStored)
    orderInterruption(context, instanceKey(facts.vm), { kind: "pause-instance", vm: facts.vm, reason });
}
