import { renewalOf, clearFailure, isEmpty, orderStep, failureOf, wakeAt } from "@quorate/core-step";
import type { Verdict } from "./grant.ts";
import {
  type AddressFacts,
  addressKey,
  type FailoverState,
  type GateFacts,
  guardedIps,
  ipsKey,
  isConfigured,
  isPollDue,
  sortedAddresses,
  type FailoverContext,
  pushReason,
  emitEvent,
} from "./state.ts";
import { compareGrantNames } from "./step.ts";

/** Returns the gate's state at `nowUs`. An opening whose end has passed has been closed by the kernel. */
export function gateNow(state: FailoverState, nowUs: number): "unknown" | "shut" | "open" {
  if (isEmpty(state.addresses)) return "shut";
  if (state.gate.tables !== "intact") return "unknown";
  const lapsed = state.gate.open === "open" && nowUs > state.gate.openUntilUs;
  if (lapsed && nowUs <= state.gate.extendedUntilUs) return "unknown";
  const known = lapsed ? "shut" : state.gate.open;
  // A renewal in flight may already have been committed.
  const operation = state.operations["gate"];
  const settled = operation?.overtaken === true && state.operations["gate-shut"] === undefined;
  if (known === "shut" && operation?.step.kind === "renew-gate" && !settled) return "unknown";
  return known;
}

export function isOpenFor(state: FailoverState, address: string, nowUs: number): boolean {
  return gateNow(state, nowUs) === "open" && state.gate.openAddresses.includes(address);
}

/**
 * Whether the tables are not intact and loading them has failed, so that no gate guards an address on the interface.
 */
export function isUnguarded(state: FailoverState): boolean {
  return state.gate.tables !== "intact" && failureOf(state, "gate", "load-gate") !== undefined;
}

/** Whether the address and the service may be taken down: the gate is closed, or loading or closing it has failed. */
export function mayTakeDown(state: FailoverState, nowUs: number): boolean {
  return (
    gateNow(state, nowUs) === "shut" ||
    isUnguarded(state) ||
    failureOf(state, "gate-shut", "shut-gate") !== undefined
  );
}

export function planGate(context: FailoverContext, verdict: Verdict): void {
  const { state, timing } = context;
  const { gate } = state;
  noteLapse(context, verdict);
  planPersistClosed(context);

  const ips = guardedIps(state);
  if (ips.length === 0) {
    // Without addresses there is no gate, so a close is confirmed as soon as it is persisted.
    gate.readBackFor = state.closed;
    if (gate.loadedFor !== "") orderStep(context, "gate", { kind: "load-gate", ips });
    confirmClose(context);
    return;
  }
  if (gate.suspect) {
    orderStep(context, "gate", { kind: "inspect-gate" });
    if (verdict.kind === "release") planClose(context);
    return;
  }
  if (gate.tables !== "intact" || gate.loadedFor !== ipsKey(ips)) {
    orderStep(context, "gate", { kind: "load-gate", ips });
    if (gate.tables !== "intact") return;
  }
  switch (verdict.kind) {
    case "release":
      planClose(context);
      // A failed renewal no longer matters once the role is released.
      clearFailure(state, "gate", "renew-gate");
      if (verdict.standing) planPrepared(context);
      else clearFailure(state, "gate", "prepare-gate");
      break;
    case "hold":
      // An earlier failure to close must not let the next release skip its wait for the gate.
      clearFailure(state, "gate-shut", "shut-gate");
      // If no permit could be prepared, the renewal creates one itself and reports its own failure.
      clearFailure(state, "gate", "prepare-gate");
      planRenew(context, verdict.leaseEndUs);
      break;
    case "pending":
      break;
  }
  confirmClose(context);
  if (isPollDue(context, gate.inspectedAtUs, timing.inspectGateUs))
    orderStep(context, "gate", { kind: "inspect-gate" });
  if (gate.open === "open") wakeAt(context, closesByUs(gate) + 1);
}

function closesByUs({ openUntilUs, extendedUntilUs }: GateFacts): number {
  return Math.max(openUntilUs, extendedUntilUs);
}

function noteLapse(context: FailoverContext, verdict: Verdict): void {
  const { gate } = context.state;
  if (gate.open !== "open" || context.nowUs <= closesByUs(gate) || gate.tables !== "intact") return;
  gate.open = "shut";
  gate.openAddresses = [];
  const message =
    verdict.kind === "release"
      ? "The lease expired, and the kernel closed the gate automatically."
      : "The gate was not renewed in time, and the kernel closed it automatically.";
  emitEvent(context, {
    name: "gate_shut",
    old: "open",
    new: "shut",
    reason: { code: "LEASE_LAPSED", message },
  });
}

function planPersistClosed(context: FailoverContext): void {
  const { closed, closedPersisted } = context.state;
  if (closed !== null && compareGrantNames(closedPersisted, closed) < 0) {
    orderStep(context, "closed", { kind: "persist-closed", closed });
  }
}

/** A close is confirmed once it is persisted and the gate has since been read back from the kernel as closed. */
function confirmClose(context: FailoverContext): void {
  const { state } = context;
  const { closed, closedPersisted, gate, shutConfirmed: closeConfirmed } = state;
  if (closed === null || compareGrantNames(closeConfirmed, closed) >= 0) return;
  if (compareGrantNames(closedPersisted, closed) < 0 || compareGrantNames(gate.readBackFor, closed) < 0)
    return;
  state.shutConfirmed = closed;
  pushReason(context, {
    code: "SHUT_CONFIRMED",
    message: "The kernel confirmed that the gate is closed. It stays closed even after a restart.",
    facts: { ...closed },
  });
}

function planClose(context: FailoverContext): void {
  const { state, nowUs } = context;
  const confirmWanted = state.closed !== null && compareGrantNames(state.gate.readBackFor, state.closed) < 0;
  if (gateNow(state, nowUs) === "shut" && !confirmWanted) return;
  if (!orderStep(context, "gate-shut", { kind: "shut-gate" })) return;
  const operation = state.operations["gate"];
  if (operation !== undefined) operation.overtaken = true;
}

/**
 * Creates a permit during the election, which takes about as long as a permit lives. If it expires, the renewal creates
 * another.
 */
function planPrepared(context: FailoverContext): void {
  const { state, nowUs, timing } = context;
  const { claim, operations } = state;
  if (claim === null || claim.prepared || operations["gate-shut"] !== undefined) return;
  if (gateNow(state, nowUs) !== "shut") return;
  claim.prepared = orderStep(context, "gate", { kind: "prepare-gate", permitUs: timing.permitUs });
}

function planRenew(context: FailoverContext, leaseEndUs: number): void {
  const { state, nowUs, timing } = context;
  const { gate } = state;
  // A close in flight must finish first, or it could close what this renewal opens.
  if (state.operations["gate-shut"] !== undefined) return;
  const mine = sortedAddresses(state).filter(
    (facts) =>
      facts.taken &&
      isConfigured(state, facts.ip.address) &&
      // The gate opens while the address is being added, not afterwards. Without the address it passes nothing
      // unintended.
      (facts.seen === "present" || isBeingPutOn(state, facts) || isOpenFor(state, facts.ip.address, nowUs)),
  );
  const addresses = mine.map(({ ip }) => ip.address);
  const foreignOpen = gate.openAddresses.filter((address) => !addresses.includes(address));
  const known = gateNow(state, nowUs);
  if (addresses.length === 0) {
    const leftOpen = known === "open" && foreignOpen.some((address) => !canAdopt(state, address));
    if (leftOpen) planClose(context);
    return;
  }
  const renewal = renewalOf(timing, leaseEndUs - nowUs, failureOf(state, "gate", "renew-gate")?.failures);
  // A shorter lease cannot open the gate, because the permit and the kernel's ticks use it up.
  if (leaseEndUs - nowUs <= renewal.minimumUs) return;
  const gainUs = leaseEndUs - gate.openUntilUs;
  const wanted =
    known !== "open" ||
    foreignOpen.length > 0 ||
    addresses.some((address) => !gate.openAddresses.includes(address)) ||
    gainUs >= renewal.gainUs ||
    (gate.openUntilUs - nowUs < timing.renewUrgentBelowUs && gainUs >= renewal.gainUs / 8);
  if (!wanted) {
    if (gainUs >= renewal.gainUs / 8) wakeAt(context, gate.openUntilUs - timing.renewUrgentBelowUs + 1);
    return;
  }
  orderStep(context, "gate", { kind: "renew-gate", addresses, leaseEndUs, permitUs: renewal.permitUs });
}

/**
 * Whether the address is being added or about to be, as while the lock file is written. False after adding it has
 * failed.
 */
function isBeingPutOn(state: FailoverState, { ip, seen, foreign }: AddressFacts): boolean {
  return (
    seen === "absent" &&
    foreign === null &&
    failureOf(state, addressKey(ip.address), "add-address") === undefined
  );
}

/**
 * Whether an address whose gate was found open after a restart is probably still in service here: it is configured, and
 * is present or not yet inspected.
 */
function canAdopt(state: FailoverState, address: string): boolean {
  const facts = state.addresses[address];
  return isConfigured(state, address) && (facts?.seen === "unknown" || facts?.seen === "present");
}
