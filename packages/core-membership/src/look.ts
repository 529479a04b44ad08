import { sendDueUs } from "./send.ts";
import type { Instant, MembershipState } from "./state.ts";

/**
 * When the shell shall give the next tick: at the next instant at which silence would pass a limit or a heartbeat is
 * due by our own clock, at the latest 0.3 T from now. What comes in meanwhile only moves limits away.
 */
export function nextTickUs(state: MembershipState, nowUs: number): number {
  const { timing } = state.config;
  let nextUs = nowUs + timing.lookUs;
  if (!state.leaving) nextUs = Math.min(nextUs, ahead(Math.ceil(sendDueUs(state)), nowUs));
  if (state.waitingVoterState !== null)
    nextUs = Math.min(nextUs, ahead(state.budget.filledAtUs + timing.refillUs, nowUs));
  for (const { sinceUs } of state.partings)
    nextUs = Math.min(nextUs, ahead(sinceUs + timing.partedUs, nowUs));
  for (const { watched, links } of state.peers) {
    nextUs = Math.min(nextUs, nextLimitUs(state, watched, nowUs));
    for (const { heard, confirmed } of links)
      nextUs = Math.min(nextUs, nextLimitUs(state, heard, nowUs), nextLimitUs(state, confirmed, nowUs));
  }
  return Math.max(nextUs, nowUs + timing.tickUs);
}

/** When a silence that began then passes its next limit. */
function nextLimitUs({ config, health }: MembershipState, since: Instant | null, nowUs: number): number {
  if (since === null) return Infinity;
  const fromUs = since.atUs + (health.blindUs - since.blindUs);
  const suspectUs = Math.ceil(fromUs + config.timing.suspectUs * health.patience) + 1;
  if (suspectUs > nowUs) return suspectUs;
  return ahead(Math.ceil(fromUs + config.timing.deadUs * health.patience) + 1, nowUs);
}

/** What is past never comes. */
function ahead(atUs: number, nowUs: number): number {
  return atUs > nowUs ? atUs : Infinity;
}
