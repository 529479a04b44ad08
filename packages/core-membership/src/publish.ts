import { isSameJson, type Peer, type PeersMessage } from "@quorate/contracts";
import { evaluateLink } from "./failure-detector.ts";
import { publishBatch } from "./heard-batch.ts";
import { lossPercent } from "./replay-window.ts";
import type { MembershipState, PeerRecord } from "./state.ts";
import type { StepContext } from "./context.ts";

function peerOf(state: MembershipState, peer: PeerRecord, nowUs: number): Peer {
  return {
    node: peer.node,
    state: peer.state,
    sinceUs: peer.sinceUs,
    lastHeardUs: peer.lastHeardUs,
    bootId: peer.bootId,
    incarnation: peer.incarnation,
    config: peer.config,
    links: peer.links.map((link) => {
      const { hears, heard } = evaluateLink(state, link, nowUs);
      return { ring: link.ring, hears, heard, lossPercent: hears ? lossPercent(link.window) : 100 };
    }),
    reason: peer.reason,
  };
}

/**
 * The full membership status for the node's other services. Its stamp is the last tick, by which everything that had
 * arrived was read and passed on. The evaluator counts a peer's silence only up to that stamp, or a node that was
 * frozen would take its own unread queue for the failure of every peer.
 */
export function peersMessage(state: MembershipState, nowUs: number): PeersMessage {
  return messageOf(
    state,
    state.peers.map((peer) => peerOf(state, peer, nowUs)),
  );
}

function messageOf(state: MembershipState, peers: readonly Peer[]): PeersMessage {
  return {
    stampUs: state.health.lastTickUs,
    node: state.self,
    bootId: state.bootId,
    incarnation: state.incarnation,
    patience: Math.round(state.health.timeoutMultiplier * 1000) / 1000,
    // The witness has only an excerpt of the configuration, so it must not appear as a source to fetch from.
    peers: peers.map((peer) => (peer.node === state.config.witness ? { ...peer, config: null } : peer)),
    networks: [...state.networks],
  };
}

/** Whether a peer has changed since it was last published. Ages and loss rates are ignored. */
export function hasChanged(state: MembershipState, peer: PeerRecord, nowUs: number): boolean {
  const { published } = peer;
  if (published === null || published.state !== peer.state || published.sinceUs !== peer.sinceUs) return true;
  if (published.incarnation !== peer.incarnation || published.bootId !== peer.bootId) return true;
  if (published.reason.code !== peer.reason.code || !isSameJson(published.config, peer.config)) return true;
  // The links can be compared by index, because rings change only with a configuration, which always publishes.
  return peer.links.some((link, index) => {
    const { hears, heard } = evaluateLink(state, link, nowUs);
    return hears !== published.links[index]?.hears || heard !== published.links[index].heard;
  });
}

/** Publishes the full membership status to the node's other services. */
export function publish(context: StepContext): void {
  const { state, nowUs, effects } = context;
  // A status must not overtake a voter state, because the evaluator counts a peer's silence up to its stamp.
  publishBatch(context);
  const peers = state.peers.map((peer) => ({ ...peer, published: peerOf(state, peer, nowUs) }));
  state.peers = peers;
  state.lastPublishedUs = nowUs;
  const published = peers.map((peer) => peer.published);
  effects.push({ kind: "publish-peers", message: messageOf(state, published) });
}
