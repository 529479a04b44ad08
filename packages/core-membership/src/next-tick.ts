import { sendDueUs } from "./send.ts";
import type { Instant, MembershipState } from "./state.ts";

/**
 * When the shell must deliver the next tick: when a silence would reach a timeout or a heartbeat is due by the clock,
 * and at most 0.3 T from now. Datagrams that arrive meanwhile only postpone timeouts.
 */
export function nextTickUs(state: MembershipState, nowUs: number): number {
  const { timing } = state.config;
  let nextUs = nowUs + timing.idleTickUs;
  if (!state.leaving) nextUs = Math.min(nextUs, ahead(Math.ceil(sendDueUs(state)), nowUs));
  if (state.waitingVoterState !== null)
    nextUs = Math.min(nextUs, ahead(state.budget.filledAtUs + timing.refillUs, nowUs));
  for (const { sinceUs } of state.pendingPartitions)
    nextUs = Math.min(nextUs, ahead(sinceUs + timing.partitionDelayUs, nowUs));
  for (const { watched, links } of state.peers) {
    nextUs = Math.min(nextUs, nextLimitUs(state, watched, nowUs));
    for (const { heard, confirmed } of links)
      nextUs = Math.min(nextUs, nextLimitUs(state, heard, nowUs), nextLimitUs(state, confirmed, nowUs));
  }
  return Math.max(nextUs, nowUs + timing.tickUs);
}

/** When a silence that began at `since` reaches its next timeout, first suspect and then failed. */
function nextLimitUs({ config, health }: MembershipState, since: Instant | null, nowUs: number): number {
  if (since === null) return Infinity;
  const fromUs = since.atUs + (health.blindUs - since.blindUs);
  const suspectUs = Math.ceil(fromUs + config.timing.suspectUs * health.timeoutMultiplier) + 1;
  if (suspectUs > nowUs) return suspectUs;
  return ahead(Math.ceil(fromUs + config.timing.deadUs * health.timeoutMultiplier) + 1, nowUs);
}

/** Maps a past instant to Infinity, so that it sets no deadline. */
function ahead(atUs: number, nowUs: number): number {
  return atUs > nowUs ? atUs : Infinity;
}
