/**
 * The TLS identity of a host's nats-server, and the peers that it accepts.
 *
 * nats-server requires certificates and a CA. Each host creates both itself: it derives the CA from a secret that all
 * hosts share, issues a certificate for its own key, and renews that long before it expires. Access is controlled not
 * by the CA but by the keys in the node list (`pinned_certs`).
 */
import { createPrivateKey } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { type ClusterConfig, COMMON_KEY, haveOwnKeys, type NodeId } from "@quorate/contracts";
import { clusterAuthority, createHostCertificate } from "./certificate.ts";
import { userDirectory } from "../process/node-file.ts";
import { writeFileDurablySync } from "../storage/durable-file.ts";
import { readTextOrEmpty } from "../storage/read-text.ts";
import { type HostKey, pinOf, usableHostKeys } from "./host-key.ts";
import { KEY_FILES } from "./key-files.ts";

/** A certificate always has at least nine years left, so a clock that is ahead by less does no harm. */
const YEAR_S = 365.25 * 24 * 3600;
const VALID_S = 10 * YEAR_S;
const RENEW_BEFORE_EXPIRY_S = 9 * YEAR_S;

const IDENTITY = "identity.pem";

export interface MessageIdentity {
  certificateFile: string;
  keyFile: string;
  /** The file with the trusted CAs. */
  caFile: string;
  /**
   * The fingerprints of the accepted keys. It is null while any node uses the shared key: then any trusted certificate
   * is accepted.
   */
  pins: readonly string[] | null;
  /** When the host's own certificate expires, or null if it uses the shared certificate. */
  until: string | null;
}

/** `announced` holds keys that nodes have presented but that the local node list lacks so far. Throws QuorateError. */
export function messageIdentity(
  { runDir, keysDir, nodeId }: { runDir: string; keysDir: string; nodeId: NodeId },
  { clusterName, nodes }: ClusterConfig,
  routePassword: string,
  announced: ReadonlyMap<NodeId, string> = new Map(),
  nowS: number = Date.now() / 1000,
): MessageIdentity {
  const authority = authorityOf(clusterName, routePassword);
  // The server cannot read the keys directory, so it gets copies.
  const directory = userDirectory(runDir, "bus");
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const [caFile, path] = [join(directory, "authorities.crt"), join(directory, IDENTITY)];
  writeIfChanged(caFile, `${authority.certificatePem}${readTextOrEmpty(join(keysDir, KEY_FILES.ca))}`);
  const keysOf = nodes.map(({ id, keys = [COMMON_KEY] }) => [
    ...keys,
    ...(announced.has(id) ? [announced.get(id) ?? ""] : []),
  ]);
  const pins = haveOwnKeys(nodes) ? [...new Set(keysOf.flat())].sort().map(pinOf) : null;
  const held = usableHostKeys(keysDir, nodeId);
  const names = nodes.find(({ id }) => id === nodeId)?.keys ?? [];
  const [listed] = names.flatMap((name) => held.find((key) => key.name === name) ?? []);
  // A host that has lost its listed key uses its newest one, which peers with a newer node list may know.
  const own = listed ?? (names.length === 0 || names.includes(COMMON_KEY) ? undefined : held.at(-1));
  if (own === undefined) {
    const pems = [KEY_FILES.certificate, KEY_FILES.key].map((file) => readTextOrEmpty(join(keysDir, file)));
    if (!pems.includes("")) writeIfChanged(path, pems.join("\n"));
    return { certificateFile: path, keyFile: path, caFile, pins, until: null };
  }
  const known = new RegExp(`^# ${own.name} (\\d+)$`, "m").exec(readTextOrEmpty(path))?.[1];
  let until = Number(known ?? 0);
  if (until < nowS + RENEW_BEFORE_EXPIRY_S) {
    until = Math.floor(nowS + VALID_S);
    writeIfChanged(path, identityText(own, until, clusterName, nodeId));
  }
  return { certificateFile: path, keyFile: path, caFile, pins, until: new Date(until * 1000).toISOString() };

  function identityText(key: HostKey, end: number, cluster: string, node: NodeId): string {
    const host = { name: `node ${node} of ${cluster}`, key: createPrivateKey(key.pem), until: end };
    return `# ${key.name} ${end}\n${createHostCertificate(authority, host)}${key.pem}`;
  }
}

/** Returns when the certificate for this host's own key expires, or null if it has not created one. */
export function certificateExpiry(runDir: string): string | null {
  const until = /^# \S+ (\d+)$/m.exec(readTextOrEmpty(join(userDirectory(runDir, "bus"), IDENTITY)))?.[1];
  return until === undefined ? null : new Date(Number(until) * 1000).toISOString();
}

let cachedAuthority:
  | { clusterName: string; secret: string; authority: ReturnType<typeof clusterAuthority> }
  | undefined;

/** The CA is cached, because it is needed every few seconds and creating it takes a key derivation and a signature. */
function authorityOf(clusterName: string, secret: string): ReturnType<typeof clusterAuthority> {
  if (cachedAuthority?.clusterName !== clusterName || cachedAuthority.secret !== secret)
    cachedAuthority = { clusterName, secret, authority: clusterAuthority(clusterName, secret) };
  return cachedAuthority.authority;
}

function writeIfChanged(path: string, text: string): void {
  if (readTextOrEmpty(path) !== text) writeFileDurablySync(path, text, { mode: 0o644 });
}
