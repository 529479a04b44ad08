import { compareConfigRefs } from "@quorate/contracts";
import type { WitnessNote } from "./heartbeat.ts";
import type { MembershipState } from "./state.ts";

/** For so long the other hosts come first, in tokens. */
const HOSTS_FIRST_TOKENS = 5;

/**
 * What goes to the witness with the next heartbeat. Its word makes a configuration committed, and a host that lacks that can't
 * lead: so the witness hears of it when those who are there have it. One that cannot take it is not waited for for long.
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
