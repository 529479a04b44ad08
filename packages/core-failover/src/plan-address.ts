import { announceAfterUs } from "./announcing.ts";
import type { Verdict } from "./grant.ts";
import { gateNow, mayTakeDown, isOpenFor, isUnguarded } from "./plan-gate.ts";
import {
  type AddressFacts,
  addressKey,
  ipsKey,
  isConfigured,
  isPollDue,
  sortedAddresses,
  type FailoverContext,
} from "./state.ts";
import { clearFailure, hasFailed, orderStep, sortedKeys, waitsUntil, wakeAt } from "@quorate/core-step";

export function planAddresses(context: FailoverContext, verdict: Verdict): void {
  planCarriers(context, verdict);
  planWatch(context, verdict);
  for (const facts of sortedAddresses(context.state)) {
    if (isUnguarded(context.state) && facts.seen !== "absent" && facts.seen !== "unknown") {
      remove(context, facts);
      continue;
    }
    if (isPollDue(context, facts.inspectedAtUs, context.timing.inspectLinkUs) || facts.stale)
      inspect(context, facts);
    switch (verdict.kind) {
      case "hold":
        if (isConfigured(context.state, facts.ip.address)) planHeld(context, facts, verdict);
        else planGone(context, facts);
        break;
      case "release":
        if (verdict.standing && facts.seen === "absent" && isConfigured(context.state, facts.ip.address))
          planCandidacy(context, facts);
        else planReleased(context, facts);
        break;
      case "pending":
        break;
    }
  }
}

function inspect(context: FailoverContext, facts: AddressFacts): void {
  if (orderStep(context, addressKey(facts.ip.address), { kind: "inspect-address", ip: facts.ip }))
    facts.stale = false;
}

function remove(context: FailoverContext, facts: AddressFacts): void {
  orderStep(context, addressKey(facts.ip.address), { kind: "remove-address", ip: facts.ip });
}

function planCarriers(context: FailoverContext, verdict: Verdict): void {
  const { state, timing } = context;
  const used = sortedAddresses(state).map(({ ip }) => ip.device);
  for (const device of sortedKeys(state.carriers)) {
    const facts = state.carriers[device];
    if (facts === undefined) continue;
    if (!used.includes(device)) {
      delete state.carriers[device];
      continue;
    }
    const periodUs = verdict.kind === "hold" ? timing.inspectCarrierHeldUs : timing.inspectLinkUs;
    if (facts.stale || isPollDue(context, facts.inspectedAtUs, periodUs)) {
      if (orderStep(context, `carrier:${device}`, { kind: "inspect-carrier", device })) facts.stale = false;
    }
  }
}

/** Listens for other computers' claims to the addresses, but only while this node is master. */
function planWatch(context: FailoverContext, verdict: Verdict): void {
  const { state } = context;
  if (verdict.kind === "pending") return;
  const ips = verdict.kind === "hold" ? state.config.clusterIps : [];
  if (state.watching !== ipsKey(ips) || hasFailed(state, "watch", "watch-claims"))
    orderStep(context, "watch", { kind: "watch-claims", ips: [...ips] });
}

function planHeld(context: FailoverContext, facts: AddressFacts, verdict: Verdict & { kind: "hold" }): void {
  const { state, nowUs, timing } = context;
  const { ip } = facts;
  clearFailure(state, addressKey(ip.address), "remove-address");
  if (!facts.taken) {
    // Only an earlier incarnation of this process can have opened the gate, so an address that is present behind it is
    // adopted.
    if (facts.seen === "present" && isOpenFor(state, ip.address, nowUs)) {
      facts.taken = true;
      context.recordReason("ADOPTED", `${ip.address} was already in use on this node and stays.`);
    } else {
      planProbe(context, facts);
      // While the gate's state is unknown the address stays, because an earlier incarnation may have left it in
      // service.
      const isForeign = facts.foreign?.onProbe === true && facts.seen === "present";
      if (isForeign && gateNow(state, nowUs) !== "unknown") remove(context, facts);
      return;
    }
  }
  if (state.gate.tables !== "intact" || !isLockSettled(context, verdict)) return;
  if (state.carriers[ip.device]?.seen === "missing") return;
  switch (facts.seen) {
    case "unknown":
      return;
    case "wrong":
      return remove(context, facts);
    case "absent":
      // The address was removed while another computer claims it, or it was adopted without a probe. It is probed for
      // as in a first takeover.
      if (facts.foreign !== null || facts.probedAtUs === null) {
        facts.taken = false;
        return planProbe(context, facts);
      }
      orderStep(context, addressKey(ip.address), {
        kind: "add-address",
        ip,
        validSeconds: timing.validSeconds,
      });
      return;
    case "present":
      planLifetime(context, facts);
      planAnnounce(context, facts);
  }
}

function planLifetime(context: FailoverContext, { ip, validUntilUs }: AddressFacts): void {
  const { timing } = context;
  const refreshAtUs = validUntilUs === null ? 0 : validUntilUs - timing.refreshBelowUs;
  if (refreshAtUs > context.nowUs) return wakeAt(context, refreshAtUs);
  orderStep(context, addressKey(ip.address), {
    kind: "refresh-address",
    ip,
    validSeconds: timing.validSeconds,
  });
}

function planAnnounce(context: FailoverContext, facts: AddressFacts): void {
  const { state, nowUs, timing } = context;
  if (!isOpenFor(state, facts.ip.address, nowUs)) return;
  // An earlier incarnation may have opened the gate and died before it announced the address.
  facts.announce ??= { fromUs: nowUs, next: 0 };
  const dueAtUs = facts.announce.fromUs + announceAfterUs(timing, facts.announce.next);
  if (dueAtUs > nowUs) return wakeAt(context, dueAtUs);
  if (orderStep(context, `announce:${facts.ip.address}`, { kind: "announce", ip: facts.ip }))
    facts.announce.next += 1;
}

function planProbe(context: FailoverContext, { ip, seen, probedAtUs, foreign }: AddressFacts): void {
  const { state, timing } = context;
  if (state.carriers[ip.device]?.seen === "missing") return;
  // The probe waits for the first inspections, because an earlier incarnation may have left the address in service.
  if (seen === "unknown" || (state.gate.tables === "intact" && state.gate.open === "unknown")) return;
  const wasAnswered = probedAtUs !== null && foreign?.onProbe === true;
  if (wasAnswered && waitsUntil(context, probedAtUs + timing.probeAgainUs)) return;
  orderStep(context, `probe:${ip.address}`, { kind: "probe-address", ip, waitUs: timing.probeWaitUs });
}

/**
 * The lock file is written before the address is added. If that fails, the failure is reported and the address is added
 * anyway.
 */
function isLockSettled(context: FailoverContext, verdict: Verdict & { kind: "hold" }): boolean {
  if (!verdict.armed) return true;
  const { state } = context;
  const { seen } = state.files.lock;
  if (seen?.kind === "foreign") return true;
  if (seen?.kind === "ours" && seen.node === state.config.nodeId) return true;
  return hasFailed(state, "lock", "write-file") || hasFailed(state, "lock", "inspect-file");
}

function forget(context: FailoverContext, facts: AddressFacts): void {
  facts.taken = false;
  facts.lost = false;
  facts.announce = null;
  facts.probedAtUs = null;
  const key = addressKey(facts.ip.address);
  for (const kind of ["add-address", "refresh-address"] as const) clearFailure(context.state, key, kind);
  clearFailure(context.state, `probe:${facts.ip.address}`, "probe-address");
  clearFailure(context.state, `announce:${facts.ip.address}`, "announce");
}

/** Probes during the election. The probe takes about as long as the votes, so it adds no delay to the takeover. */
function planCandidacy(context: FailoverContext, facts: AddressFacts): void {
  if (facts.probedAtUs === null) planProbe(context, facts);
}

/** The gate comes first: an address is removed only after the gate is closed or closing it has failed. */
function planReleased(context: FailoverContext, facts: AddressFacts): void {
  forget(context, facts);
  if (facts.seen !== "present" && facts.seen !== "wrong") return dropIfForgotten(context, facts);
  if (mayTakeDown(context.state, context.nowUs)) remove(context, facts);
}

/** Removes an address that is no longer configured while others still are. The next renewal closes its gate first. */
function planGone(context: FailoverContext, facts: AddressFacts): void {
  forget(context, facts);
  if (facts.seen === "absent") return dropIfForgotten(context, facts);
  if (!context.state.gate.openAddresses.includes(facts.ip.address)) remove(context, facts);
}

function dropIfForgotten(context: FailoverContext, facts: AddressFacts): void {
  const { state } = context;
  const { address } = facts.ip;
  if (facts.seen !== "absent" || isConfigured(state, address)) return;
  const busy = [addressKey(address), `probe:${address}`, `announce:${address}`];
  if (busy.some((key) => state.operations[key] !== undefined)) return;
  delete state.addresses[address];
}
