import { inflateRawSync } from "node:zlib";
import type { NodeId } from "@quorate/contracts";
import type { CounterName, Envelope, Heartbeat } from "@quorate/core-membership";
import { deriveKey, openContent } from "./cipher.ts";
import {
  clusterHashOf,
  type EnvelopeRefusal,
  HEADER_BYTES,
  PROBE_RING,
  readEnvelope,
  type WireEnvelope,
} from "./envelope.ts";
import { readHeartbeat, type HeartbeatContent } from "./heartbeat-schema.ts";
import type { ClusterKey } from "./key-file.ts";
import type { KeyTable } from "./key-table.ts";

/** The size limit for inflated content. Content is inflated only after it has been authenticated. */
export const CONTENT_BYTES_MAX = 256 * 1024;

const NEWLINE = Buffer.from("\n");

export type Refusal =
  | EnvelopeRefusal
  | CounterName
  | "refused_wrong_ring"
  | "refused_foreign_key"
  | "refused_unauthentic"
  | "refused_content";

export type Opened =
  | { readonly ok: true; readonly envelope: Envelope; readonly heartbeat: Heartbeat }
  /** `node` is the claimed sender, if the header could be read. It may be forged. */
  | { readonly ok: false; readonly refusal: Refusal; readonly node: NodeId | null };

interface KnownKey {
  /** The key from which `key` was derived. */
  readonly source: ClusterKey;
  readonly incarnation: number;
  readonly session: bigint;
  readonly key: Buffer;
  /** The key of content that is for this node alone. */
  readonly addressedKey: Buffer;
  /** The newest content and its parsed form. The same content arrives on every ring and is parsed only once. */
  readonly newest: { readonly content: Buffer; readonly parsed: HeartbeatContent } | null;
}

interface OpenerOptions {
  readonly clusterName: string;
  readonly keys: Pick<KeyTable, "find" | "heard">;
  readonly self: NodeId;
}

/**
 * Authenticates and decrypts datagrams, with the cheapest checks first. A sender without a node's key can cause no more
 * than two key derivations and one failed decryption per datagram, and nothing is stored about it.
 */
export class Opener {
  readonly #clusterName: string;
  readonly #clusterHash: Buffer;
  readonly #keys: Pick<KeyTable, "find" | "heard">;
  readonly #self: NodeId;
  readonly #known = new Map<NodeId, KnownKey>();

  constructor(options: OpenerOptions) {
    this.#clusterName = options.clusterName;
    this.#clusterHash = clusterHashOf(options.clusterName);
    this.#keys = options.keys;
    this.#self = options.self;
  }

  /**
   * `checkEnvelope` (the core's `evaluateEnvelope`) checks the header before decryption, and returns null to accept it.
   */
  open(datagram: Buffer, ring: number, checkEnvelope: (envelope: Envelope) => CounterName | null): Opened {
    const unsealed = this.#unseal(datagram, ring, checkEnvelope);
    if ("refusal" in unsealed) return { ok: false, ...unsealed };
    const { envelope, content, known } = unsealed;
    const same = known.newest !== null && known.newest.content.equals(content);
    const parsed = same ? known.newest.parsed : this.#read(content, envelope);
    if (parsed === null) return { ok: false, refusal: "refused_content", node: envelope.node };
    this.#known.set(envelope.node, { ...known, newest: { content, parsed } });
    this.#keys.heard(envelope.node, known.source, parsed.keys);
    return { ok: true, envelope, heartbeat: parsed.heartbeat };
  }

  /** Opens a probe that arrived on this interface. Returns its envelope, or why it is refused. */
  openProbe(
    datagram: Buffer,
    device: string,
    checkEnvelope: (envelope: Envelope) => CounterName | null,
  ): Envelope | Refusal {
    const unsealed = this.#unseal(datagram, PROBE_RING, checkEnvelope);
    if ("refusal" in unsealed) return unsealed.refusal;
    return unsealed.content.equals(Buffer.from(device)) ? unsealed.envelope : "refused_content";
  }

  #unseal(
    datagram: Buffer,
    ring: number,
    checkEnvelope: (envelope: Envelope) => CounterName | null,
  ):
    | { envelope: WireEnvelope; content: Buffer; known: KnownKey }
    | { refusal: Refusal; node: NodeId | null } {
    const envelope = readEnvelope(datagram, this.#clusterHash);
    if (typeof envelope === "string") return { refusal: envelope, node: null };
    const refuse = (refusal: Refusal) => ({ refusal, node: envelope.node });
    if (envelope.ring !== ring) return refuse("refused_wrong_ring");
    const forbidden = checkEnvelope(envelope);
    if (forbidden !== null) return refuse(forbidden);
    const source = this.#keys.find(envelope.node, envelope.keyId);
    if (source === undefined) return refuse("refused_foreign_key");
    const known = this.#keyOf(envelope, source);
    if (known === null) return refuse("refused_stale_incarnation");
    const content = openContent(
      envelope.addressed ? known.addressedKey : known.key,
      ring,
      envelope.counter,
      datagram.subarray(0, HEADER_BYTES),
      datagram.subarray(HEADER_BYTES),
    );
    return content === null ? refuse("refused_unauthentic") : { envelope, content, known };
  }

  /** Forgets nodes that are no longer in the node list. */
  retain(nodes: ReadonlySet<NodeId>): void {
    for (const node of this.#known.keys()) if (!nodes.has(node)) this.#known.delete(node);
  }

  /**
   * Returns null for a second session of one incarnation. Only one of them can be the node, and the first one seen
   * wins.
   */
  #keyOf(envelope: WireEnvelope, source: ClusterKey): KnownKey | null {
    const { node, incarnation, session } = envelope;
    const known = this.#known.get(node);
    if (known !== undefined && known.incarnation === incarnation) {
      if (known.session !== session) return null;
      if (known.source === source) return known;
    }
    const who = { node, incarnation, session };
    const key = deriveKey(source.bytes, this.#clusterHash, who);
    const addressedKey = deriveKey(source.bytes, this.#clusterHash, who, this.#self);
    return { source, incarnation, session, key, addressedKey, newest: null };
  }

  #read(content: Buffer, envelope: WireEnvelope): HeartbeatContent | null {
    const partBytes = envelope.addressed ? content.indexOf(NEWLINE) + 1 : 0;
    let plain = content.subarray(partBytes);
    if (envelope.deflated) {
      try {
        plain = inflateRawSync(plain, { maxOutputLength: CONTENT_BYTES_MAX });
      } catch {
        return null;
      }
    }
    if (partBytes > 0) plain = Buffer.concat([plain, NEWLINE, content.subarray(0, partBytes - 1)]);
    const parsed = readHeartbeat(plain, this.#self);
    if (parsed === null) return null;
    const { heartbeat } = parsed;
    const consistent =
      heartbeat.cluster === this.#clusterName &&
      heartbeat.node === envelope.node &&
      heartbeat.incarnation === envelope.incarnation;
    return consistent ? parsed : null;
  }
}
