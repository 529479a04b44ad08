import type { CarriedVoterState, ConfigRef, NodeId } from "@quorate/contracts";

/** What the sender hears of one peer. */
export interface Hears {
  readonly node: NodeId;
  /** Which incarnation of the peer: a statement about an earlier one says nothing about the present one. */
  readonly incarnation: number;
  /** Sorted by ring; `ageUs` is the time since the newest datagram, on the sender's clock. */
  readonly links: readonly { readonly ring: number; readonly ageUs: number }[];
}

/**
 * How a node learns whom it reaches on a network: by the ring that runs over its interface (`hears` says the rest), or,
 * where none does, by probes that the others send to its address there.
 */
export type Observed =
  | { readonly device: string; readonly ring: number }
  | { readonly device: string; readonly address: string };

/** The same as the sender says it: of probes also how long ago each peer was heard. */
export type Observation =
  | Extract<Observed, { ring: number }>
  | (Extract<Observed, { address: string }> & {
      readonly hears: readonly { readonly node: NodeId; readonly ageUs: number }[];
    });

/** What the witness is told of the configuration, whose content it does not get. */
export interface WitnessNote {
  readonly ref: ConfigRef;
  readonly text: string;
}

/** The sealed content of one datagram. The envelope repeats node and incarnation in the clear, authenticated. */
export interface Heartbeat {
  readonly cluster: string;
  readonly node: NodeId;
  readonly incarnation: number;
  readonly bootId: string;
  /** The sender is going away for good; nothing of this incarnation follows. */
  readonly goodbye: boolean;
  /** What the sender's evaluator says to have stored; null until it said so. */
  readonly config: ConfigRef | null;
  /** Sorted by node. */
  readonly hears: readonly Hears[];
  /** Of the networks whose interface the sender has; an earlier version says nothing of any. */
  readonly networks?: readonly Observation[] | undefined;
  /** For the witness, while it does not say that it has this or a newer one. */
  readonly note?: WitnessNote | undefined;
  /** Only ever a ballot that was not sent before; null when the evaluator is silent. */
  readonly ballot: CarriedVoterState | null;
}

/** What stands in the clear on every datagram. All of it is authenticated, none of it is believed before. */
export interface Envelope {
  readonly node: NodeId;
  readonly incarnation: number;
  readonly ring: number;
  /** Per sender, incarnation and ring; starts at 1 and rises by one with every datagram. */
  readonly counter: number;
}
