/**
 * Per-host key pairs. A private key is generated on its host and never leaves it. The public key is in the node list,
 * from which the other nodes learn it.
 */
import {
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  ECDH,
  generateKeyPairSync,
  hash,
  hkdfSync,
  type KeyObject,
  sign,
  verify,
} from "node:crypto";
import { mkdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { COMMON_KEY, type NodeId, QuorateError, type HeartbeatSender } from "@quorate/contracts";
import { writeFileDurablySync } from "../storage/durable-file.ts";

const CURVE = "prime256v1";
/** How many keys a host retains. It can still talk to a peer that has missed up to three key rotations. */
const MAX_RETAINED_KEYS = 4;
const KEY_BLOCK = /^# (\S+) (\S+)\n(-----BEGIN PRIVATE KEY-----\n[^-]+-----END PRIVATE KEY-----\n)/gm;

export interface HostKey {
  /** The public key, as it appears in the node list. */
  readonly name: string;
  readonly sinceMs: number;
  readonly pem: string;
}

/** The file name includes the node id, because a copied keys directory may contain another host's keys. */
function hostKeyPath(keysDir: string, node: NodeId): string {
  return join(keysDir, `node-${node}.key`);
}

/**
 * Returns the host's keys, oldest first, or none if it has not generated any. Throws QuorateError KEY_MODE or
 * KEY_INVALID.
 */
export function readHostKeys(keysDir: string, node: NodeId): HostKey[] {
  const path = hostKeyPath(keysDir, node);
  const status = statSync(path, { throwIfNoEntry: false });
  if (status === undefined) return [];
  if ((status.mode & 0o077) !== 0) {
    throw new QuorateError(
      "KEY_MODE",
      `${path} has mode ${(status.mode & 0o777).toString(8).padStart(4, "0")}: others can read or change it.`,
      `chmod go= ${path}; if others may have read it: quorate keys rotate`,
    );
  }
  const keys = [...readFileSync(path, "utf8").matchAll(KEY_BLOCK)].map(
    ([, name = "", since = "", pem = ""]): HostKey => ({ name, sinceMs: Date.parse(since), pem }),
  );
  if (keys.length > 0) return keys;
  throw new QuorateError(
    "KEY_INVALID",
    `${path} holds no key of this host.`,
    `Remove it, and give the host a new one, on another host of the cluster: quorate node add HOST`,
  );
}

/**
 * Like `readHostKeys`, but returns no keys on an error. The node reports that at its start, and it must not crash a
 * running process.
 */
export function usableHostKeys(keysDir: string, node: NodeId): HostKey[] {
  try {
    return readHostKeys(keysDir, node);
  } catch {
    return [];
  }
}

/** Generates a key and stores it with the newest existing ones. Throws QuorateError. */
export function makeHostKey(keysDir: string, node: NodeId): HostKey {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: CURVE });
  const sinceMs = Math.floor(Date.now() / 1000) * 1000;
  const pem = privateKey.export({ type: "pkcs8", format: "pem" });
  const key: HostKey = { name: nameOf(privateKey), sinceMs, pem };
  writeHostKeys(keysDir, node, [...readHostKeys(keysDir, node), key].slice(-MAX_RETAINED_KEYS));
  return key;
}

/** Returns the keys that are older than all that the node list has for this host. */
export function retiredKeys(held: readonly HostKey[], listed: readonly string[]): HostKey[] {
  const oldest = held.findIndex(({ name }) => listed.includes(name));
  return held.slice(0, Math.max(0, oldest));
}

/** Throws QuorateError. */
export function deleteRetiredKeys(keysDir: string, node: NodeId, listed: readonly string[]): void {
  const held = readHostKeys(keysDir, node);
  const { length } = retiredKeys(held, listed);
  if (length > 0) writeHostKeys(keysDir, node, held.slice(length));
}

function writeHostKeys(keysDir: string, node: NodeId, keys: readonly HostKey[]): void {
  const text = keys.map((each) => `# ${each.name} ${new Date(each.sinceMs).toISOString()}\n${each.pem}`);
  mkdirSync(keysDir, { recursive: true, mode: 0o700 });
  writeFileDurablySync(hostKeyPath(keysDir, node), text.join(""), { mode: 0o600 });
}

function nameOf(key: KeyObject): string {
  const { x = "", y = "" } = createPublicKey(key).export({ format: "jwk" });
  const point = Buffer.concat([Buffer.from([4]), Buffer.from(x, "base64url"), Buffer.from(y, "base64url")]);
  return ECDH.convertKey(point, CURVE, undefined, "base64url", "compressed");
}

/** Returns null if the name is not a point on the curve, which is the case for about half of all typos. */
function publicKeyOf(name: string): KeyObject | null {
  let point: Buffer;
  try {
    point = Buffer.from(ECDH.convertKey(name, CURVE, "base64url", "hex", "uncompressed"), "hex");
  } catch {
    return null;
  }
  const [x, y] = [point.subarray(1, 33), point.subarray(33)].map((half) => half.toString("base64url"));
  return createPublicKey({ format: "jwk", key: { kty: "EC", crv: "P-256", x: x ?? "", y: y ?? "" } });
}

/**
 * Derives the secret that only two hosts share, by ECDH of this host's private key and the other's public key. Returns
 * null if `other` is not a valid key.
 */
export function sharedSecret(own: HostKey, other: string): Buffer | null {
  const publicKey = publicKeyOf(other);
  if (publicKey === null) return null;
  const secret = diffieHellman({ privateKey: createPrivateKey(own.pem), publicKey });
  const both = [own.name, other].sort().join(" ");
  return Buffer.from(hkdfSync("sha256", secret, "", `quorate hosts ${both}`, 128));
}

/** The text must begin with its purpose, because the same key signs for TLS. */
export function signAsHost(own: HostKey, text: string): Buffer {
  return sign("sha256", Buffer.from(text), own.pem);
}

export function isSignedByHost(name: string, text: string, signature: Buffer): boolean {
  const publicKey = publicKeyOf(name);
  return publicKey !== null && verify("sha256", Buffer.from(text), publicKey, signature);
}

/** Returns a short digest of the node list's keys. It is equal on all nodes that know the same keys for every node. */
export function keyTableDigest(nodes: readonly HeartbeatSender[]): string {
  const listed = nodes.map(({ id, keys = [COMMON_KEY] }): [NodeId, string[]] => [id, keys]);
  const text = JSON.stringify(listed.sort(([left], [right]) => left - right));
  return hash("sha256", text).slice(0, 8);
}

/** Whether the text is a valid public key. This catches about half of all typos. */
export function isHostKey(name: string): boolean {
  return /^A[\w-]{43}$/.test(name) && publicKeyOf(name) !== null;
}

const pins = new Map<string, string>();

/**
 * Returns the fingerprint of a public key for nats-server's `pinned_certs`. An invalid key yields one that matches
 * nothing.
 */
export function pinOf(name: string): string {
  let pin = pins.get(name);
  if (pin === undefined) {
    const der = publicKeyOf(name)?.export({ type: "spki", format: "der" }) ?? name;
    pin = hash("sha256", der);
    pins.set(name, pin);
  }
  return pin;
}
