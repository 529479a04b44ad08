import type { VoterState, CarriedVoterState } from "@quorate/contracts";

/** Carries the voter state as an object instead of as text, which saves the simulator from encoding and parsing it. */
type WithVoterState = CarriedVoterState & { readonly ballot?: VoterState };

/** Replaces the product's `carryVoterState`. */
export function carryUnencoded(voterState: VoterState): WithVoterState {
  const { node, name, leaving, stored } = voterState;
  return { node, name, leaving, stored, text: "", ballot: voterState };
}

/** Replaces the product's `readVoterState`. The result is shared between receivers and must not be modified. */
export function readCarried({ ballot: voterState }: WithVoterState): VoterState {
  if (voterState === undefined) throw new Error("a carried voter state has lost what it says on its way");
  return voterState;
}
