import { announceAfterUs } from "./announcing.ts";
import type { Verdict } from "./grant.ts";
import { gateNow, isGateOutOfTheWay, isOpenFor, isUnguarded } from "./plan-gate.ts";
import {
  type AddressFacts,
  addressKey,
  ipsKey,
  isConfigured,
  lookDue,
  sortedAddresses,
  type Turn,
} from "./state.ts";
import { clearTrouble, hasFailed, orderStep, sortedKeys, waitsUntil, wakeAt } from "./turn.ts";

export function planAddresses(turn: Turn, verdict: Verdict): void {
  planCarriers(turn, verdict);
  planWatch(turn, verdict);
  for (const facts of sortedAddresses(turn.state)) {
    if (isUnguarded(turn.state) && facts.seen !== "absent" && facts.seen !== "unknown") {
      remove(turn, facts);
      continue;
    }
    if (lookDue(turn, facts.inspectedAtUs, turn.timing.inspectLinkUs) || facts.stale) look(turn, facts);
    switch (verdict.kind) {
      case "hold":
        if (isConfigured(turn.state, facts.ip.address)) planHeld(turn, facts, verdict);
        else planGone(turn, facts);
        break;
      case "release":
        if (verdict.standing && facts.seen === "absent" && isConfigured(turn.state, facts.ip.address))
          planStanding(turn, facts);
        else planReleased(turn, facts);
        break;
      case "pending":
        break;
    }
  }
}

function look(turn: Turn, facts: AddressFacts): void {
  if (orderStep(turn, addressKey(facts.ip.address), { kind: "inspect-address", ip: facts.ip }))
    facts.stale = false;
}

function remove(turn: Turn, facts: AddressFacts): void {
  orderStep(turn, addressKey(facts.ip.address), { kind: "remove-address", ip: facts.ip });
}

function planCarriers(turn: Turn, verdict: Verdict): void {
  const { state, timing } = turn;
  const used = sortedAddresses(state).map(({ ip }) => ip.device);
  for (const device of sortedKeys(state.carriers)) {
    const facts = state.carriers[device];
    if (facts === undefined) continue;
    if (!used.includes(device)) {
      delete state.carriers[device];
      continue;
    }
    const periodUs = verdict.kind === "hold" ? timing.inspectCarrierHeldUs : timing.inspectLinkUs;
    if (facts.stale || lookDue(turn, facts.inspectedAtUs, periodUs)) {
      if (orderStep(turn, `carrier:${device}`, { kind: "inspect-carrier", device })) facts.stale = false;
    }
  }
}

/** Listens for other computers' claims to the addresses, but only while this node is master. */
function planWatch(turn: Turn, verdict: Verdict): void {
  const { state } = turn;
  if (verdict.kind === "pending") return;
  const ips = verdict.kind === "hold" ? state.config.clusterIps : [];
  if (state.watching !== ipsKey(ips)) orderStep(turn, "watch", { kind: "watch-claims", ips: [...ips] });
}

function planHeld(turn: Turn, facts: AddressFacts, verdict: Verdict & { kind: "hold" }): void {
  const { state, nowUs, timing } = turn;
  const { ip } = facts;
  clearTrouble(state, addressKey(ip.address), "remove-address");
  if (!facts.taken) {
    // Only an earlier incarnation of this process can have opened the gate, so an address that is present behind it is
    // adopted.
    if (facts.seen === "present" && isOpenFor(state, ip.address, nowUs)) {
      facts.taken = true;
      turn.say("ADOPTED", `${ip.address} was already in use on this node and stays.`);
    } else {
      planProbe(turn, facts);
      // While the gate's state is unknown the address stays, because an earlier incarnation may have left it in
      // service.
      const isForeign = facts.foreign?.onProbe === true && facts.seen === "present";
      if (isForeign && gateNow(state, nowUs) !== "unknown") remove(turn, facts);
      return;
    }
  }
  if (state.gate.tables !== "intact" || !isLockSettled(turn, verdict)) return;
  if (state.carriers[ip.device]?.seen === "missing") return;
  switch (facts.seen) {
    case "unknown":
      return;
    case "wrong":
      return remove(turn, facts);
    case "absent":
      // The address was removed while another computer claims it, or it was adopted without a probe. It is probed for
      // as in a first takeover.
      if (facts.foreign !== null || facts.probedAtUs === null) {
        facts.taken = false;
        return planProbe(turn, facts);
      }
      orderStep(turn, addressKey(ip.address), { kind: "add-address", ip, validSeconds: timing.validSeconds });
      return;
    case "present":
      planLifetime(turn, facts);
      planAnnounce(turn, facts);
  }
}

function planLifetime(turn: Turn, { ip, validUntilUs }: AddressFacts): void {
  const { timing } = turn;
  const refreshAtUs = validUntilUs === null ? 0 : validUntilUs - timing.refreshBelowUs;
  if (refreshAtUs > turn.nowUs) return wakeAt(turn, refreshAtUs);
  orderStep(turn, addressKey(ip.address), { kind: "refresh-address", ip, validSeconds: timing.validSeconds });
}

function planAnnounce(turn: Turn, facts: AddressFacts): void {
  const { state, nowUs, timing } = turn;
  if (!isOpenFor(state, facts.ip.address, nowUs)) return;
  // An earlier incarnation may have opened the gate and died before it announced the address.
  facts.announce ??= { fromUs: nowUs, next: 0 };
  const dueAtUs = facts.announce.fromUs + announceAfterUs(timing, facts.announce.next);
  if (dueAtUs > nowUs) return wakeAt(turn, dueAtUs);
  if (orderStep(turn, `announce:${facts.ip.address}`, { kind: "announce", ip: facts.ip }))
    facts.announce.next += 1;
}

function planProbe(turn: Turn, { ip, seen, probedAtUs, foreign }: AddressFacts): void {
  const { state, timing } = turn;
  if (state.carriers[ip.device]?.seen === "missing") return;
  // The probe waits for the first inspections, because an earlier incarnation may have left the address in service.
  if (seen === "unknown" || (state.gate.tables === "intact" && state.gate.open === "unknown")) return;
  const wasAnswered = probedAtUs !== null && foreign?.onProbe === true;
  if (wasAnswered && waitsUntil(turn, probedAtUs + timing.probeAgainUs)) return;
  orderStep(turn, `probe:${ip.address}`, { kind: "probe-address", ip, waitUs: timing.probeWaitUs });
}

/**
 * The lock file is written before the address is added. If that fails, the failure is reported and the address is added
 * anyway.
 */
function isLockSettled(turn: Turn, verdict: Verdict & { kind: "hold" }): boolean {
  if (!verdict.armed) return true;
  const { state } = turn;
  const { seen } = state.files.lock;
  if (seen?.kind === "foreign") return true;
  if (seen?.kind === "ours" && seen.node === state.config.nodeId) return true;
  return hasFailed(state, "lock", "write-file") || hasFailed(state, "lock", "inspect-file");
}

function forget(turn: Turn, facts: AddressFacts): void {
  facts.taken = false;
  facts.lost = false;
  facts.announce = null;
  facts.probedAtUs = null;
  const key = addressKey(facts.ip.address);
  for (const kind of ["add-address", "refresh-address"] as const) clearTrouble(turn.state, key, kind);
  clearTrouble(turn.state, `probe:${facts.ip.address}`, "probe-address");
  clearTrouble(turn.state, `announce:${facts.ip.address}`, "announce");
}

/** Probes during the election. The probe takes about as long as the votes, so it adds no delay to the takeover. */
function planStanding(turn: Turn, facts: AddressFacts): void {
  if (facts.probedAtUs === null) planProbe(turn, facts);
}

/** The gate comes first: an address is removed only after the gate is closed or closing it has failed. */
function planReleased(turn: Turn, facts: AddressFacts): void {
  forget(turn, facts);
  if (facts.seen !== "present" && facts.seen !== "wrong") return dropIfForgotten(turn, facts);
  if (isGateOutOfTheWay(turn.state, turn.nowUs)) remove(turn, facts);
}

/** Removes an address that is no longer configured while others still are. The next renewal closes its gate first. */
function planGone(turn: Turn, facts: AddressFacts): void {
  forget(turn, facts);
  if (facts.seen === "absent") return dropIfForgotten(turn, facts);
  if (!turn.state.gate.openAddresses.includes(facts.ip.address)) remove(turn, facts);
}

function dropIfForgotten(turn: Turn, facts: AddressFacts): void {
  const { state } = turn;
  const { address } = facts.ip;
  if (facts.seen !== "absent" || isConfigured(state, address)) return;
  const busy = [addressKey(address), `probe:${address}`, `announce:${address}`];
  if (busy.some((key) => state.operations[key] !== undefined)) return;
  delete state.addresses[address];
}
