import type {
  HeardMessage,
  HeardShortMessage,
  NodeId,
  PeerState,
  PeersMessage,
  Reason,
} from "@quorate/contracts";
import type { Heartbeat, ShortHeartbeats } from "./heartbeat.ts";
import type { CounterName, MembershipState, PeerRecord } from "./state.ts";

/** What the shell must do, in the order given. */
export type MembershipEffect =
  /** The incarnation must be stored before any later effect is carried out. */
  | { readonly kind: "persist"; readonly incarnation: number }
  /** The heartbeat is sealed and sent to every peer on every ring, in the short form if there is one for the peer. */
  | { readonly kind: "send"; readonly heartbeat: Heartbeat; readonly short: ShortHeartbeats | null }
  /** One probe is sealed for this network and sent to these addresses on it. */
  | { readonly kind: "probe"; readonly device: string; readonly addresses: readonly string[] }
  | { readonly kind: "publish-heard"; readonly message: HeardMessage }
  | { readonly kind: "publish-heard-short"; readonly message: HeardShortMessage }
  | { readonly kind: "publish-peers"; readonly message: PeersMessage }
  | {
      readonly kind: "peer-changed";
      readonly node: NodeId;
      readonly old: PeerState;
      readonly new: PeerState;
      readonly reason: Reason;
    }
  /** A link has started or stopped working in both directions. */
  | {
      readonly kind: "link-changed";
      readonly node: NodeId;
      readonly ring: number;
      readonly up: boolean;
      readonly reason: Reason;
    }
  /** The partition of a network has changed. Null stands for no partition. */
  | {
      readonly kind: "reach-changed";
      readonly device: string;
      readonly old: string | null;
      readonly new: string | null;
      readonly reason: Reason;
    }
  /** The peer is back after an outage. Its stale TCP routes must be reset, because they only delay the bus. */
  | { readonly kind: "break-route"; readonly node: NodeId };

/**
 * A step's shallow copy of the state, with its own counters. The values of other fields are shared and must not be
 * mutated.
 */
export type Draft = { -readonly [Key in keyof MembershipState]: MembershipState[Key] } & {
  readonly counters: Record<CounterName, number>;
};

/** The context of one step: the next state, and the effects and reasons collected so far. */
export interface StepContext {
  readonly state: Draft;
  readonly nowUs: number;
  readonly effects: MembershipEffect[];
  readonly reasons: Reason[];
}

export function beginStep(before: MembershipState, nowUs: number): StepContext {
  return { state: { ...before, counters: { ...before.counters } }, nowUs, effects: [], reasons: [] };
}

export function replacePeer(state: Draft, peer: PeerRecord): void {
  state.peers = state.peers.map((other) => (other.node === peer.node ? peer : other));
}
