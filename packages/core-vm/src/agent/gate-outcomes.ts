/** Applies what the kernel has confirmed about the gates. */
import { fullDiskReport } from "./full-disks.ts";
import { LONGEST_VM_LEASE_US } from "@quorate/contracts";
import { count } from "@quorate/core-step";
import { renews } from "./gates.ts";
import { graceOf, graceSettledAtUs } from "./lease-grace.ts";
import type { Outcome, VmOperation } from "./operations.ts";
import { isUnprotected, type VmFacts } from "./facts.ts";
import { ENDLESS_US, factsFor, leaseVerdict, type VmContext } from "./state.ts";

/** QEMU's NBD client doubles the time between its attempts to reconnect, up to 16 s, and fails requests meanwhile. */
const RECONNECT_US = 20_000_000;

/** A close counts only where no older renewal, of this incarnation or the previous one, can reopen the gate. */
export function applyClose(context: VmContext, operation: VmOperation, vms: readonly string[]): void {
  const { state, nowUs, timing } = context;
  if (operation.startedAtUs < state.startedAtUs + timing.permitUs) return;
  for (const vm of vms) {
    const facts = state.vms[vm];
    if (facts === undefined || renews(state.operations["gates"], vm)) continue;
    // Traffic may have passed until now, through an opening by this incarnation or an unknown one by the previous
    // incarnation.
    facts.quietSinceUs = Math.max(facts.quietSinceUs, Math.min(nowUs, facts.openUntilUs));
    facts.openUntilUs = 0;
    facts.isEndless = false;
    facts.open = { network: false, storage: false };
    if (facts.storage === "in-use") facts.storage = "dirty";
  }
}

export function applyRenewed(context: VmContext, operation: VmOperation, leaseEndUs: number): void {
  const { step } = operation;
  if (step.kind !== "renew-gates" || context.nowUs >= leaseEndUs) return;
  for (const { vm, network, storage, endless, graceUs = 0 } of step.open) {
    const facts = context.state.vms[vm];
    // An overtaken renewal may have been committed before or after the close.
    if (facts === undefined || operation.overtaken) continue;
    if (facts.open.storage && facts.renewedUntilUs > 0 && !facts.isEndless)
      noteGap(context, facts, operation);
    // A guest that only tries a write again is paused again at once.
    if (network && !facts.open.network && fullDiskReport(facts).fullDisk === undefined) {
      const message = `${vm} is connected to its network and storage here.`;
      context.recordReason("VM_REACHABLE", message, { vm, storages: facts.record?.storages.join(" ") ?? "" });
    }
    // While the gate was closed, QEMU may have paused the guest on a dead connection, and the notification may be late.
    if (storage && !facts.open.storage && facts.instance?.state === "running")
      context.state.instancesStale = true;
    const isConnected = ["starting", "running", "paused"].includes(facts.instance?.state ?? "");
    if (storage && !facts.open.storage && isConnected) facts.reconnectsUntilUs = context.nowUs + RECONNECT_US;
    facts.open = { network, storage };
    facts.renewedUntilUs = leaseEndUs;
    facts.graceUs = graceUs;
    facts.isEndless = endless === true;
    if (endless === true || operation.startedAtUs < facts.endlessDueUs) continue;
    // This opening has replaced an endless or a longer one, and no such renewal can take effect after it.
    if (facts.openUntilUs === ENDLESS_US) facts.openUntilUs = leaseEndUs + graceUs;
    else if (operation.startedAtUs >= graceSettledAtUs(context.state))
      facts.openUntilUs = Math.min(
        facts.openUntilUs,
        Math.max(leaseEndUs + graceUs, longestOpeningUs(context, vm)),
      );
  }
}

/** The latest end of any opening that has been ordered under the present grace, by either thread. */
function longestOpeningUs({ state, nowUs }: VmContext, vm: string): number {
  return nowUs + state.config.tokenUs + graceOf(state, vm);
}

/** Records a gap if this renewal began after the previous opening had expired, although the lease was still valid. */
function noteGap(context: VmContext, facts: VmFacts, { startedAtUs }: VmOperation): void {
  const { vm } = facts;
  const endUs = facts.renewedUntilUs + facts.graceUs;
  if (startedAtUs < endUs) return;
  const ms = Math.round((startedAtUs - endUs + context.timing.permitUs) / 1000);
  const message = `${vm} was cut off from network and storage for about ${ms} ms, because this host was too busy to renew its lease in time.`;
  context.recordReason("VM_GATE_LATE", message, { vm, ms });
  facts.open = { network: false, storage: false };
  // The gap explains any pause for a disk error, so the VM is resumed at once, without back-off.
  facts.relapses = null;
}

const LONGEST_LEASE_US = 86_400_000_000;

/**
 * Adopts gates that are still open after a restart. No master can have given their VMs away, so the confirmation still
 * holds.
 */
export function applyGatesSeen(
  context: VmContext,
  { startedAtUs }: VmOperation,
  outcome: Outcome<"gates-seen">,
): void {
  const { state, nowUs } = context;
  const { tokenUs } = state.config;
  state.gatesSeen = true;
  const found = new Set(outcome.open.map(({ vm }) => vm));
  // A late renewal by the previous incarnation may still open a closed gate, but without a grace.
  for (const facts of Object.values(state.vms))
    if (!found.has(facts.vm) && facts.openUntilUs === state.startedAtUs + LONGEST_VM_LEASE_US)
      facts.openUntilUs = state.startedAtUs + tokenUs;
  for (const { vm, network, storage, remainingUs } of outcome.open) {
    const facts = factsFor(context.state, vm);
    if (remainingUs <= 0 || facts.storage !== "dirty" || facts.open.storage) continue;
    // An earlier incarnation with a longer token may have opened the gate for longer than the current token.
    facts.openUntilUs = Math.max(facts.openUntilUs, nowUs + remainingUs);
    facts.wasFoundOpen = storage;
    const { record } = facts;
    // An endless opening proves nothing about a lease.
    if (facts.openUntilUs === ENDLESS_US) {
      if (!isUnprotected(facts) || !storage) continue;
      facts.open = { network, storage };
      facts.storage = "in-use";
      facts.isEndless = remainingUs > LONGEST_LEASE_US;
      continue;
    }
    if (record === null || record.released !== null) continue;
    const hasGrace = storage && remainingUs > tokenUs;
    // The outcome may have been delayed past the end of the gate and of the lease under which it was open.
    const hasLapsed = startedAtUs + remainingUs <= (state.withoutLeaseAtUs ?? 0);
    if (!hasGrace && (hasLapsed || leaseVerdict(state, nowUs) !== "yes")) continue;
    facts.open = { network, storage };
    facts.storage = storage ? "in-use" : "dirty";
    count(context, "gates_adopted");
    if (hasGrace) {
      // The outcome may have been delayed, so the remaining time counts from the start of the inspection.
      Object.assign(facts, {
        renewedUntilUs: startedAtUs,
        graceUs: remainingUs,
        runsOnUnder: record.placement,
      });
      continue;
    }
    facts.renewedUntilUs = nowUs + remainingUs;
    facts.confirmed = storage ? record.placement : null;
    if (storage) facts.wasOut = false;
  }
}
