import type { ClusterIp } from "@quorate/contracts";
import type { FailoverState, FailoverContext } from "./state.ts";
import { hasFailed, orderStep, sortedKeys, wakeAt } from "@quorate/core-step";

/** A ping target that has been silent for this many tokens counts as unreachable. */
const SILENT_TOKENS = 1;
/** The master waits longer, so that if the target is down for all hosts, the others have noticed by then. */
const SILENT_HELD_TOKENS = 1.5;
const ASK_TOKENS = 0.25;

function stepKey(key: string): string {
  return `witness:${key}`;
}

export function planPingTargets(context: FailoverContext): void {
  const { state, nowUs, timing } = context;
  // A router may be slow to answer. The long timeout delays nothing else.
  const answerUs = Math.round(timing.tokenUs / 10);
  for (const key of sortedKeys(state.pingTargets)) {
    const facts = state.pingTargets[key];
    if (facts === undefined || state.carriers[facts.ip.device]?.seen !== "up") continue;
    for (const tokens of [SILENT_TOKENS, SILENT_HELD_TOKENS])
      wakeAt(context, facts.heardAtUs + tokens * timing.tokenUs + 1);
    const dueAtUs = (facts.askedAtUs ?? 0) + ASK_TOKENS * timing.tokenUs;
    if (dueAtUs > nowUs) wakeAt(context, dueAtUs);
    else if (orderStep(context, stepKey(key), { kind: "ask-witness", ip: facts.ip, waitUs: answerUs }))
      facts.askedAtUs = nowUs;
  }
}

export function applyPingAnswer(context: FailoverContext, ip: ClusterIp, isThere: boolean): void {
  const facts = context.state.pingTargets[`${ip.address}@${ip.device}`];
  if (facts !== undefined && isThere) facts.heardAtUs = context.nowUs;
}

/**
 * Returns a ping target that no longer answers this host, or null. A target is skipped if the request could not be
 * sent.
 */
export function silentPingTarget(state: FailoverState, nowUs: number): ClusterIp | null {
  const tokens = state.holding === null ? SILENT_TOKENS : SILENT_HELD_TOKENS;
  for (const key of sortedKeys(state.pingTargets)) {
    const facts = state.pingTargets[key];
    if (facts === undefined || hasFailed(state, stepKey(key), "ask-witness")) continue;
    if (nowUs - facts.heardAtUs > tokens * state.config.tokenUs) return facts.ip;
  }
  return null;
}
