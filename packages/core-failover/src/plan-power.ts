import type { NodeId } from "@quorate/contracts";
import type { FailoverState, Turn } from "./state.ts";
import { orderStep, wakeAt } from "./turn.ts";
import { SECOND_US } from "./config.ts";

/** The polling interval while a proof is wanted. BMCs are slow, and some allow only a few sessions. */
const ASK_AGAIN_US = SECOND_US;
/** A power cut that has had no visible effect after this long is ordered again. */
const CUT_AGAIN_US = 15 * SECOND_US;
/** The polling interval while no proof is wanted, so that a dead device is noticed before it is needed. */
const LOOK_EVERY_US = 300 * SECOND_US;
const LOOK_AGAIN_US = 30 * SECOND_US;

/** Polls or cuts the other host's power for as long as the quorum-evaluator asks for proof that it is off. */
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

/** A request for proof expires after a token, so that no power is cut for a quorum-evaluator that has gone silent. */
function wantedProof({ grant, stopping, config }: FailoverState, nowUs: number) {
  if (stopping || grant?.proveOff === undefined || nowUs >= grant.stampUs + config.tokenUs) return null;
  return grant.proveOff;
}
