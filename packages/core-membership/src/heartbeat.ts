import type { CarriedVoterState, ConfigRef, NodeId } from "@quorate/contracts";

/** What the sender of a heartbeat has received from one peer. */
export interface Hears {
  readonly node: NodeId;
  /** The incarnation of the peer that was heard. Hearing an earlier one proves nothing about the current one. */
  readonly incarnation: number;
  /** Sorted by ring. `ageUs` is the time since the newest datagram, on the sender's clock. */
  readonly links: readonly { readonly ring: number; readonly ageUs: number }[];
}

/** In a short heartbeat, replaces the entries of all peers that the sender has heard on time on one network. */
export interface HeardRest {
  /** The highest of their ages. */
  readonly ageUs: number;
  /** The other peers. They keep their entry for as long as its age can matter. */
  readonly except: readonly NodeId[];
}

export type RingRest = HeardRest & { readonly ring: number };

/**
 * How a node learns which hosts it reaches on a network: from the heartbeats of the ring that runs over that interface,
 * or, where there is no ring, from probes that the others send to its address there.
 */
export type Observed =
  { readonly device: string; readonly ring: number } | { readonly device: string; readonly address: string };

/** `Observed` as it is sent in a heartbeat. For probes it adds how long ago each peer was heard. */
export type Observation =
  | Extract<Observed, { ring: number }>
  | (Extract<Observed, { address: string }> & {
      readonly hears: readonly { readonly node: NodeId; readonly ageUs: number }[];
      readonly rest?: HeardRest | undefined;
    });

/** The excerpt of a config revision that is sent to the witness, which does not get the full text. */
export interface WitnessNote {
  readonly ref: ConfigRef;
  readonly text: string;
}

/** The encrypted content of one datagram. The envelope repeats node and incarnation in authenticated clear text. */
export interface Heartbeat {
  readonly cluster: string;
  readonly node: NodeId;
  readonly incarnation: number;
  readonly bootId: string;
  /** The sender is leaving the cluster, and this incarnation sends nothing but goodbyes from now on. */
  readonly goodbye: boolean;
  /** The revision that the sender's evaluator reports as stored. Null until it has reported one. */
  readonly config: ConfigRef | null;
  readonly hears: readonly Hears[];
  /** One entry for each network whose interface the sender has. Missing if there is none. */
  readonly networks?: readonly Observation[] | undefined;
  /** Present while the witness has not reported this revision or a newer one as stored. */
  readonly note?: WitnessNote | undefined;
  /** A voter state that has not been sent before. Null when the evaluator has provided no new one. */
  readonly ballot: CarriedVoterState | null;
  /** The sender asks for short heartbeats. */
  readonly readsShort?: boolean | undefined;
  /** Present in a short heartbeat, whose `ballot` has the text of the short form. */
  readonly short?: { readonly isUrgent: boolean; readonly rest: readonly RingRest[] } | undefined;
  /** The receiver's echo, in a short heartbeat that it has received. */
  readonly echo?: string;
}

/** What a short heartbeat says to one receiver alone. */
export interface OwnPart {
  readonly hears: Hears;
  readonly echo: string;
}

/** The short heartbeats that may replace a whole one. `hears.node` names the receiver of each part. */
export interface ShortHeartbeats {
  readonly shared: Heartbeat;
  readonly parts: readonly OwnPart[];
}

/** The clear-text header of every datagram. All of it is authenticated, and none of it is trusted before that check. */
export interface Envelope {
  readonly node: NodeId;
  readonly incarnation: number;
  readonly ring: number;
  /** Counts the datagrams of one sender, incarnation and ring, starting at 1. */
  readonly counter: number;
}
