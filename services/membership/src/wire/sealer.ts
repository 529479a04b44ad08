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
import { type Said, writeHeartbeat } from "./heartbeat-schema.ts";
import type { ClusterKey } from "./key-file.ts";

/**
 * Above this content is deflated, so that a datagram fits an Ethernet frame where possible: 1500 bytes less the
 * headers of IPv6, UDP and ours. Three nodes are just below, or just above; deflating costs more than all else in a heartbeat.
 */
const DEFLATE_ABOVE_BYTES = 1380;

/** zlib takes a quarter of a megabyte from the kernel each time unless it is told otherwise. Up to its window this packs as well. */
const SMALL = { windowBits: 12, memLevel: 5, chunkSize: 4096 };
const SMALL_BYTES = 3800;

/** Seals one content on one ring with a key; who is sent the same key's gets the same datagram. */
export type Seal = (ring: number, key: ClusterKey) => Buffer;

/** Seals the heartbeats of one node in one incarnation; owns the counters, so that no nonce comes twice. */
export class Sealer {
  readonly incarnation: number;
  readonly #node: NodeId;
  readonly #clusterHash: Buffer;
  /** Derived once for each key that is spoken with. */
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

  /** The same content for each of the rings, under a counter of its own; null when it is too large to send. */
  seal(said: Said, rings: readonly number[]): Seal | null {
    invariant(said.heartbeat.incarnation === this.incarnation, "the heartbeat is of the sealed incarnation");
    const plain = writeHeartbeat(said);
    const deflated = plain.length > DEFLATE_ABOVE_BYTES;
    const content = deflated ? deflateRawSync(plain, plain.length <= SMALL_BYTES ? SMALL : {}) : plain;
    if (content.length > DATAGRAM_BYTES_MAX - HEADER_BYTES - TAG_BYTES) return null;
    return this.#prepare(rings, content, deflated);
  }

  /** For the network of this interface, of which the content is the name: recorded there it is of no use elsewhere. */
  sealProbe(device: string): (key: ClusterKey) => Buffer {
    const seal = this.#prepare([PROBE_RING], Buffer.from(device), false);
    return (key) => seal(PROBE_RING, key);
  }

  /** One counter for all keys: with none of them it comes twice, and nobody misses what others were sent. */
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
