import { compareViews, type GrantMessage, type Reason, type ReasonCode } from "@quorate/contracts";
import { announceNow } from "./announcing.ts";
import { renewalOf, timingOf, count } from "@quorate/core-step";
import { compareGrantNames } from "./step.ts";
import type { FailoverState, FailoverContext } from "./state.ts";

/**
 * The role that the newest grant requires at this instant.
 * `pending` means that the process has just started and has no grant yet. An earlier lease may still be valid, so
 * nothing is opened, renewed or taken down.
 */
export type Verdict =
  | { kind: "hold"; term: number; leaseEndUs: number; armed: boolean }
  | { kind: "pending" }
  /** `standing` means that this node is a candidate and may be master in a moment. */
  | { kind: "release"; armed: boolean; standing: boolean; reason: Reason };

/**
 * Whether a grant can skip the full step: it repeats the previous one, and nothing is in flight or due. Most grants are
 * like that, and full steps for them would take most of an idle node's CPU time.
 */
export function isUneventful(state: FailoverState, grant: GrantMessage, nowUs: number): boolean {
  const { grant: known, last, gate, config } = state;
  if (state.stopping || known === null || last === null || nowUs >= last.piggybackAtUs) return false;
  for (const key in state.operations) if (state.operations[key] !== undefined) return false;
  const timing = timingOf(config.tokenUs);
  const fresh =
    grant.stampUs >= known.stampUs &&
    grant.stampUs <= nowUs &&
    nowUs - grant.stampUs <= timing.messageAgeLimitUs;
  const same =
    compareGrantNames(grant, known) === 0 &&
    grant.role === known.role &&
    grant.standing === known.standing &&
    grant.close === known.close &&
    grant.disarmed === known.disarmed &&
    grant.proveOff?.node === known.proveOff?.node &&
    grant.proveOff?.cut === known.proveOff?.cut &&
    compareViews(grant.view, known.view) === 0;
  if (!fresh || !same) return false;
  if (state.holding === null) return grant.role !== "master";
  const leaseEndUs = capLease(grant, config.tokenUs).masterLeaseEndUs;
  const leaseRuns = leaseEndUs > nowUs && known.masterLeaseEndUs > nowUs;
  return (
    leaseRuns &&
    gate.open === "open" &&
    gate.openUntilUs > nowUs &&
    leaseEndUs - gate.openUntilUs < renewalOf(timing, leaseEndUs - nowUs).gainUs
  );
}

/**
 * Caps the grant's lease at one token after its timestamp, since no valid lease is longer. The cap is applied on
 * arrival, with the token of that moment, so a later, shorter token does not shorten the lease.
 */
export function capLease(grant: GrantMessage, tokenUs: number): GrantMessage {
  const longestUs = grant.stampUs + tokenUs;
  return grant.masterLeaseEndUs <= longestUs ? grant : { ...grant, masterLeaseEndUs: longestUs };
}

export function evaluateGrant(state: FailoverState, nowUs: number): Verdict {
  const { grant, config } = state;
  const armed = !(grant ?? config).disarmed;
  const release = (code: ReasonCode, message: string, standing = false): Verdict => {
    const reason: Reason = { code, message };
    if (grant !== null && !state.stopping) reason.facts = { term: grant.term, generation: grant.generation };
    return { kind: "release", armed, standing, reason };
  };
  if (state.stopping)
    return release("STOPPING", "The failover-actuator is being stopped and gives up the cluster address.");
  if (grant === null) {
    const settling = nowUs < state.startedAtUs + config.tokenUs;
    if (settling && state.voidUntilUs <= state.startedAtUs) return { kind: "pending" };
    const message = "This node has not been confirmed as master since its failover-actuator was started.";
    return release("NO_GRANT", message);
  }
  if (grant.stampUs <= state.voidUntilUs) {
    return release("LEASE_VOID", "This host was suspended or paused, so its earlier lease no longer counts.");
  }
  if (grant.close || compareGrantNames(grant, state.closed) <= 0) {
    return release("CLOSED", `The quorum-evaluator ended this mastership. ${grant.reason.message}`);
  }
  if (grant.role !== "master") {
    // A candidacy is not worth preparing for once the quorum-evaluator has been silent for a token.
    const standing = grant.standing === true && nowUs < grant.stampUs + config.tokenUs;
    return release("NOT_MASTER", `This node is ${grant.role}. ${grant.reason.message}`, standing);
  }
  const leaseEndUs = grant.masterLeaseEndUs;
  if (leaseEndUs <= nowUs) {
    return release("LEASE_LAPSED", "The master lease expired and was not renewed.");
  }
  return { kind: "hold", term: grant.term, leaseEndUs, armed };
}

/** Accepts a grant from the bus, or drops it if it is too old, replayed, or of an earlier (term, generation). */
export function takeGrant(context: FailoverContext, grant: GrantMessage): void {
  const { state, nowUs, timing } = context;
  if (nowUs - grant.stampUs > timing.messageAgeLimitUs || grant.stampUs <= state.voidUntilUs) {
    return count(context, "grants_dropped_old");
  }
  // All services of a host share one clock, so a timestamp in the future comes from another boot or another host.
  if (grant.stampUs > nowUs) return count(context, "grants_dropped_future");
  const known = state.grant;
  const name = { term: grant.term, generation: grant.generation };
  const closedAlready = compareGrantNames(name, state.closed) <= 0;
  const backwards = known !== null && compareGrantNames(name, known) < 0;
  // A re-created cluster starts below the term that this host remembers, so a grant that opens nothing is accepted
  // anyway.
  const opens = grant.role === "master";
  const beforeClosed = known === null && opens && compareGrantNames(name, state.closed) < 0;
  if (backwards || beforeClosed) {
    count(context, "grants_refused_backwards");
    state.refusedGrant = { name, atUs: nowUs };
    return;
  }
  if (known !== null && compareGrantNames(name, known) === 0 && grant.stampUs < known.stampUs) {
    return count(context, "grants_dropped_reordered");
  }
  state.refusedGrant = null;
  state.grant = capLease(grant, timing.tokenUs);
  // A returning host may have been on the other side of a partition, with a router that still caches what it learnt
  // there.
  if (known !== null && compareViews(grant.view, known.view) !== 0)
    for (const facts of Object.values(state.addresses)) announceNow(context, facts);
  if (grant.close && !closedAlready) {
    state.closed = name;
    context.recordReason("CLOSE_ORDERED", grant.reason.message, name);
  }
}
