import {
  type CarriedShortForm,
  type CarriedVoterState,
  isUrgentVoterState,
  memoized,
  type NodeId,
  shortFormOf,
  type ShortVoterState,
  type VoterState,
} from "@quorate/contracts";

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

/** Replaces the product's `carryShortForm`. The text of an echo is the id of its node. */
export function carryShortUnencoded(voterState: VoterState, receivers: readonly NodeId[]): CarriedShortForm {
  const echoes = voterState.echoes.flatMap(({ node }) =>
    receivers.includes(node) ? [{ node, text: `${node}` }] : [],
  );
  return { text: "", isUrgent: isUrgentVoterState(voterState), echoes };
}

const sharedPartOf = memoized(shortFormOf);

/** Replaces the product's `readShortVoterState`. */
export function readCarriedShort(carried: WithVoterState, echo: string): ShortVoterState {
  const whole = readCarried(carried);
  const shared = sharedPartOf(whole);
  const own = whole.echoes.filter(({ node }) => node === Number(echo));
  return { ...shared, echoes: [...shared.echoes, ...own] };
}
