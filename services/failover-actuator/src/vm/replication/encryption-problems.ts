/** Says why the replicated disks that this host shares with a peer cannot be encrypted. */
import { ENCRYPTION_PROBE_PORT, type NodeId, type Reason, REPLICATION_PORTS } from "@quorate/contracts";

/** Two hosts learn of a new copy or setting at different moments, and a probe fails until both have. */
const LASTING_MS = 15_000;
const END_BY_HAND = "nft delete table inet quorate_replication; ip xfrm policy deleteall priority 17400";
const OR_OFF = "To replicate in clear instead, set `machines.replication_encryption: off`.";

/** `blocked` has the addresses between which the probe has failed. */
type Cause = "older" | { blocked: readonly [string, string] } | { error: unknown };

export type Harm = "clear" | "cut-off";

export class EncryptionProblems {
  readonly #byPeer = new Map<NodeId, { sinceMs: number; reason: Reason }>();

  note(peer: NodeId, cause: Cause | null, harm: Harm): void {
    if (cause === null) return void this.#byPeer.delete(peer);
    const { why, remedy } = explain(cause, peer);
    const state = harm === "clear" ? "are not encrypted yet" : "connect only encrypted, which fails";
    const message = `The disks that are replicated with node ${peer} ${state}: ${why}.`;
    const reason: Reason = { code: "DISK_ENCRYPTION_FAILED", message, facts: { node: peer, remedy } };
    this.#byPeer.set(peer, { sinceMs: this.#byPeer.get(peer)?.sinceMs ?? performance.now(), reason });
  }

  keepOnly(peers: ReadonlySet<NodeId>): void {
    for (const peer of this.#byPeer.keys()) if (!peers.has(peer)) this.#byPeer.delete(peer);
  }

  lasts(peer: NodeId): boolean {
    return performance.now() - (this.#byPeer.get(peer)?.sinceMs ?? Number.POSITIVE_INFINITY) >= LASTING_MS;
  }

  lasting(): Reason[] {
    return [...this.#byPeer].flatMap(([peer, { reason }]) => (this.lasts(peer) ? reason : []));
  }
}

function explain(cause: Cause, peer: NodeId): { why: string; remedy: string } {
  if (cause === "older")
    return {
      why: "that host runs an older version",
      remedy: `Upgrade node ${peer}. If it was downgraded by hand and the copies do not connect, run there: ${END_BY_HAND}`,
    };
  if ("error" in cause) {
    const text = cause.error instanceof Error ? cause.error.message : String(cause.error);
    return {
      why: text.replace(/\.?\s*$/, ""),
      remedy: `Check on both hosts that \`modprobe -a xfrm_user esp4 esp6\` works, and that TCP ${ENCRYPTION_PROBE_PORT} is free. ${OR_OFF}`,
    };
  }
  const { first, last } = REPLICATION_PORTS;
  return {
    why: `an encrypted test connection from ${cause.blocked.join(" to ")} does not pass`,
    remedy: `Allow ESP (IP protocol 50) and TCP ${first} to ${last} between these addresses, and give both the same MTU. ${OR_OFF}`,
  };
}
