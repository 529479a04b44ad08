import type { VmId, VmOrder } from "@quorate/contracts";
import { renewalOf } from "../config.ts";
import {
  ENDLESS_US,
  factsFor,
  type GateOpening,
  isGateClosed,
  isToBegin,
  isUnprotected,
  leaseEndUs,
  leaseVerdict,
  type VmFacts,
  type VmOperation,
  type VmHostState,
  type VmTurn,
} from "./host-state.ts";
import { wantsEndless } from "./host-protection.ts";
import { samePlacement } from "./words.ts";
import { clearTrouble, count, orderStep, sortedValues, troubleOf, wakeAt } from "../turn.ts";

/** Applies expired leases and gates before anything else, so that a host that was frozen does not act on them. */
export function noteLapses(turn: VmTurn): void {
  const { state, nowUs } = turn;
  const verdict = leaseVerdict(state, nowUs);
  for (const facts of sortedValues(state.vms)) {
    const { vm } = facts;
    if (verdict === "no" && facts.confirmed !== null) {
      facts.confirmed = null;
      const why =
        state.grant?.out === true
          ? "this host was removed from the cluster"
          : "this host has lost its quorum";
      if (!isUnprotected(facts)) turn.say("VM_LEASE_LAPSED", `${vm}: ${why}.`, { vm });
    }
    if (facts.copy === null) facts.outInTerm = null;
    else if (!facts.wasOut) facts.outInTerm = state.grant?.outInTerm ?? null;
    if (state.grant?.out === true && facts.copy !== null) facts.wasOut = true;
    if (isGateClosed(facts, nowUs)) {
      facts.open = { network: false, storage: false };
      facts.quietSinceUs = Math.max(facts.quietSinceUs, facts.openUntilUs);
      if (facts.storage === "in-use") facts.storage = "dirty";
    }
  }
}

/**
 * Returns what a VM's gate should pass now. Unless the VM is unprotected, it opens only under a valid lease, with a
 * master's confirmation of the placement, for the instance of that placement, with the record on disk and all older
 * connections reset. The target of a live migration may read its storage before it has a record.
 */
function wantedOpening(state: VmHostState, facts: VmFacts, nowUs: number): GateOpening {
  const { vm, record, copy } = facts;
  const shut = { vm, network: false, storage: false };
  if (wantsEndless(state, facts)) return { vm, network: true, storage: true, endless: true };
  if (leaseVerdict(state, nowUs) !== "yes") return shut;
  const held = state.orders[vm];
  if (state.instancesSeenAtUs === null) return keepFound(facts, held?.order) ?? shut;
  if (held === undefined) return keepAdopted(facts) ?? shut;
  const { order } = held;
  if (order.kind === "destroy") return shut;
  const { placement } = order;
  if (!samePlacement(facts.confirmed, placement) || facts.storage === "dirty") return shut;
  if (mayLook(state, facts, order)) return { vm, network: false, storage: true };
  if (order.kind === "incoming" || !isClaimed(facts)) return shut;
  if (!samePlacement(record?.placement, placement)) return shut;
  if (copy === null) {
    const starts = order.kind === "run" && isToBegin(facts, placement) && nowUs >= held.notBeforeUs;
    return { vm, network: false, storage: starts };
  }
  if (!samePlacement(copy.placement, placement)) return shut;
  switch (copy.state) {
    case "paused":
      // A VM that was paused outside Quorate may be resumed without notice, so its network stays open.
      return { vm, network: copy.held === true, storage: true };
    case "starting":
    case "incoming-complete":
      return { vm, network: false, storage: true };
    case "running":
    case "migrating":
      return { vm, network: true, storage: true };
    case "incoming":
    case "moved-out":
    case "ended":
      return shut;
  }
}

/**
 * Whether a migration target may open its storage while the source still runs. A receiving QEMU opens the images but
 * does not write to them until it is resumed (ADR 17). After the migration, the access continues while the claim is
 * being stored.
 */
function mayLook(
  { operations }: VmHostState,
  { vm, copy }: VmFacts,
  { kind, placement }: Exclude<VmOrder, { kind: "destroy" }>,
): boolean {
  if (copy === null || !samePlacement(copy.placement, placement)) return false;
  if (copy.state === "incoming-complete") return kind === "incoming" || kind === "run";
  return kind === "incoming" && copy.state === "incoming" && operations[`copy:${vm}`] === undefined;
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
  const { vm, copy, confirmed } = facts;
  if (copy === null || !samePlacement(copy.placement, confirmed) || !mayStayOpen(facts)) return null;
  if (copy.state === "ended" || copy.state === "moved-out") return null;
  const running = copy.state === "running" || copy.state === "migrating" || copy.held === true;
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
export function planGates(turn: VmTurn): void {
  const { state, nowUs, timing } = turn;
  // Open gates can be adopted only together with a lease, so the inspection waits for the first grant.
  if (!state.gatesSeen && state.grant !== null) orderStep(turn, "gates-look", { kind: "inspect-gates" });
  const wanted: GateOpening[] = [];
  const close: string[] = [];
  let changed = false;
  let keptUntilUs = Number.MAX_SAFE_INTEGER;
  const renewal = state.operations["gates"];
  for (const facts of sortedValues(state.vms)) {
    const { vm } = facts;
    const opening = wantedOpening(state, facts, nowUs);
    if (opening.network || opening.storage) {
      wanted.push(opening);
      const { open } = facts;
      if (open.network !== opening.network || open.storage !== opening.storage) changed = true;
      keptUntilUs = Math.min(keptUntilUs, facts.keptUntilUs);
      continue;
    }
    if (isGateClosed(facts, nowUs)) continue;
    wakeAt(turn, facts.openUntilUs);
    // All earlier openings with an end expire within a token of the start. Until lease and gates are known, they are
    // left to expire.
    if (leaseVerdict(state, nowUs) === "pending" || !state.gatesSeen) continue;
    const waits = renewal?.overtaken === true && renews(renewal, vm);
    if (!waits) close.push(vm);
  }
  // An earlier incarnation's renewal may still take effect for as long as its permit lives.
  const trustedFromUs = state.startedAtUs + timing.permitUs;
  if (close.length > 0) {
    wakeAt(turn, trustedFromUs);
    if (orderStep(turn, "shut", { kind: "shut-gates", vms: close }) && renewal !== undefined) {
      renewal.overtaken = true;
    }
  }
  planRenewal(turn, wanted, changed, keptUntilUs);
}

function planRenewal(turn: VmTurn, wanted: GateOpening[], changed: boolean, keptUntilUs: number): void {
  const { state, nowUs, timing } = turn;
  if (wanted.length === 0) {
    // A failed renewal no longer matters when no gate should be open. Without a lease it is retained, since it may be
    // the cause.
    if (leaseVerdict(state, nowUs) === "yes") clearTrouble(state, "gates", "renew-gates");
    return;
  }
  const endUs = leaseEndUs(state);
  wakeAt(turn, endUs);
  const renewal = renewalOf(timing, endUs - nowUs, troubleOf(state, "gates", "renew-gates")?.failures);
  if (endUs - nowUs <= renewal.minimumUs) return;
  const gainUs = endUs - keptUntilUs;
  const urgent = keptUntilUs - nowUs < timing.renewUrgentBelowUs && gainUs >= renewal.gainUs / 8;
  if (!changed && gainUs < renewal.gainUs && !urgent) return;
  const step = { kind: "renew-gates" as const, open: wanted, leaseEndUs: endUs, permitUs: renewal.permitUs };
  if (!orderStep(turn, "gates", step)) return;
  count(turn, "gate_renewals");
  for (const { vm, storage, endless } of wanted) {
    const facts = factsFor(state, vm);
    // From now on the gate may be open, whatever the outcome of the renewal.
    facts.openUntilUs = Math.max(facts.openUntilUs, endless === true ? ENDLESS_US : endUs);
    if (endless === true) facts.endlessDueUs = Math.max(facts.endlessDueUs, endUs);
    if (storage) facts.storage = "in-use";
  }
}

export function renews(operation: VmOperation | undefined, vm: VmId): boolean {
  return operation?.step.kind === "renew-gates" && operation.step.open.some((opening) => opening.vm === vm);
}
