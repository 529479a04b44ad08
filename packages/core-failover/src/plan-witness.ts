import type { ClusterIp } from "@quorate/contracts";
import type { FailoverState, Turn } from "./state.ts";
import { hasFailed, orderStep, sortedKeys, wakeAt } from "./turn.ts";

/** In tokens: silent for so long, he is out of reach. */
const SILENT_TOKENS = 1;
/** Who has the role is slower to give it up: if he is gone for all, the others know it by then. */
const SILENT_HELD_TOKENS = 1.5;
const ASK_TOKENS = 0.25;

function stepKey(key: string): string {
  return `witness:${key}`;
}

export function planWitnesses(turn: Turn): void {
  const { state, nowUs, timing } = turn;
  // A router takes its time for that; nothing waits for it.
  const answerUs = Math.round(timing.tokenUs / 10);
  for (const key of sortedKeys(state.witnesses)) {
    const facts = state.witnesses[key];
    if (facts === undefined || state.carriers[facts.ip.device]?.seen !== "up") continue;
    for (const tokens of [SILENT_TOKENS, SILENT_HELD_TOKENS])
      wakeAt(turn, facts.heardAtUs + tokens * timing.tokenUs + 1);
    const dueAtUs = (facts.askedAtUs ?? 0) + ASK_TOKENS * timing.tokenUs;
    if (dueAtUs > nowUs) wakeAt(turn, dueAtUs);
    else if (orderStep(turn, stepKey(key), { kind: "ask-witness", ip: facts.ip, waitUs: answerUs }))
      facts.askedAtUs = nowUs;
  }
}

export function applyAnswer(turn: Turn, ip: ClusterIp, isThere: boolean): void {
  const facts = turn.state.witnesses[`${ip.address}@${ip.device}`];
  if (facts !== undefined && isThere) facts.heardAtUs = turn.nowUs;
}

/** The witness that does not answer this host any more; null when all do, or when he cannot be asked. */
export function silentWitness(state: FailoverState, nowUs: number): ClusterIp | null {
  const tokens = state.holding === null ? SILENT_TOKENS : SILENT_HELD_TOKENS;
  for (const key of sortedKeys(state.witnesses)) {
    const facts = state.witnesses[key];
    if (facts === undefined || hasFailed(state, stepKey(key), "ask-witness")) continue;
    if (nowUs - facts.heardAtUs > tokens * state.config.tokenUs) return facts.ip;
  }
  return null;
}
