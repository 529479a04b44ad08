import { randomBytes } from "node:crypto";
import { deflateRawSync } from "node:zlib";
import { invariant, type NodeId } from "@quorate/contracts";
import type { ShortHeartbeats } from "@quorate/core-membership";
import { deriveKey, sealContent } from "./cipher.ts";
import {
  clusterHashOf,
  DATAGRAM_BYTES_MAX,
  HEADER_BYTES,
  PROBE_RING,
  TAG_BYTES,
  writeEnvelope,
} from "./envelope.ts";
import { type HeartbeatContent, writeHeartbeat, writeOwnPart } from "./heartbeat-schema.ts";
import type { ClusterKey } from "./key-file.ts";

/**
 * Larger content is deflated, so that a datagram fits an Ethernet frame where possible: 1500 bytes less the IPv6, UDP
 * and Quorate headers. A cluster of three nodes is close to this limit. Deflating costs more than all other work on a
 * heartbeat.
 */
const DEFLATE_ABOVE_BYTES = 1380;

/**
 * By default zlib allocates 256 kB for each call. These options compress as well for content that fits their window.
 */
const SMALL = { windowBits: 12, memLevel: 5, chunkSize: 4096 };
const SMALL_BYTES = 3800;

/**
 * Seals a heartbeat for one peer on a ring. Peers with the same key and content get the same datagram. Null when it is
 * too large to send.
 */
export type Seal = (ring: number, key: ClusterKey, node: NodeId) => Buffer | null;

export interface Outgoing extends HeartbeatContent {
  readonly short?: ShortHeartbeats | null;
  /** All peers get the same content, so a short heartbeat has the parts for all of them. */
  readonly isMulticast?: boolean;
}

interface Content {
  readonly bytes: Buffer;
  readonly deflated: boolean;
  /** Null for the one content that all other peers get. */
  readonly receiver: NodeId | null;
}

/** Seals the heartbeats of one node in one incarnation. It owns the counters, so that no nonce is used twice. */
export class Sealer {
  readonly incarnation: number;
  readonly #node: NodeId;
  readonly #clusterHash: Buffer;
  /** The derived keys for each key in use, by receiver. Each is computed once. */
  readonly #keys = new WeakMap<ClusterKey, Map<NodeId | null, Buffer>>();
  readonly #session: bigint;
  readonly #counters: number[] = new Array<number>(PROBE_RING + 1).fill(0);

  constructor(options: { clusterName: string; node: NodeId; incarnation: number; session?: bigint }) {
    const { node, incarnation } = options;
    this.#node = node;
    this.incarnation = incarnation;
    this.#session = options.session ?? randomBytes(8).readBigUInt64BE(0);
    this.#clusterHash = clusterHashOf(options.clusterName);
  }

  /**
   * Prepares a heartbeat for these rings, under each ring's own counter. All keys and receivers share that counter, so
   * no peer sees gaps from datagrams to others.
   */
  seal(message: Outgoing, rings: readonly number[]): Seal {
    invariant(
      message.heartbeat.incarnation === this.incarnation,
      "the heartbeat is of the sealed incarnation",
    );
    const contentFor = contentsOf(message);
    const counters = new Map(
      rings.map((ring) => [
        ring,
        { counter: this.#nextCounter(ring), sealed: new Map<ClusterKey, Buffer>() },
      ]),
    );
    return (ring, key, node) => {
      const one = counters.get(ring);
      invariant(one !== undefined, "the ring was asked for");
      const content = contentFor(node);
      if (content.bytes.length > DATAGRAM_BYTES_MAX - HEADER_BYTES - TAG_BYTES) return null;
      if (content.receiver !== null) return this.#seal(ring, one.counter, key, content);
      const datagram = one.sealed.get(key) ?? this.#seal(ring, one.counter, key, content);
      one.sealed.set(key, datagram);
      return datagram;
    };
  }

  /** Prepares a probe. Its content is the interface's name, so that it cannot be replayed on another network. */
  sealProbe(device: string): (key: ClusterKey) => Buffer {
    const counter = this.#nextCounter(PROBE_RING);
    const content = { bytes: Buffer.from(device), deflated: false, receiver: null };
    const sealed = new Map<ClusterKey, Buffer>();
    return (key) => {
      const datagram = sealed.get(key) ?? this.#seal(PROBE_RING, counter, key, content);
      sealed.set(key, datagram);
      return datagram;
    };
  }

  #nextCounter(ring: number): number {
    const counter = (this.#counters[ring] ?? 0) + 1;
    this.#counters[ring] = counter;
    return counter;
  }

  #seal(ring: number, counter: number, key: ClusterKey, { bytes, deflated, receiver }: Content): Buffer {
    const who = { node: this.#node, incarnation: this.incarnation, session: this.#session };
    const envelope = { ring, deflated, addressed: receiver !== null, keyId: key.id, counter, ...who };
    let keys = this.#keys.get(key);
    if (keys === undefined) this.#keys.set(key, (keys = new Map<NodeId | null, Buffer>()));
    const derived = keys.get(receiver) ?? deriveKey(key.bytes, this.#clusterHash, who, receiver);
    keys.set(receiver, derived);
    return sealContent(derived, ring, counter, writeEnvelope(envelope, this.#clusterHash), bytes);
  }
}

/**
 * The content for each peer. There is only one without a receiver, or two would be sealed under one nonce. It is
 * written on demand, because at rest no peer gets the whole heartbeat.
 */
function contentsOf({ heartbeat, keys, short = null, isMulticast }: Outgoing): (node: NodeId) => Content {
  if (short === null) return onDemand(() => writeHeartbeat({ heartbeat, keys }));
  const shared = writeHeartbeat({ heartbeat: short.shared, keys });
  const parts = new Map(short.parts.map((part) => [part.hears.node, writeOwnPart(part)]));
  if (isMulticast === true) return onDemand(() => [shared, ...parts.values()].join("\n"));
  const whole = onDemand(() => writeHeartbeat({ heartbeat, keys }));
  // What all receivers share is deflated only once.
  const { bytes, deflated } = pack(shared, Math.max(...[...parts.values()].map(({ length }) => length + 1)));
  return (node) => {
    const part = parts.get(node);
    if (part === undefined) return whole();
    return { bytes: Buffer.concat([Buffer.from(`${part}\n`), bytes]), deflated, receiver: node };
  };
}

function onDemand(write: () => string): () => Content {
  let content: Content | undefined;
  return () => (content ??= { ...pack(write(), 0), receiver: null });
}

function pack(text: string, moreBytes: number): Omit<Content, "receiver"> {
  const plain = Buffer.from(text);
  const deflated = plain.length + moreBytes > DEFLATE_ABOVE_BYTES;
  return {
    bytes: deflated ? deflateRawSync(plain, plain.length <= SMALL_BYTES ? SMALL : {}) : plain,
    deflated,
  };
}
