import type { Link, NodeId, PeerState } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import type { Direction, Links } from "./links-schema.ts";

const ASK_LIMIT_MS = 1000;

/** One node's report on its peers. */
export interface PeerReport {
  node: NodeId;
  /** Why the node did not answer, or null if it did. */
  problem: string | null;
  peers: Array<{ node: NodeId; state: PeerState; lastHeardMs: number | null; links: Link[] }>;
}

/** Asks every node which peers it hears. */
export async function peerReports(bus: Bus, nodes: readonly NodeId[]): Promise<PeerReport[]> {
  return Promise.all(
    nodes.map(async (node): Promise<PeerReport> => {
      try {
        const { peers } = await bus.request("membership", "status", node, {}, ASK_LIMIT_MS);
        const agoMs = (atUs: number | null) =>
          atUs === null ? null : Math.max(0, Math.round((peers.stampUs - atUs) / 1000));
        return {
          node,
          problem: null,
          peers: peers.peers.map(({ node: peer, state, lastHeardUs, links }) => ({
            node: peer,
            state,
            lastHeardMs: agoMs(lastHeardUs),
            links,
          })),
        };
      } catch (error) {
        return { node, problem: error instanceof Error ? error.message : String(error), peers: [] };
      }
    }),
  );
}

export function linksOf(all: readonly PeerReport[]): Links {
  const of = (node: NodeId, peer: NodeId) =>
    all.find((each) => each.node === node)?.peers.find((each) => each.node === peer);
  const directions = all.flatMap(({ node: from }) =>
    all
      .filter(({ node: to }) => to !== from)
      .map(({ node: to }): Direction => {
        const heard = of(to, from);
        const own = of(from, to);
        // The sender's data only counts if it hears the receiver, because acknowledgements arrive in the receiver's
        // heartbeats.
        const senderView = own?.links.some(({ hears }) => hears) === true ? own : undefined;
        const rings =
          heard?.links.map(({ ring, hears, lossPercent }) => ({ ring, arrives: hears, lossPercent })) ??
          senderView?.links.map(({ ring, heard: arrives }) => ({ ring, arrives, lossPercent: null })) ??
          null;
        return { from, to, rings, lastHeardMs: heard?.lastHeardMs ?? null };
      }),
  );
  const silent = all.flatMap(({ node, problem }) => (problem === null ? [] : [{ node, problem }]));
  return { directions, silent };
}
