import type { VoterState, CarriedVoterState } from "@quorate/contracts";

/** Without the text: every receiver gets the ballot itself, so nobody writes or reads one. */
type WithVoterState = CarriedVoterState & { readonly ballot?: VoterState };

/** As `carryVoterState`. */
export function carry(voterState: VoterState): WithVoterState {
  const { node, name, leaving, stored } = voterState;
  return { node, name, leaving, stored, text: "", ballot: voterState };
}

/** As `readVoterState`. What it answers is shared: never change it. */
export function readCarried({ ballot: voterState }: WithVoterState): VoterState {
  if (voterState === undefined) throw new Error("a carried ballot has lost what it says on its way");
  return voterState;
}
