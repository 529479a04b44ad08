import { renewalOf } from "./config.ts";
import type { Verdict } from "./grant.ts";
import {
  type AddressFacts,
  addressKey,
  type FailoverState,
  guardedIps,
  ipsKey,
  isConfigured,
  lookDue,
  sortedAddresses,
  type Turn,
  note,
  tell,
} from "./state.ts";
import { compareGrantNames } from "./step.ts";
import { clearTrouble, isEmpty, orderStep, troubleOf, wakeAt } from "./turn.ts";

/** The gate as it must be by now: what was open until the past has been shut by the kernel. */
export function gateNow(state: FailoverState, nowUs: number): "unknown" | "shut" | "open" {
  if (isEmpty(state.addresses)) return "shut";
  if (state.gate.tables !== "intact") return "unknown";
  const lapsed = state.gate.open === "open" && nowUs > state.gate.openUntilUs;
  const known = lapsed ? "shut" : state.gate.open;
  // An opening under way may have been committed already.
  const operation = state.operations["gate"];
  const settled = operation?.overtaken === true && state.operations["gate-shut"] === undefined;
  if (known === "shut" && operation?.step.kind === "renew-gate" && !settled) return "unknown";
  return known;
}

export function isOpenFor(state: FailoverState, address: string, nowUs: number): boolean {
  return gateNow(state, nowUs) === "open" && state.gate.openAddresses.includes(address);
}

/** The tables are not there and could not be put there: whatever is on the interface is unguarded. */
export function isUnguarded(state: FailoverState): boolean {
  return state.gate.tables !== "intact" && troubleOf(state, "gate", "load-gate") !== undefined;
}

/** Whether everything behind the gate may be taken down: it is shut, or shutting it has failed. */
export function isGateOutOfTheWay(state: FailoverState, nowUs: number): boolean {
  return (
    gateNow(state, nowUs) === "shut" ||
    isUnguarded(state) ||
    troubleOf(state, "gate-shut", "shut-gate") !== undefined
  );
}

export function planGate(turn: Turn, verdict: Verdict): void {
  const { state, timing } = turn;
  const { gate } = state;
  noteLapse(turn, verdict);
  planPersistClosed(turn);

  const ips = guardedIps(state);
  if (ips.length === 0) {
    // Nothing to hold: a close is true as soon as it is written down.
    gate.readBackFor = state.closed;
    if (gate.loadedFor !== "") orderStep(turn, "gate", { kind: "load-gate", ips });
    confirmClose(turn);
    return;
  }
  if (gate.suspect) {
    orderStep(turn, "gate", { kind: "inspect-gate" });
    if (verdict.kind === "release") planClose(turn);
    return;
  }
  if (gate.tables !== "intact" || gate.loadedFor !== ipsKey(ips)) {
    orderStep(turn, "gate", { kind: "load-gate", ips });
    if (gate.tables !== "intact") return;
  }
  switch (verdict.kind) {
    case "release":
      planClose(turn);
      // Nobody asks any more whether it could be opened.
      clearTrouble(state, "gate", "renew-gate");
      if (verdict.standing) planPrepared(turn);
      else clearTrouble(state, "gate", "prepare-gate");
      break;
    case "hold":
      // A shut that failed before says nothing about the next one.
      clearTrouble(state, "gate-shut", "shut-gate");
      // What could not be made ahead is made now, or fails again by that name.
      clearTrouble(state, "gate", "prepare-gate");
      planRenew(turn, verdict.leaseEndUs);
      break;
    case "pending":
      break;
  }
  confirmClose(turn);
  if (lookDue(turn, gate.inspectedAtUs, timing.inspectGateUs))
    orderStep(turn, "gate", { kind: "inspect-gate" });
  if (gate.open === "open") wakeAt(turn, gate.openUntilUs + 1);
}

function noteLapse(turn: Turn, verdict: Verdict): void {
  const { gate } = turn.state;
  if (gate.open !== "open" || turn.nowUs <= gate.openUntilUs || gate.tables !== "intact") return;
  gate.open = "shut";
  gate.openAddresses = [];
  const message =
    verdict.kind === "release"
      ? "The lease expired, and the kernel closed the gate automatically."
      : "The gate was not renewed in time, and the kernel closed it automatically.";
  tell(turn, { name: "gate_shut", old: "open", new: "shut", reason: { code: "LEASE_LAPSED", message } });
}

function planPersistClosed(turn: Turn): void {
  const { closed, closedPersisted } = turn.state;
  if (closed !== null && compareGrantNames(closedPersisted, closed) < 0) {
    orderStep(turn, "closed", { kind: "persist-closed", closed });
  }
}

/** A close is confirmed when it is written down and the kernel was read back as shut since. */
function confirmClose(turn: Turn): void {
  const { state } = turn;
  const { closed, closedPersisted, gate, shutConfirmed: closeConfirmed } = state;
  if (closed === null || compareGrantNames(closeConfirmed, closed) >= 0) return;
  if (compareGrantNames(closedPersisted, closed) < 0 || compareGrantNames(gate.readBackFor, closed) < 0)
    return;
  state.shutConfirmed = closed;
  note(turn, {
    code: "SHUT_CONFIRMED",
    message: "The kernel confirmed that the gate is closed. It stays closed even after a restart.",
    facts: { ...closed },
  });
}

function planClose(turn: Turn): void {
  const { state, nowUs } = turn;
  const confirmWanted = state.closed !== null && compareGrantNames(state.gate.readBackFor, state.closed) < 0;
  if (gateNow(state, nowUs) === "shut" && !confirmWanted) return;
  if (!orderStep(turn, "gate-shut", { kind: "shut-gate" })) return;
  const operation = state.operations["gate"];
  if (operation !== undefined) operation.overtaken = true;
}

/** The votes take about as long as a permit lives. What comes too late costs nothing: then another one is made. */
function planPrepared(turn: Turn): void {
  const { state, nowUs, timing } = turn;
  const { claim, operations } = state;
  if (claim === null || claim.prepared || operations["gate-shut"] !== undefined) return;
  if (gateNow(state, nowUs) !== "shut") return;
  claim.prepared = orderStep(turn, "gate", { kind: "prepare-gate", permitUs: timing.permitUs });
}

function planRenew(turn: Turn, leaseEndUs: number): void {
  const { state, nowUs, timing } = turn;
  const { gate } = state;
  // A shut under way goes first, or it could shut what this opens.
  if (state.operations["gate-shut"] !== undefined) return;
  const mine = sortedAddresses(state).filter(
    (facts) =>
      facts.taken &&
      isConfigured(state, facts.ip.address) &&
      // While it is put on, not after: an open gate without the address lets nothing through that was not meant.
      (facts.seen === "present" || isBeingPutOn(state, facts) || isOpenFor(state, facts.ip.address, nowUs)),
  );
  const addresses = mine.map(({ ip }) => ip.address);
  const foreignOpen = gate.openAddresses.filter((address) => !addresses.includes(address));
  const known = gateNow(state, nowUs);
  if (addresses.length === 0) {
    const leftOpen = known === "open" && foreignOpen.some((address) => !canAdopt(state, address));
    if (leftOpen) planClose(turn);
    return;
  }
  const renewal = renewalOf(timing, leaseEndUs - nowUs, troubleOf(state, "gate", "renew-gate")?.failures);
  // Shorter leases cannot be opened: the permit and the kernel's ticks use them up.
  if (leaseEndUs - nowUs <= renewal.minimumUs) return;
  const gainUs = leaseEndUs - gate.openUntilUs;
  const wanted =
    known !== "open" ||
    foreignOpen.length > 0 ||
    addresses.some((address) => !gate.openAddresses.includes(address)) ||
    gainUs >= renewal.gainUs ||
    (gate.openUntilUs - nowUs < timing.renewUrgentBelowUs && gainUs >= renewal.gainUs / 8);
  if (!wanted) {
    if (gainUs >= renewal.gainUs / 8) wakeAt(turn, gate.openUntilUs - timing.renewUrgentBelowUs + 1);
    return;
  }
  orderStep(turn, "gate", { kind: "renew-gate", addresses, leaseEndUs, permitUs: renewal.permitUs });
}

/** Also while its lock file is being written; not where it could not be put on. */
function isBeingPutOn(state: FailoverState, { ip, seen, foreign }: AddressFacts): boolean {
  return (
    seen === "absent" &&
    foreign === null &&
    troubleOf(state, addressKey(ip.address), "add-address") === undefined
  );
}

/** Found open after a restart, before we have looked at the interface: ours, most likely. */
function canAdopt(state: FailoverState, address: string): boolean {
  const facts = state.addresses[address];
  return isConfigured(state, address) && (facts?.seen === "unknown" || facts?.seen === "present");
}
