/**
 * With what a host's message server proves who it is, and whom it lets in.
 *
 * nats-server wants certificates, and an authority for them. Each host makes both by itself: the authority of what all hosts
 * have, a certificate of the host's own key, and a new one long before that ends. Neither lets anybody in; the keys of the
 * node list do (`pinned_certs`).
 */
import { createPrivateKey } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type ClusterConfig, COMMON_KEY, haveOwnKeys, type NodeId } from "@quorate/contracts";
import { clusterAuthority, createHostCertificate } from "./certificate.ts";
import { writeFileDurablySync } from "./durable-file.ts";
import { type HostKey, pinOf, usableHostKeys } from "./host-key.ts";
import { KEY_FILES } from "./key-files.ts";

/** A clock that is ahead by less than nine years harms nobody. */
const YEAR_S = 365.25 * 24 * 3600;
const VALID_S = 10 * YEAR_S;
const RENEWED_BEFORE_S = 9 * YEAR_S;

const IDENTITY = "identity.pem";

export interface MessageIdentity {
  certificateFile: string;
  keyFile: string;
  /** Of whose certificates are taken at all. */
  caFile: string;
  /** Fingerprints of the keys that are let in; null: whoever has a certificate, as long as a node has the common one. */
  pins: readonly string[] | null;
  /** When the own certificate ends; null: it is the common one. */
  until: string | null;
}

/** `told`: keys that nodes have named themselves, which the node list here does not have yet. Throws QuorateError. */
export function messageIdentity(
  { runDir, keysDir, nodeId }: { runDir: string; keysDir: string; nodeId: NodeId },
  { clusterName, nodes }: ClusterConfig,
  routePassword: string,
  told: ReadonlyMap<NodeId, string> = new Map(),
  nowS: number = Date.now() / 1000,
): MessageIdentity {
  const authority = authorityOf(clusterName, routePassword);
  const caFile = join(runDir, "authorities.crt");
  keep(caFile, `${authority.certificatePem}${readText(join(keysDir, KEY_FILES.ca))}`);
  const keysOf = nodes.map(({ id, keys = [COMMON_KEY] }) => [
    ...keys,
    ...(told.has(id) ? [told.get(id) ?? ""] : []),
  ]);
  const pins = haveOwnKeys(nodes) ? [...new Set(keysOf.flat())].sort().map(pinOf) : null;
  const held = usableHostKeys(keysDir, nodeId);
  const names = nodes.find(({ id }) => id === nodeId)?.keys ?? [];
  const [listed] = names.flatMap((name) => held.find((key) => key.name === name) ?? []);
  // Who has lost his key is known by his newest to those who have a later list than he.
  const own = listed ?? (names.length === 0 || names.includes(COMMON_KEY) ? undefined : held.at(-1));
  if (own === undefined) {
    const [certificateFile, keyFile] = [KEY_FILES.certificate, KEY_FILES.key].map((file) =>
      join(keysDir, file),
    );
    return { certificateFile: certificateFile ?? "", keyFile: keyFile ?? "", caFile, pins, until: null };
  }
  const path = join(runDir, IDENTITY);
  const known = new RegExp(`^# ${own.name} (\\d+)$`, "m").exec(readText(path))?.[1];
  let until = Number(known ?? 0);
  if (until < nowS + RENEWED_BEFORE_S) {
    until = Math.floor(nowS + VALID_S);
    keep(path, identityText(own, until, clusterName, nodeId));
  }
  return { certificateFile: path, keyFile: path, caFile, pins, until: new Date(until * 1000).toISOString() };

  function identityText(key: HostKey, end: number, cluster: string, node: NodeId): string {
    const host = { name: `node ${node} of ${cluster}`, key: createPrivateKey(key.pem), until: end };
    return `# ${key.name} ${end}\n${createHostCertificate(authority, host)}${key.pem}`;
  }
}

/** When the certificate ends that this host has made of its own key; null: it has made none. */
export function certificateEnd(runDir: string): string | null {
  const until = /^# \S+ (\d+)$/m.exec(readText(join(runDir, IDENTITY)))?.[1];
  return until === undefined ? null : new Date(Number(until) * 1000).toISOString();
}

let made: { clusterName: string; secret: string; authority: ReturnType<typeof clusterAuthority> } | undefined;

/** It is asked for every few seconds, and to make it takes a key and a signature. */
function authorityOf(clusterName: string, secret: string): ReturnType<typeof clusterAuthority> {
  if (made?.clusterName !== clusterName || made.secret !== secret)
    made = { clusterName, secret, authority: clusterAuthority(clusterName, secret) };
  return made.authority;
}

function keep(path: string, text: string): void {
  if (readText(path) !== text) writeFileDurablySync(path, text, { mode: 0o600 });
}

function readText(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
