import { assertNever, type ClusterIp, type Reason } from "@quorate/contracts";
import { isRepeating } from "./announcing.ts";
import { applyGateSeen, applyLoaded, applyRenewal, applyClose } from "./apply-gate.ts";
import { applyRoutesSeen } from "./plan-routes.ts";
import { noteReadiness, noteServiceFailure } from "./plan-service.ts";
import { applyPingAnswer } from "./plan-ping-target.ts";
import {
  type AddressFacts,
  type FailoverState,
  ipsKey,
  type FailoverContext,
  emitEvent,
  type FailoverOperation,
} from "./state.ts";
import type { Carrier, FileName, FileState, StepOutcome } from "./step.ts";
import {
  type StepError,
  clearFailure,
  count,
  isEmpty,
  noteFailure,
  failureOf,
  completeOperation,
} from "@quorate/core-step";
import type { Verdict } from "./grant.ts";

type Outcome<Kind> = StepOutcome & { kind: Kind };

const FILE_NAMES: Readonly<Record<FileName, string>> = {
  lock: "lock file",
  marker: "relocated marker file",
};

/** Applies the outcome of one step. The outcome of a step that is no longer in flight is ignored. */
export function takeOutcome(
  context: FailoverContext,
  id: number,
  outcome: StepOutcome,
  verdict: Verdict,
): void {
  const { state } = context;
  const completed = completeOperation(state, id);
  if (completed === null) return;
  const { key, operation } = completed;
  const { step } = operation;
  if (outcome.kind === "failed") return applyFailure(context, key, operation, outcome.error);
  if (outcome.kind !== "refused" && outcome.kind !== "shut-unconfirmed") clearFailure(state, key, step.kind);
  const isHeld = verdict.kind === "hold";
  switch (outcome.kind) {
    case "done":
      return applyDone(context, operation, verdict.kind === "release" ? verdict.reason : null);
    case "renewed":
    case "refused":
      return applyRenewal(context, key, operation, outcome);
    case "shut-confirmed":
    case "shut-unconfirmed":
      return applyClose(context, key, outcome);
    case "gate-seen":
      return applyGateSeen(context, outcome);
    case "address-seen":
      if (step.kind === "inspect-address") applyAddressSeen(context, step.ip, outcome, isHeld);
      return;
    case "routes-seen":
      if (step.kind === "change-routes") applyRoutesSeen(context, step, outcome, verdict);
      return;
    case "probed":
      return applyProbed(context, operation, outcome);
    case "witness-asked":
      if (step.kind === "ask-witness") applyPingAnswer(context, step.ip, outcome.isThere);
      return;
    case "carrier-seen":
      if (step.kind === "inspect-carrier") applyCarrierSeen(context, step.device, outcome.carrier);
      return;
    case "file-seen":
      if (step.kind === "inspect-file") applyFileSeen(context, step.file, outcome.state, isHeld);
      return;
    case "power-seen":
      Object.assign(state.power, { askedAtUs: operation.startedAtUs, answered: true });
      state.power.offAskedAtUs = outcome.isOff ? operation.startedAtUs : null;
      return;
    case "service-seen":
      return applyServiceSeen(context, outcome);
    case "readiness-seen":
      if (state.service.seen === "running") noteReadiness(context, outcome.ready, outcome.message);
      return;
    default:
      return assertNever(outcome);
  }
}

/** The gate's tables are reloaded after this many consecutive failed inspections. */
const FAILED_INSPECTIONS_LIMIT = 3;

function applyFailure(
  context: FailoverContext,
  key: string,
  operation: FailoverOperation,
  error: StepError,
): void {
  const { state } = context;
  const { step } = operation;
  noteFailure(context, key, step.kind, error);
  switch (step.kind) {
    case "load-gate":
    case "inspect-gate": {
      // One inspection may fail on a busy host. That does not invalidate the previous result.
      const failures = failureOf(state, key, step.kind)?.failures ?? 0;
      const isDoubted = step.kind === "load-gate" || failures >= FAILED_INSPECTIONS_LIMIT;
      if (isDoubted && state.gate.tables === "intact") state.gate.tables = "unknown";
      break;
    }
    case "inspect-address":
    case "add-address":
    case "refresh-address":
    case "remove-address": {
      const facts = state.addresses[step.ip.address];
      if (facts === undefined) break;
      facts.stale = step.kind !== "inspect-address";
      if (error.code !== "INTERFACE_MISSING") break;
      // A missing device cannot carry the address.
      facts.lost ||= facts.seen === "present" && state.holding !== null;
      setSeen(facts, "absent", []);
      const carrier = state.carriers[step.ip.device];
      if (carrier !== undefined) carrier.stale = true;
      break;
    }
    case "probe-address": {
      // The probe could not be sent. The takeover continues without it, because the gate, not the probe, keeps two
      // nodes from serving the address.
      const facts = state.addresses[step.ip.address];
      if (facts === undefined || error.code === "INTERFACE_MISSING" || !isOfCandidacy(state, operation))
        break;
      facts.taken = true;
      facts.probedAtUs = context.nowUs;
      break;
    }
    case "inspect-carrier": {
      const facts = state.carriers[step.device];
      if (facts !== undefined) facts.seen = "unknown";
      break;
    }
    case "inspect-file":
    case "write-file":
    case "remove-file":
      state.files[step.file].seen = null;
      break;
    case "ask-power":
      Object.assign(state.power, { askedAtUs: context.nowUs, answered: false });
      break;
    case "start-service":
      noteServiceFailure(context, error.message, false);
      state.service.stale = true;
      break;
    case "stop-service":
      state.service.stale = true;
      break;
    default:
      break;
  }
}

function setSeen(facts: AddressFacts, seen: AddressFacts["seen"], devices: string[]): void {
  facts.seen = seen;
  facts.devices = devices;
  if (seen !== "present") facts.validUntilUs = null;
}

/**
 * `release` is the reason why this node does not act as master. It is null on a master and while the role is unknown.
 */
function applyDone(context: FailoverContext, operation: FailoverOperation, release: Reason | null): void {
  const { state, nowUs } = context;
  const { step } = operation;
  switch (step.kind) {
    case "load-gate":
      return applyLoaded(context, ipsKey(step.ips));
    case "persist-closed":
      state.closedPersisted = step.closed;
      return;
    case "add-address":
    case "refresh-address": {
      const facts = state.addresses[step.ip.address];
      if (facts === undefined) return;
      const added = facts.seen !== "present";
      setSeen(facts, "present", [step.ip.device]);
      facts.validUntilUs = nowUs + step.validSeconds * 1_000_000;
      if (!added) return;
      // Routes with this source went with the address.
      state.routes.stale ||= !isEmpty(state.routes.entries);
      const again = facts.lost;
      facts.lost = false;
      if (again) facts.announce = { fromUs: nowUs, next: 0 };
      const message = again
        ? `${step.ip.address} had been removed from ${step.ip.device} and was restored.`
        : `${step.ip.address} was added to ${step.ip.device}.`;
      const { address, device } = step.ip;
      const reason: Reason = { code: again ? "REPAIRED" : "MASTER", message, facts: { address, device } };
      if (again) emitEvent(context, { name: "repaired", old: "removed", new: address, reason });
      emitEvent(context, { name: "address_added", old: null, new: address, reason });
      return;
    }
    case "remove-address": {
      const facts = state.addresses[step.ip.address];
      if (facts === undefined) return;
      setSeen(facts, "absent", []);
      facts.inspectedAtUs = nowUs;
      // The routes that go with it were not removed by another program.
      if (release === null) state.routes.inspectedAtUs = null;
      const { address, device } = step.ip;
      const message = `${address} must be removed from this host and set again.`;
      const why: Reason = release ?? { code: "NOT_WANTED", message };
      const reason = { ...why, facts: { ...why.facts, address, device } };
      emitEvent(context, { name: "address_removed", old: address, new: null, reason });
      return;
    }
    case "announce": {
      count(context, "announcements");
      // Periodic announcements never end, so they emit no event.
      if (isRepeating(context, state.addresses[step.ip.address])) return;
      const { address, device } = step.ip;
      const message = `${address} was announced on ${device}.`;
      const reason: Reason = { code: "ANNOUNCED", message, facts: { address, device } };
      emitEvent(context, { name: "address_announced", old: null, new: address, reason });
      return;
    }
    case "watch-claims":
      state.watching = ipsKey(step.ips);
      return;
    case "write-file": {
      const facts = state.files[step.file];
      facts.seen = { kind: "ours", term: step.term, node: step.node };
      facts.inspectedAtUs = nowUs;
      context.recordReason("FILE_WRITTEN", `The ${FILE_NAMES[step.file]} was written for term ${step.term}.`);
      if (!facts.lost) return;
      facts.lost = false;
      const message = `The ${FILE_NAMES[step.file]} had been removed and was written again.`;
      emitEvent(context, {
        name: "repaired",
        old: "removed",
        new: step.file,
        reason: { code: "REPAIRED", message },
      });
      return;
    }
    case "remove-file": {
      const facts = state.files[step.file];
      facts.seen = { kind: "absent" };
      facts.inspectedAtUs = nowUs;
      facts.lost = false;
      context.recordReason(
        "FILE_REMOVED",
        `The ${FILE_NAMES[step.file]} was removed: this node is not master.`,
      );
      return;
    }
    case "relocate": {
      if (state.holding !== null) state.holding.relocated = true;
      // The marker does not show whether there was a master before.
      const message = "This node took on the master role.";
      const reason: Reason = { code: "MOVED", message, facts: { term: step.term } };
      emitEvent(context, { name: "relocated", old: null, new: "moved here", reason });
      return;
    }
    case "start-service": {
      const { service } = state;
      Object.assign(service, { seen: "running", startedAtUs: nowUs, ready: false, cleanedUp: false });
      Object.assign(service, { inspectedAtUs: nowUs, checkedAtUs: null, lastReadyAtUs: null });
      const again = service.streak > 0;
      const message = again ? "The managed service was started again." : "The managed service was started.";
      const reason: Reason = { code: again ? "REPAIRED" : "MASTER", message };
      if (again) emitEvent(context, { name: "repaired", old: "ended", new: "managed service", reason });
      emitEvent(context, { name: "service_started", old: "stopped", new: "starting", reason });
      return;
    }
    case "stop-service": {
      const { service } = state;
      Object.assign(service, { seen: "stopped", startedAtUs: null, ready: false, cleanedUp: true });
      service.inspectedAtUs = nowUs;
      if (nowUs - operation.startedAtUs >= step.graceUs) {
        const message = `The managed service had not ended after ${step.graceUs / 1_000_000} s (stop_timeout) and was killed.`;
        const remedy = "If it needs longer to stop cleanly, raise stop_timeout in managed_service.";
        context.recordReason("SERVICE_KILLED", message, { remedy });
      }
      const message = "The managed service was stopped and will be started again.";
      const reason = release ?? { code: "RESTART", message };
      emitEvent(context, { name: "service_stopped", old: "stopping", new: "stopped", reason });
      return;
    }
    case "cut-power":
      // A power cut usually shows at once, so the device is polled now, however recent the last poll was.
      Object.assign(state.power, { cutAtUs: nowUs, askedAtUs: null });
      return;
    case "prepare-gate":
      return;
    case "shut-gate":
    case "renew-gate":
    case "inspect-gate":
    case "inspect-address":
    case "change-routes":
    case "probe-address":
    case "ask-witness":
    case "inspect-carrier":
    case "inspect-file":
    case "inspect-service":
    case "ask-power":
    case "check-readiness":
      // These steps have outcomes of their own. A plain "done" carries no information for them.
      return;
    default:
      assertNever(step);
  }
}

function applyAddressSeen(
  context: FailoverContext,
  ip: ClusterIp,
  outcome: Outcome<"address-seen">,
  isHeld: boolean,
) {
  const facts = context.state.addresses[ip.address];
  if (facts === undefined) return;
  facts.inspectedAtUs = context.nowUs;
  const was = facts.seen;
  const otherwise = outcome.devices.length > 0 ? "wrong" : "absent";
  setSeen(facts, outcome.present ? "present" : otherwise, outcome.devices);
  if (outcome.present) {
    facts.validUntilUs =
      outcome.validSeconds === null ? null : context.nowUs + outcome.validSeconds * 1_000_000;
    return;
  }
  if (was === "present" && isHeld) {
    facts.lost = true;
    const { address, device } = facts.ip;
    context.recordReason("CHANGED_BY_OTHERS", `Another program removed ${address} from ${device}.`);
  }
}

/** A probe that began before this node became a candidate does not count for this mastership. */
function isOfCandidacy({ claim }: FailoverState, operation: FailoverOperation): boolean {
  return claim !== null && operation.startedAtUs >= claim.sinceUs;
}

function applyProbed(
  context: FailoverContext,
  operation: FailoverOperation,
  outcome: Outcome<"probed">,
): void {
  if (operation.step.kind !== "probe-address") return;
  const { address } = operation.step.ip;
  const facts = context.state.addresses[address];
  if (facts === undefined) return;
  const { returnedAtUs = 0, seen } = context.state.carriers[facts.ip.device] ?? {};
  // The probe may have been sent without a link, so it is repeated.
  if (outcome.foreignMac === null && operation.startedAtUs < returnedAtUs) return;
  facts.probedAtUs = context.nowUs;
  if (outcome.foreignMac === null) {
    // Without a link, silence does not show that a computer which has answered is gone.
    if (seen === "down" && facts.foreign?.onProbe === true) return;
    if (isOfCandidacy(context.state, operation)) facts.taken = true;
    facts.foreign = null;
    return;
  }
  // The previous master may still answer while this node is only a candidate. The probe is repeated after the election.
  if (context.state.holding === null) return;
  if (facts.foreign?.mac !== outcome.foreignMac || !facts.foreign.onProbe) {
    const message = `${outcome.foreignMac} answers for ${address}: this node does not take the address yet, and checks again.`;
    emitForeignClaim(context, address, outcome.foreignMac, message);
  }
  facts.foreign = { mac: outcome.foreignMac, atUs: context.nowUs, onProbe: true };
}

export function emitForeignClaim(
  context: FailoverContext,
  address: string,
  mac: string,
  message: string,
): void {
  const reason: Reason = { code: "ADDRESS_IN_USE", message, facts: { address, mac } };
  emitEvent(context, { name: "foreign_claim_seen", old: null, new: mac, reason });
}

function applyCarrierSeen(context: FailoverContext, device: string, carrier: Carrier): void {
  const { state, nowUs } = context;
  const facts = state.carriers[device];
  if (facts === undefined) return;
  const was = facts.seen;
  facts.seen = carrier;
  facts.inspectedAtUs = nowUs;
  if (was === carrier) return;
  if (was !== "unknown" || carrier !== "up") {
    const message =
      carrier === "missing"
        ? `The network interface ${device} is missing.`
        : `The link of ${device} is ${carrier}.`;
    context.recordReason("CARRIER", message, { device, link: carrier });
  }
  // The filter is bound to the device that disappeared, so the tables must be reloaded for the new one.
  if (was === "missing") state.gate.loadedFor = "(device came back)";
  const hasReturned = was === "down" && carrier === "up";
  if (hasReturned) facts.returnedAtUs = nowUs;
  for (const address of Object.values(state.addresses)) {
    if (address.ip.device !== device) continue;
    if (was !== "unknown") address.stale = true;
    // No other computer could answer a probe while the link was down.
    if (hasReturned && address.seen === "absent") {
      address.taken = false;
      address.probedAtUs = null;
    }
    // An address that is absent from this host is announced later, when its gate opens.
    if (carrier !== "up" || address.seen === "absent") continue;
    if (address.announce === null || isRepeating(context, address))
      address.announce = { fromUs: nowUs, next: 0 };
  }
}

function applyFileSeen(context: FailoverContext, file: FileName, seen: FileState, isHeld: boolean): void {
  const facts = context.state.files[file];
  facts.inspectedAtUs = context.nowUs;
  const was = facts.seen;
  facts.seen = seen;
  if (isHeld && was?.kind === "ours" && seen.kind !== "ours") {
    facts.lost = true;
    context.recordReason("CHANGED_BY_OTHERS", `Another program changed the ${FILE_NAMES[file]}.`);
  }
}

function applyServiceSeen(context: FailoverContext, outcome: Outcome<"service-seen">): void {
  const { service } = context.state;
  service.inspectedAtUs = context.nowUs;
  service.seen = outcome.state;
  if (outcome.state === "running") service.cleanedUp = false;
  else {
    service.ready = false;
    if (outcome.message !== "") service.message = outcome.message;
  }
}
