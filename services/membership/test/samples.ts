import { type CarriedVoterState, carryVoterState, type NodeId, receivedCode } from "@quorate/contracts";
import type { Heartbeat } from "@quorate/core-membership";
import { seededBytes } from "@quorate/testing";
import { type ClusterKey, clusterKeyOf } from "../src/wire/key-file.ts";
import { Opener } from "../src/wire/opener.ts";
import { Sealer } from "../src/wire/sealer.ts";

export const KEY = clusterKeyOf(seededBytes(128, "cluster key"));
export const CLUSTER = "VMmanager";

export function bootOf(node: NodeId): string {
  return node.toString(16).padStart(16, "0");
}

export function voterStateOf(
  node: NodeId,
  atUs: number,
  voters: readonly NodeId[] = [2, 4, 8],
): CarriedVoterState {
  return carryVoterState({
    node,
    name: { bootId: bootOf(node), atUs },
    changed: false,
    tokenMs: 1000,
    term: 3,
    follows: 4,
    master: false,
    released: null,
    preVote: null,
    preVoteFor: null,
    view: { term: 3, number: 2, members: voters.map((voter) => ({ node: voter, bootId: bootOf(voter) })) },
    out: false,
    clean: null,
    stored: { term: 3, version: 2, digest: "c".repeat(64) },
    committed: null,
    able: { ok: true, code: receivedCode("able"), message: "This node could serve." },
    amnesic: false,
    votesSince: [1, 1],
    leaving: false,
    echoes: voters.map((voter) => ({
      node: voter,
      received: { bootId: bootOf(voter), atUs: atUs - voter, ageUs: voter * 1000 },
      granted: { bootId: bootOf(voter), atUs: atUs - voter },
      sinceLastGrantUs: voter * 1000,
    })),
  });
}

export function heartbeatOf(node: NodeId, incarnation: number, more: Partial<Heartbeat> = {}): Heartbeat {
  return {
    cluster: CLUSTER,
    node,
    incarnation,
    bootId: bootOf(node),
    goodbye: false,
    // The advertised revision is the one that the voter state reports as stored.
    config: more.ballot?.stored ?? null,
    hears: [{ node: 2, incarnation: 77, links: [{ ring: 0, ageUs: 5 }] }],
    ballot: null,
    ...more,
  };
}

export function sealerOf(node: NodeId, incarnation: number, more: { clusterName?: string } = {}): Sealer {
  return new Sealer({ clusterName: CLUSTER, node, incarnation, ...more });
}

/** An opener that accepts any sender with this key. */
export function openerOf(key: ClusterKey = KEY, self: NodeId = 2): Opener {
  const keys = { find: (_: NodeId, id: number) => (id === key.id ? key : undefined), heard: () => undefined };
  return new Opener({ clusterName: CLUSTER, keys, self });
}

/** Seals one datagram, on ring 0 by default. */
export function sealed(sealer: Sealer, heartbeat: Heartbeat, ring = 0, key: ClusterKey = KEY): Buffer {
  const seal = sealer.seal({ heartbeat, keys: { table: "0123abcd", own: null } }, [ring]);
  return orThrow(seal(ring, key, 2));
}

export function orThrow(datagram: Buffer | null): Buffer {
  if (datagram === null) throw new Error("too large");
  return datagram;
}
