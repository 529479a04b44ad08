import type { VmId, VmOrder } from "@quorate/contracts";
import { renewalOf, clearFailure, count, orderStep, failureOf, waitsUntil, wakeAt } from "@quorate/core-step";
import type { GateOpening, VmOperation } from "./operations.ts";
import { isGateClosed, isToBegin, isUnprotected, needsReset, type VmFacts } from "./facts.ts";
import { ENDLESS_US, factsFor, leaseEndUs, leaseVerdict, type VmContext, type VmHostState } from "./state.ts";
import { wantsEndless } from "./protection.ts";
import { forgetJoins } from "./storage-fence.ts";
import { runsHandedBack, samePlacement } from "../placement.ts";
import { mayRunUnplaced } from "./unmanaged.ts";
import { graceOf, setGrace, withRestOfGrace } from "./lease-grace.ts";
import { activeVms } from "./idle.ts";

/** Applies expired leases and gates before anything else, so that a host that was frozen does not act on them. */
export function noteLapses(context: VmContext): void {
  const { state, nowUs } = context;
  const verdict = leaseVerdict(state, nowUs);
  if (verdict === "no") forgetJoins(state);
  if (verdict === "no") state.withoutLeaseAtUs = nowUs;
  // A master does not wait for a fenced host to confirm a shorter grace.
  if (state.grant?.out === true) setGrace(context, null);
  for (const facts of activeVms(state)) {
    const { vm } = facts;
    if (verdict === "no" && facts.confirmed !== null) loseConfirmation(context, facts);
    if (facts.runsOnUnder !== null) reviewRunningOn(context, facts, verdict);
    if (facts.instance !== null && !facts.destroyed) facts.hasLeftovers = true;
    // This also keeps its gate closed.
    if (mayRunUnplaced(state, vm)) facts.hasLeftovers = true;
    if (facts.instance === null) facts.outInTerm = null;
    else if (!facts.wasOut) facts.outInTerm = state.grant?.outInTerm ?? null;
    if (state.grant?.out === true && facts.instance !== null) facts.wasOut = true;
    if (isGateClosed(facts, nowUs)) {
      facts.open = { network: false, storage: false };
      facts.quietSinceUs = Math.max(facts.quietSinceUs, facts.openUntilUs);
      if (facts.storage === "in-use") facts.storage = "dirty";
    }
  }
}

function loseConfirmation(context: VmContext, facts: VmFacts): void {
  const { vm, confirmed } = facts;
  facts.confirmed = null;
  if (isUnprotected(facts)) {
    const message = `${vm} runs on, although ${whyNoLease(context.state)}: no other host starts it.`;
    if (!runsHandedBack(facts.record)) context.recordReason("VM_RUNS_WITHOUT_QUORUM", message, { vm });
    return;
  }
  facts.runsOnUnder = confirmed;
  if (!mayRunOn(context, facts)) return;
  const seconds = Math.ceil((gateEndUs(facts) - context.nowUs) / 1_000_000);
  const message = `${vm} runs on for up to ${seconds} s, although ${whyNoLease(context.state)}.`;
  context.recordReason("VM_RUNS_ON", message, { vm, seconds });
}

/** No master gives a VM away before its gate has closed, so a lease that returns by then restores the confirmation. */
function reviewRunningOn(context: VmContext, facts: VmFacts, verdict: "yes" | "no" | "pending"): void {
  const { vm } = facts;
  const mayStay = mayRunOn(context, facts);
  if (mayStay && verdict !== "yes") return wakeAt(context, gateEndUs(facts));
  if (mayStay) {
    Object.assign(facts, { confirmed: facts.runsOnUnder, wasOut: false });
    // A restarted process adopts open gates in the same way, without having lacked a lease.
    if (context.state.withoutLeaseAtUs !== undefined)
      context.recordReason("VM_LEASE_REGAINED", `${vm} was not cut off: this host has a lease again.`, {
        vm,
      });
  } else if (facts.instance !== null || facts.record?.released === null)
    context.recordReason("VM_LEASE_LAPSED", `${vm} is cut off: ${whyNoLease(context.state)}.`, { vm });
  facts.runsOnUnder = null;
}

function mayRunOn({ state, nowUs }: VmContext, facts: VmFacts): boolean {
  if (facts.graceUs === 0 || !facts.open.storage || nowUs >= gateEndUs(facts)) return false;
  if (facts.instance === null && state.instancesSeenAtUs !== null) return false;
  return openingUnderLease(state, { ...facts, confirmed: facts.runsOnUnder }, nowUs).storage;
}

function gateEndUs({ renewedUntilUs, graceUs }: VmFacts): number {
  return renewedUntilUs + graceUs;
}

/** The agent cannot tell a lost quorum from a renewal that came late on a busy host. */
function whyNoLease({ grant }: VmHostState): string {
  return grant?.out === true
    ? "this host has dropped out of the cluster"
    : "this host's lease was not renewed in time";
}

/**
 * Returns what a VM's gate should pass now. Unless the VM is unprotected, it opens only under a valid lease, with a
 * master's confirmation of the placement, for the instance of that placement, with the record on disk and all older
 * connections reset. The target of a live migration may read its storage before it has a record.
 */
export function wantedOpening(state: VmHostState, facts: VmFacts, nowUs: number): GateOpening {
  const { vm } = facts;
  if (wantsEndless(state, facts)) return { vm, network: true, storage: true, endless: true };
  if (leaseVerdict(state, nowUs) !== "yes") return { vm, network: false, storage: false };
  const opening = openingUnderLease(state, facts, nowUs);
  // The next incarnation expects a grace only of a gate that it finds open under a stored placement.
  const graceUs = opening.storage && facts.open.storage && isClaimed(facts) ? graceOf(state, vm) : 0;
  return graceUs === 0 ? opening : { ...opening, graceUs };
}

function openingUnderLease(state: VmHostState, facts: VmFacts, nowUs: number): GateOpening {
  const { vm, record, instance } = facts;
  const closed = { vm, network: false, storage: false };
  const held = state.orders[vm];
  if (state.instancesSeenAtUs === null) return keepFound(facts, held?.order) ?? closed;
  if (held === undefined) return keepAdopted(facts) ?? closed;
  const { order } = held;
  if (order.kind === "destroy") return closed;
  const { placement } = order;
  if (!samePlacement(facts.confirmed, placement) || needsReset(facts)) return closed;
  if (mayReadStorage(facts, order)) return { vm, network: false, storage: true };
  if (order.kind === "incoming" || !isClaimed(facts)) return closed;
  if (!samePlacement(record?.placement, placement)) return closed;
  if (instance === null) {
    const starts = order.kind === "run" && isToBegin(facts, placement) && nowUs >= held.notBeforeUs;
    // A stopping host starts nothing, and releases the placement once the gate is closed.
    return { vm, network: false, storage: starts && state.leaving === null };
  }
  if (!samePlacement(instance.placement, placement)) return closed;
  switch (instance.state) {
    case "paused":
      // A VM that was paused outside Quorate may be resumed without notice, so its network stays open.
      return { vm, network: instance.held === true, storage: true };
    case "starting":
    case "incoming-complete":
      return { vm, network: false, storage: true };
    case "running":
    case "migrating":
      return { vm, network: true, storage: true };
    case "incoming":
    case "moved-out":
    case "ended":
      return closed;
  }
}

/**
 * Whether a migration target may open its storage while the source still runs. A receiving QEMU opens the images but
 * does not write to them until it is resumed (ADR 97). After the migration, the access continues while the claim is
 * being stored. It begins before the target is prepared, because that may mount the storage.
 */
function mayReadStorage(
  { instance, receiveTried }: VmFacts,
  { kind, placement }: Exclude<VmOrder, { kind: "destroy" }>,
): boolean {
  if (instance === null) return kind === "incoming" && !samePlacement(receiveTried, placement);
  if (!samePlacement(instance.placement, placement)) return false;
  if (instance.state === "incoming-complete") return kind === "incoming" || kind === "run";
  return kind === "incoming" && instance.state === "incoming";
}

/**
 * Keeps a gate as it was found until the first inspection of the instances, which on a busy hypervisor takes longer
 * than a lease. This holds under the same lease and for the placement in the record, unless a master orders otherwise.
 */
function keepFound(facts: VmFacts, order: VmOrder | undefined): GateOpening | null {
  const { vm, open, confirmed } = facts;
  const isRecalled =
    order !== undefined && (order.kind === "destroy" || !samePlacement(order.placement, confirmed));
  return open.storage && mayStayOpen(facts) && !isRecalled ? { vm, ...open } : null;
}

/**
 * Keeps open a gate that was adopted after a restart. The lease has not lapsed, so the previous incarnation's
 * confirmation holds.
 */
function keepAdopted(facts: VmFacts): GateOpening | null {
  const { vm, instance, confirmed } = facts;
  if (instance === null || !samePlacement(instance.placement, confirmed) || !mayStayOpen(facts)) return null;
  if (instance.state === "ended" || instance.state === "moved-out") return null;
  const running = instance.state === "running" || instance.state === "migrating" || instance.held === true;
  return { vm, network: running, storage: true };
}

/** Whether the claimed placement is confirmed and no old storage connection is left. */
function mayStayOpen(facts: VmFacts): boolean {
  const { record, confirmed, storage } = facts;
  return isClaimed(facts) && samePlacement(confirmed, record?.placement) && storage !== "dirty";
}

/** Whether this host holds the VM's placement unreleased, both in memory and on disk. */
export function isClaimed(facts: VmFacts): boolean {
  const { record, saved } = facts;
  if (record === null || saved === null || record.released !== null || saved.released !== null) return false;
  return samePlacement(record.placement, saved.placement);
}

/** Closes the gates that must not be open, and then renews all the others in one operation. */
export function planGates(context: VmContext): void {
  const { state, nowUs, timing } = context;
  // Open gates can be adopted only together with a lease, so the inspection waits for the first grant.
  if (!state.gatesSeen && state.grant !== null) orderStep(context, "gates-look", { kind: "inspect-gates" });
  const wanted: GateOpening[] = [];
  const close: string[] = [];
  let changed = false;
  let renewedUntilUs = Number.MAX_SAFE_INTEGER;
  const renewal = state.operations["gates"];
  for (const facts of activeVms(state)) {
    const { vm } = facts;
    const opening = wantedOpening(state, facts, nowUs);
    if (opening.network || opening.storage) {
      wanted.push(withRestOfGrace(state, facts, opening));
      const { open } = facts;
      if (open.network !== opening.network || open.storage !== opening.storage) changed = true;
      renewedUntilUs = Math.min(renewedUntilUs, facts.renewedUntilUs);
      continue;
    }
    if (isGateClosed(facts, nowUs) || facts.runsOnUnder !== null) continue;
    wakeAt(context, facts.openUntilUs);
    // Until lease and gates are known, the openings of an earlier incarnation are left to expire.
    if (leaseVerdict(state, nowUs) === "pending" || !state.gatesSeen) continue;
    const waits = renewal?.overtaken === true && renews(renewal, vm);
    if (!waits) close.push(vm);
  }
  // An earlier incarnation's renewal may still take effect for as long as its permit lives.
  const trustedFromUs = state.startedAtUs + timing.permitUs;
  if (close.length > 0) {
    wakeAt(context, trustedFromUs);
    if (orderStep(context, "shut", { kind: "shut-gates", vms: close }) && renewal !== undefined) {
      renewal.overtaken = true;
    }
  }
  planRenewal(context, wanted, changed, renewedUntilUs);
  planTableCheck(context);
}

/** Only a renewal or a close notices that the tables were deleted. So while VMs run on, a close of no VM is repeated. */
function planTableCheck(context: VmContext): void {
  const { state, nowUs } = context;
  if (activeVms(state).every(({ runsOnUnder }) => runsOnUnder === null)) return;
  if (waitsUntil(context, (state.tablesCheckedAtUs ?? 0) + state.config.tokenUs / 4)) return;
  if (state.operations["gates"] !== undefined) return;
  if (orderStep(context, "shut", { kind: "shut-gates", vms: [] })) state.tablesCheckedAtUs = nowUs;
}

function planRenewal(
  context: VmContext,
  wanted: GateOpening[],
  changed: boolean,
  renewedUntilUs: number,
): void {
  const { state, nowUs, timing } = context;
  if (wanted.length === 0) {
    // A failed renewal no longer matters when no gate should be open. Without a lease it is retained, since it may be
    // the cause.
    if (leaseVerdict(state, nowUs) === "yes") clearFailure(state, "gates", "renew-gates");
    return;
  }
  const endUs = leaseEndUs(state);
  wakeAt(context, endUs);
  const renewal = renewalOf(timing, endUs - nowUs, failureOf(state, "gates", "renew-gates")?.failures);
  if (endUs - nowUs <= renewal.minimumUs) return;
  const gainUs = endUs - renewedUntilUs;
  const urgent = renewedUntilUs - nowUs < timing.renewUrgentBelowUs && gainUs >= renewal.gainUs / 8;
  if (!changed && gainUs < renewal.gainUs && !urgent) return;
  const step = { kind: "renew-gates" as const, open: wanted, leaseEndUs: endUs, permitUs: renewal.permitUs };
  if (!orderStep(context, "gates", step)) return;
  count(context, "gate_renewals");
  for (const { vm, storage, endless, graceUs = 0 } of wanted) {
    const facts = factsFor(state, vm);
    // From now on the gate may be open, whatever the outcome of the renewal.
    facts.openUntilUs = Math.max(facts.openUntilUs, endless === true ? ENDLESS_US : endUs + graceUs);
    if (endless === true) facts.endlessDueUs = Math.max(facts.endlessDueUs, endUs);
    if (storage) facts.storage = "in-use";
  }
}

export function renews(operation: VmOperation | undefined, vm: VmId): boolean {
  return operation?.step.kind === "renew-gates" && operation.step.open.some((opening) => opening.vm === vm);
}
