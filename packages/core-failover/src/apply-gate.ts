import { assertNever, type Reason } from "@quorate/contracts";
import { pushReason, type FailoverContext, emitEvent, type FailoverOperation } from "./state.ts";
import type { StepOutcome } from "./step.ts";
import { clearFailure, count, noteFailure } from "@quorate/core-step";

export function applyLoaded(context: FailoverContext, loadedFor: string): void {
  const { gate } = context.state;
  clearFailure(context.state, "gate-shut", "shut-gate");
  const lost = gate.tables === "missing";
  // The gate's state is unknown after a load, because tables that are already correct are adopted with whatever is open
  // in them.
  Object.assign(gate, {
    tables: "intact",
    loadedFor,
    open: "unknown",
    openUntilUs: 0,
    openAddresses: [],
    inspectedAtUs: null,
    suspect: false,
  });
  const message = lost
    ? "Quorate's nftables rules had been removed and were reloaded, with the gate closed."
    : "Quorate's nftables rules are loaded.";
  const code = lost ? "REPAIRED" : "LOADED";
  if (lost)
    emitEvent(context, { name: "repaired", old: "missing", new: "loaded", reason: { code, message } });
  else pushReason(context, { code, message });
}

export function applyRenewal(
  context: FailoverContext,
  key: string,
  operation: FailoverOperation,
  outcome: StepOutcome & { kind: "renewed" | "refused" },
): void {
  const { state, nowUs } = context;
  const { gate } = state;
  const { step } = operation;
  if (step.kind !== "renew-gate") return;
  if (outcome.kind === "renewed") {
    count(context, "gate_renewals");
    if (operation.overtaken) {
      // The renewal may have been committed before or after the close, so the gate's state is unknown.
      gate.open = "unknown";
      gate.readBackFor = null;
      return;
    }
    const before = gate.openAddresses;
    const wasOpen = gate.open === "open";
    gate.open = "open";
    gate.openUntilUs = outcome.leaseEndUs;
    gate.openAddresses = step.addresses;
    for (const address of step.addresses) {
      const facts = state.addresses[address];
      if (facts === undefined || (wasOpen && before.includes(address))) continue;
      facts.announce = { fromUs: nowUs, next: 0 };
      const leaseMs = Math.round((outcome.leaseEndUs - nowUs) / 1000);
      emitEvent(context, {
        name: "gate_opened",
        old: "shut",
        new: "open",
        reason: {
          code: "LEASE",
          message: `The gate of ${address} is open for as long as the master lease lasts.`,
          facts: { address, leaseMs, tookMs: (nowUs - operation.startedAtUs) / 1000 },
        },
      });
    }
    return;
  }
  count(context, "gate_refusals");
  switch (outcome.refusal) {
    case "overtaken":
    case "extended":
    case "lease-too-short":
      return;
    case "lease-passed":
      gate.open = "shut";
      gate.openAddresses = [];
      return;
    case "not-loaded":
      gate.suspect = true;
      return;
    case "permit-expired":
    case "timed-out":
    case "tool-failed":
      noteFailure(context, key, step.kind, {
        code: outcome.refusal === "tool-failed" ? "TOOL_FAILED" : "GATE_LATE",
        message: `The gate could not be opened or kept open: ${outcome.message}`,
        hint: "Check the host's load, and `nft list ruleset`. It is tried again automatically.",
      });
      return;
    default:
      assertNever(outcome.refusal);
  }
}

export function applyClose(
  context: FailoverContext,
  key: string,
  outcome: StepOutcome & { kind: "shut-confirmed" | "shut-unconfirmed" },
): void {
  const { state } = context;
  const { gate } = state;
  if (outcome.kind === "shut-unconfirmed") {
    noteFailure(context, key, "shut-gate", {
      code: "TOOL_FAILED",
      message: `The kernel did not confirm that the gate is closed: ${outcome.message}`,
      hint: "It closes automatically when the lease expires. Check `nft list ruleset`.",
    });
    return;
  }
  const was = gate.open;
  gate.open = "shut";
  gate.openAddresses = [];
  gate.readBackFor = state.closed;
  if (was === "open") {
    const reason: Reason = { code: "SHUT", message: "The gate was closed, and the kernel confirmed it." };
    emitEvent(context, { name: "gate_shut", old: was, new: "shut", reason });
  }
}

function noteTablesLost(context: FailoverContext, differences: string[]): void {
  const { gate } = context.state;
  if (gate.tables === "missing") return;
  Object.assign(gate, { tables: "missing", open: "unknown", openUntilUs: 0, openAddresses: [] });
  const reason: Reason = {
    code: "TABLES_LOST",
    message: `Another program changed Quorate's nftables rules: ${differences.join("; ")}`,
    facts: {
      remedy:
        "They are reloaded automatically. Find out what deletes them (nft flush ruleset, a firewall's reload).",
    },
  };
  pushReason(context, reason);
}

export function applyGateSeen(context: FailoverContext, outcome: StepOutcome & { kind: "gate-seen" }): void {
  const { gate } = context.state;
  gate.inspectedAtUs = context.nowUs;
  gate.suspect = false;
  if (!outcome.intact) return noteTablesLost(context, outcome.differences);
  gate.holdsRawFrames = outcome.holdsRawFrames;
  gate.openAddresses = outcome.open.map(({ address }) => address);
  gate.open = outcome.open.length === 0 ? "shut" : "open";
  gate.openUntilUs = context.nowUs + Math.max(0, ...outcome.open.map(({ remainingUs }) => remainingUs));
}
