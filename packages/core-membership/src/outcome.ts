import type { HeardMessage, NodeId, PeerState, PeersMessage, Reason } from "@quorate/contracts";
import type { Heartbeat } from "./heartbeat.ts";
import type { MembershipState } from "./state.ts";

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

export interface Outcome {
  readonly state: MembershipState;
  readonly effects: readonly MembershipEffect[];
  readonly reasons: readonly Reason[];
}

export function unchanged(state: MembershipState): Outcome {
  return { state, effects: [], reasons: [] };
}

/**
 * Runs the next stage on what the last one left, adding up effects and reasons.
 * Not called `then`: a module that exports that is mistaken for a promise.
 */
export function andThen(outcome: Outcome, stage: (state: MembershipState) => Outcome): Outcome {
  const next = stage(outcome.state);
  if (outcome.effects.length === 0 && outcome.reasons.length === 0) return next;
  return {
    state: next.state,
    effects: joined(outcome.effects, next.effects),
    reasons: joined(outcome.reasons, next.reasons),
  };
}

/** Most stages add nothing. */
function joined<Item>(first: readonly Item[], then: readonly Item[]): readonly Item[] {
  if (then.length === 0) return first;
  return first.length === 0 ? then : [...first, ...then];
}
