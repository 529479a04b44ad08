import { randomBytes } from "node:crypto";
import { deflateRawSync } from "node:zlib";
import { invariant, type NodeId } from "@quorate/contracts";
import { deriveKey, sealContent } from "./cipher.ts";
import {
  clusterHashOf,
  DATAGRAM_BYTES_MAX,
  HEADER_BYTES,
  PROBE_RING,
  TAG_BYTES,
  writeEnvelope,
} from "./envelope.ts";
import { type HeartbeatContent, writeHeartbeat } from "./heartbeat-schema.ts";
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

/** Seals one content for a ring with a key. Peers that share a key get the same datagram. */
export type Seal = (ring: number, key: ClusterKey) => Buffer;

/** Seals the heartbeats of one node in one incarnation. It owns the counters, so that no nonce is used twice. */
export class Sealer {
  readonly incarnation: number;
  readonly #node: NodeId;
  readonly #clusterHash: Buffer;
  /** The derived key for each key in use, computed once. */
  readonly #keys = new WeakMap<ClusterKey, Buffer>();
  readonly #session: bigint;
  readonly #counters: number[] = new Array<number>(PROBE_RING + 1).fill(0);

  constructor(options: { clusterName: string; node: NodeId; incarnation: number; session?: bigint }) {
    const { node, incarnation } = options;
    this.#node = node;
    this.incarnation = incarnation;
    this.#session = options.session ?? randomBytes(8).readBigUInt64BE(0);
    this.#clusterHash = clusterHashOf(options.clusterName);
  }

  /** Prepares the same content for each ring, under that ring's own counter. Null when it is too large to send. */
  seal(message: HeartbeatContent, rings: readonly number[]): Seal | null {
    invariant(
      message.heartbeat.incarnation === this.incarnation,
      "the heartbeat is of the sealed incarnation",
    );
    const plain = writeHeartbeat(message);
    const deflated = plain.length > DEFLATE_ABOVE_BYTES;
    const content = deflated ? deflateRawSync(plain, plain.length <= SMALL_BYTES ? SMALL : {}) : plain;
    if (content.length > DATAGRAM_BYTES_MAX - HEADER_BYTES - TAG_BYTES) return null;
    return this.#prepare(rings, content, deflated);
  }

  /** Prepares a probe. Its content is the interface's name, so that it cannot be replayed on another network. */
  sealProbe(device: string): (key: ClusterKey) => Buffer {
    const seal = this.#prepare([PROBE_RING], Buffer.from(device), false);
    return (key) => seal(PROBE_RING, key);
  }

  /**
   * All keys share one counter value per ring. It never repeats under any key, and no peer sees gaps from datagrams to
   * others.
   */
  #prepare(rings: readonly number[], content: Buffer, deflated: boolean): Seal {
    const counters = new Map(
      rings.map((ring) => {
        const counter = (this.#counters[ring] ?? 0) + 1;
        this.#counters[ring] = counter;
        return [ring, { counter, sealed: new Map<ClusterKey, Buffer>() }];
      }),
    );
    return (ring, key) => {
      const one = counters.get(ring);
      invariant(one !== undefined, "the ring was asked for");
      let datagram = one.sealed.get(key);
      if (datagram === undefined) {
        datagram = this.#seal(ring, one.counter, key, content, deflated);
        one.sealed.set(key, datagram);
      }
      return datagram;
    };
  }

  #seal(ring: number, counter: number, key: ClusterKey, content: Buffer, deflated: boolean): Buffer {
    const who = { node: this.#node, incarnation: this.incarnation, session: this.#session };
    const header = writeEnvelope({ ring, deflated, keyId: key.id, counter, ...who }, this.#clusterHash);
    let derived = this.#keys.get(key);
    if (derived === undefined) {
      derived = deriveKey(key.bytes, this.#clusterHash, who);
      this.#keys.set(key, derived);
    }
    return sealContent(derived, ring, counter, header, content);
  }
}
