/**
 * Most steps only renew the lease. They leave out the idle VMs, so that their cost hardly grows with the number of
 * stopped ones. Any other input, such as the periodic inspection, takes all VMs up again.
 */
import { isSameJson } from "@quorate/contracts";
import type { VmFacts } from "./facts.ts";
import type { VmHostState } from "./state.ts";

/** The VMs that are not known to be idle, sorted by name. All that have an instance, an order or an open gate are among them. */
export function activeVms({ active, vms }: Readonly<VmHostState>): VmFacts[] {
  return active.map((vm) => vms[vm] as VmFacts);
}

/** Ends a step. */
export function setIdleVmsAside(state: VmHostState, nowUs: number): void {
  state.active = state.active.filter((vm) => !isIdle(state, state.vms[vm] as VmFacts, nowUs));
}

/** Whether neither time nor the lease can change the VM's facts, or cause a step for it. */
function isIdle(state: VmHostState, facts: VmFacts, nowUs: number): boolean {
  const { vm, record } = facts;
  if (facts.instance !== null || state.orders[vm] !== undefined) return false;
  if (state.unmanagedDomains[vm] !== undefined) return false;
  if (!isSameJson(record, facts.saved) || record?.released === null || record?.unprotected !== undefined)
    return false;
  return isClosureNoted(facts, nowUs) && !hasTraceOfRun(facts);
}

function isClosureNoted({ open, openUntilUs, quietSinceUs, storage }: VmFacts, nowUs: number): boolean {
  return (
    openUntilUs <= Math.min(nowUs, quietSinceUs) && !open.network && !open.storage && storage !== "in-use"
  );
}

function hasTraceOfRun(facts: VmFacts): boolean {
  const { confirmed, joinedFor, outInTerm, migration, failure, health, backup, clockLagUs } = facts;
  const trace =
    confirmed ??
    facts.runsOnUnder ??
    joinedFor ??
    outInTerm ??
    migration ??
    failure ??
    facts.toolStart ??
    facts.diskArrival ??
    health ??
    backup ??
    clockLagUs;
  return trace !== undefined || facts.wasFoundOpen || facts.isQueued === true;
}
