import { createCipheriv, createDecipheriv, hkdfSync } from "node:crypto";
import type { NodeId } from "@quorate/contracts";
import { TAG_BYTES } from "./envelope.ts";

const CIPHER = "aes-256-gcm";

/**
 * Derives the key of one sender in one incarnation. The session is random in every process. It keeps keys distinct, and
 * so prevents nonce reuse, even if an incarnation is used twice after a disk was restored or refused a write.
 *
 * Content for one `receiver` has a key of its own, because other content is sent to the others under the same counter.
 */
export function deriveKey(
  clusterKey: Buffer,
  clusterHash: Buffer,
  who: { node: NodeId; incarnation: number; session: bigint },
  receiver: NodeId | null = null,
): Buffer {
  const to = receiver === null ? "" : ` to ${receiver}`;
  const info = `quorate heartbeat 1 node ${who.node} incarnation ${who.incarnation} session ${who.session}${to}`;
  return Buffer.from(hkdfSync("sha256", clusterKey, clusterHash, info, 32));
}

/** The nonce is unique per key, because the counter never repeats on a ring. */
function nonceOf(ring: number, counter: number): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeUInt32BE(ring, 0);
  nonce.writeBigUInt64BE(BigInt(counter), 4);
  return nonce;
}

export function sealContent(
  key: Buffer,
  ring: number,
  counter: number,
  header: Buffer,
  content: Buffer,
): Buffer {
  const cipher = createCipheriv(CIPHER, key, nonceOf(ring, counter), { authTagLength: TAG_BYTES });
  cipher.setAAD(header);
  const sealed = cipher.update(content);
  cipher.final();
  return Buffer.concat([header, sealed, cipher.getAuthTag()]);
}

/** Decrypts the content. Null when it was not sealed with this key, or was changed in transit. */
export function openContent(
  key: Buffer,
  ring: number,
  counter: number,
  header: Buffer,
  sealed: Buffer,
): Buffer | null {
  const decipher = createDecipheriv(CIPHER, key, nonceOf(ring, counter), { authTagLength: TAG_BYTES });
  decipher.setAAD(header);
  decipher.setAuthTag(sealed.subarray(sealed.length - TAG_BYTES));
  const content = decipher.update(sealed.subarray(0, sealed.length - TAG_BYTES));
  try {
    decipher.final();
    return content;
  } catch {
    return null;
  }
}
