import type { HeardMessage, NodeId, PeerState, PeersMessage, Reason } from "@quorate/contracts";
import type { Heartbeat } from "./heartbeat.ts";
import type { CounterName, MembershipState, PeerRecord } from "./state.ts";

/** What the shell has to do, in this order. */
export type MembershipEffect =
  /** Make durable before anything after it in the list is done. */
  | { readonly kind: "persist"; readonly incarnation: number }
  /** Seal once per ring, send to every peer on it. */
  | { readonly kind: "send"; readonly heartbeat: Heartbeat }
  /** Seal one probe for this network, and send it to these addresses there. */
  | { readonly kind: "probe"; readonly device: string; readonly addresses: readonly string[] }
  | { readonly kind: "publish-heard"; readonly message: HeardMessage }
  | { readonly kind: "publish-peers"; readonly message: PeersMessage }
  | {
      readonly kind: "peer-changed";
      readonly node: NodeId;
      readonly old: PeerState;
      readonly new: PeerState;
      readonly reason: Reason;
    }
  /** A link began or ceased to carry both ways. */
  | {
      readonly kind: "link-changed";
      readonly node: NodeId;
      readonly ring: number;
      readonly up: boolean;
      readonly reason: Reason;
    }
  /** The groups that reach each other on a network; null: nobody is apart there. */
  | {
      readonly kind: "reach-changed";
      readonly device: string;
      readonly old: string | null;
      readonly new: string | null;
      readonly reason: Reason;
    }
  /** The peer is back after an outage: its half-dead TCP routes only delay the bus. */
  | { readonly kind: "break-route"; readonly node: NodeId };

/** A step's own copy of the state and its counters. What the other fields hold is shared: replaced, never changed. */
export type Draft = { -readonly [Key in keyof MembershipState]: MembershipState[Key] } & {
  readonly counters: Record<CounterName, number>;
};

/** One step in the making: the state to be, and what comes of it. */
export interface Turn {
  readonly state: Draft;
  readonly nowUs: number;
  readonly effects: MembershipEffect[];
  readonly reasons: Reason[];
}

export function beginTurn(before: MembershipState, nowUs: number): Turn {
  return { state: { ...before, counters: { ...before.counters } }, nowUs, effects: [], reasons: [] };
}

export function replacePeer(state: Draft, peer: PeerRecord): void {
  state.peers = state.peers.map((other) => (other.node === peer.node ? peer : other));
}
