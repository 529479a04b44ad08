import type { NodeId } from "@quorate/contracts";
import type { FailoverState, Turn } from "./state.ts";
import { orderStep, wakeAt } from "./turn.ts";
import { SECOND_US } from "./config.ts";

/** How long an answer is gone by while one is waited for: boards of servers are slow, and some bear few sessions. */
const ASK_AGAIN_US = SECOND_US;
/** An order that has not shown by then is given again. */
const CUT_AGAIN_US = 15 * SECOND_US;
/** While both hosts are well: a device that does not answer is known before it is needed. */
const LOOK_EVERY_US = 300 * SECOND_US;
const LOOK_AGAIN_US = 30 * SECOND_US;

/** Has the other host proved off, or switched off, for as long as the quorum-evaluator asks for it. */
export function planPower(turn: Turn): void {
  const { state, nowUs } = turn;
  const wanted = wantedProof(state, nowUs);
  const { power } = state;
  if (wanted === null) {
    power.offAskedAtUs = null;
    power.cutAtUs = null;
    if (state.config.otherHost !== null && !state.stopping)
      ask(turn, state.config.otherHost, power.answered ? LOOK_EVERY_US : LOOK_AGAIN_US);
    return;
  }
  const { node, cut } = wanted;
  const isCutDue = power.cutAtUs === null || nowUs >= power.cutAtUs + CUT_AGAIN_US;
  if (cut && power.offAskedAtUs === null && isCutDue)
    orderStep(turn, `power:${node}`, { kind: "cut-power", node });
  else ask(turn, node, ASK_AGAIN_US);
}

function ask(turn: Turn, node: NodeId, periodUs: number): void {
  const { askedAtUs } = turn.state.power;
  if (askedAtUs !== null && turn.nowUs < askedAtUs + periodUs) return wakeAt(turn, askedAtUs + periodUs);
  orderStep(turn, `power:${node}`, { kind: "ask-power", node });
}

/** An evaluator that has fallen silent wants nobody's power cut. */
function wantedProof({ grant, stopping, config }: FailoverState, nowUs: number) {
  if (stopping || grant?.proveOff === undefined || nowUs >= grant.stampUs + config.tokenUs) return null;
  return grant.proveOff;
}
