import { compareConfigRefs } from "@quorate/contracts";
import type { WitnessNote } from "./heartbeat.ts";
import type { MembershipState } from "./state.ts";

/** How long the witness's excerpt is held back for hosts that lack the revision, in tokens. */
const HOSTS_FIRST_TOKENS = 5;

/**
 * The excerpt to send to the witness with the next heartbeat, if any. The witness's vote can commit a revision, and a
 * host that lacks a committed revision cannot become master. So the witness gets it only once all joined hosts have it,
 * or after a timeout in case one of them cannot store it.
 */
export function noteForWitness(state: MembershipState, nowUs: number): WitnessNote | null {
  const { witnessNote, config, peers } = state;
  if (witnessNote === null || config.witness === null) return null;
  const { ref, text, sinceUs } = witnessNote;
  const lacks = (of: (typeof peers)[number]) => of.config === null || compareConfigRefs(of.config, ref) < 0;
  const witness = peers.find(({ node }) => node === config.witness);
  if (witness?.state !== "joined" || !lacks(witness)) return null;
  const isFirst = peers.some((peer) => peer !== witness && peer.state === "joined" && lacks(peer));
  return isFirst && nowUs - sinceUs < HOSTS_FIRST_TOKENS * config.timing.tokenUs ? null : { ref, text };
}
