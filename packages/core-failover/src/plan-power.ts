import type { NodeId } from "@quorate/contracts";
import type { FailoverState, FailoverContext } from "./state.ts";
import { orderStep, wakeAt, SECOND_US } from "@quorate/core-step";

/** The polling interval while a proof is wanted. BMCs are slow, and some allow only a few sessions. */
const ASK_AGAIN_US = SECOND_US;
/** A power cut that has had no visible effect after this long is ordered again. */
const CUT_AGAIN_US = 15 * SECOND_US;
/** The polling interval while no proof is wanted, so that a dead device is noticed before it is needed. */
const POLL_EVERY_US = 300 * SECOND_US;
const POLL_RETRY_US = 30 * SECOND_US;

/** Polls or cuts the other host's power for as long as the quorum-evaluator asks for proof that it is off. */
export function planPower(context: FailoverContext): void {
  const { state, nowUs } = context;
  const wanted = wantedProof(state, nowUs);
  const { power } = state;
  if (wanted === null) {
    power.offAskedAtUs = null;
    power.cutAtUs = null;
    if (state.config.otherHost !== null && !state.stopping)
      ask(context, state.config.otherHost, power.answered ? POLL_EVERY_US : POLL_RETRY_US);
    return;
  }
  const { node, cut } = wanted;
  const isCutDue = power.cutAtUs === null || nowUs >= power.cutAtUs + CUT_AGAIN_US;
  if (cut && power.offAskedAtUs === null && isCutDue)
    orderStep(context, `power:${node}`, { kind: "cut-power", node });
  else ask(context, node, ASK_AGAIN_US);
}

function ask(context: FailoverContext, node: NodeId, periodUs: number): void {
  const { askedAtUs } = context.state.power;
  if (askedAtUs !== null && context.nowUs < askedAtUs + periodUs)
    return wakeAt(context, askedAtUs + periodUs);
  orderStep(context, `power:${node}`, { kind: "ask-power", node });
}

/** A request for proof expires after a token, so that no power is cut for a quorum-evaluator that has gone silent. */
function wantedProof({ grant, stopping, config }: FailoverState, nowUs: number) {
  if (stopping || grant?.proveOff === undefined || nowUs >= grant.stampUs + config.tokenUs) return null;
  return grant.proveOff;
}
