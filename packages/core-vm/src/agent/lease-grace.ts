/** A host's side of the lease grace: how long it opens the gates, and which epoch it has confirmed (ADR 94). */
import { CLOCK_RATE_ERROR, type HostGrace, type VmId } from "@quorate/contracts";
import { waitsUntil } from "@quorate/core-step";
import { graceIn } from "../lease-grace.ts";
import { activeVms } from "./idle.ts";
import type { VmFacts } from "./facts.ts";
import { ENDLESS_US, leaseEndUs, type VmContext, type VmHostState } from "./state.ts";
import type { GateOpening } from "./operations.ts";

/** The VM's grace on this host's clock, which may be slow. */
export function graceOf({ grace: { times } }: VmHostState, vm: VmId): number {
  return times === null ? 0 : Math.floor(graceIn(times, vm) * (1 - CLOCK_RATE_ERROR));
}

export function setGrace({ state, nowUs }: VmContext, times: HostGrace | null): void {
  if (times?.epoch !== state.grace.times?.epoch) state.grace = { times, sinceUs: nowUs, isConfirmed: false };
}

/** From this time on, no opening that was ordered with another grace can still take effect. */
export function graceSettledAtUs({ grace, config }: VmHostState): number {
  return grace.sinceUs + config.tokenUs;
}

/** Confirms the epoch once no gate is open for longer than it allows. The master may then forget the earlier ones. */
export function confirmGrace(context: VmContext): void {
  const { state } = context;
  if (state.grace.times === null || state.grace.isConfirmed || !state.gatesSeen) return;
  if (waitsUntil(context, graceSettledAtUs(state))) return;
  // The master treats an unprotected VM as one without gates.
  const isConfirmed = activeVms(state).every(
    ({ vm, openUntilUs }) =>
      openUntilUs === ENDLESS_US || openUntilUs <= leaseEndUs(state) + graceOf(state, vm),
  );
  if (isConfirmed) state.grace = { ...state.grace, isConfirmed };
}

/** A host has no grace for a moment after a restart, a readmission or an election. It leaves an open gate the end that it has. */
export function withRestOfGrace(state: VmHostState, facts: VmFacts, opening: GateOpening): GateOpening {
  if (state.grace.times !== null || opening.endless === true || !facts.open.storage) return opening;
  const restUs = facts.graceUs === 0 ? 0 : facts.renewedUntilUs + facts.graceUs - leaseEndUs(state);
  return restUs > 0 ? { ...opening, graceUs: restUs } : opening;
}
