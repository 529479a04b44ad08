/** Replaces the certificate that all hosts share, and seals it for its way from one host to another. */
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes, X509Certificate } from "node:crypto";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type ClusterConfig, QuorateError } from "@quorate/contracts";
import { z } from "zod";
import { writeFileDurablySync } from "../storage/durable-file.ts";
import { type ClusterCertificate, createClusterCertificate, generationOf } from "./certificate.ts";
import { type HostKey, sharedSecret } from "./host-key.ts";
import { KEY_FILES } from "./key-files.ts";

/** Holds all three files while they are written, because a node does not start with a part of them. */
const NEXT_FILE = "cluster.next";
const CIPHER = "aes-256-gcm";
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

const CertificateSchema = z.object({ caPem: z.string(), certificatePem: z.string(), keyPem: z.string() });

export function newSharedCertificate(config: ClusterConfig, generation = 0): ClusterCertificate {
  // The certificate lists only addresses, which nodes and the API's clients connect to. A name may not be ASCII, and
  // nats-server refuses such names.
  const addresses = [
    ...config.nodes.flatMap((node) => node.addresses),
    ...config.clusterIps.map(({ address }) => address),
  ];
  return createClusterCertificate(config.clusterName, addresses, generation);
}

export function certificateFiles({ keyPem, caPem, certificatePem }: ClusterCertificate) {
  return [
    { name: KEY_FILES.key, content: Buffer.from(keyPem), mode: 0o600 },
    { name: KEY_FILES.ca, content: Buffer.from(caPem), mode: 0o644 },
    { name: KEY_FILES.certificate, content: Buffer.from(certificatePem), mode: 0o644 },
  ];
}

/** Throws QuorateError KEY_INVALID or DISK_FULL. */
export function readSharedCertificate(keysDir: string): ClusterCertificate & { generation: number } {
  finishCertificateChange(keysDir);
  const read = (name: string) => readFileSync(join(keysDir, name), "utf8");
  try {
    const certificatePem = read(KEY_FILES.certificate);
    const generation = generationOf(new X509Certificate(certificatePem));
    return { caPem: read(KEY_FILES.ca), certificatePem, keyPem: read(KEY_FILES.key), generation };
  } catch (error) {
    throw new QuorateError(
      "KEY_INVALID",
      `Cannot read the cluster's certificate in ${keysDir}: ${(error as Error).message}.`,
      "Copy ca.crt, cluster.crt and cluster.key from another node and keep the files' modes.",
      { cause: error },
    );
  }
}

/** Throws QuorateError DISK_FULL. */
export function storeSharedCertificate(keysDir: string, certificate: ClusterCertificate): void {
  writeFileDurablySync(join(keysDir, NEXT_FILE), JSON.stringify(certificate), { mode: 0o600 });
  finishCertificateChange(keysDir);
}

/** Completes a change that a crash or a full disk has interrupted. Throws QuorateError DISK_FULL. */
export function finishCertificateChange(keysDir: string): void {
  const path = join(keysDir, NEXT_FILE);
  if (!existsSync(path)) return;
  const next = parsed(() => readFileSync(path));
  for (const { name, content, mode } of next === null ? [] : certificateFiles(next))
    writeFileDurablySync(join(keysDir, name), content, { mode });
  rmSync(path, { force: true });
}

/** Two hosts, and the digest of the keys in their node list. Both must have the same list. */
export interface HostPair {
  readonly own: HostKey;
  readonly other: string;
  readonly table: string;
}

/** Encrypts the certificate and its key so that only the other host can read them, and no nats-server on the way. */
export function sealCertificate(certificate: ClusterCertificate, pair: HostPair): string {
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv(CIPHER, keyOf(pair), nonce);
  const body = Buffer.concat([cipher.update(JSON.stringify(certificate)), cipher.final()]);
  return Buffer.concat([nonce, cipher.getAuthTag(), body]).toString("base64");
}

/** Returns null unless one of the pair has sealed it, with the same node list. */
export function openCertificate(
  sealed: string,
  pair: HostPair,
): (ClusterCertificate & { generation: number }) | null {
  const bytes = Buffer.from(sealed, "base64");
  const certificate = parsed(() => {
    const nonce = bytes.subarray(0, NONCE_BYTES);
    const decipher = createDecipheriv(CIPHER, keyOf(pair), nonce, { authTagLength: TAG_BYTES });
    decipher.setAuthTag(bytes.subarray(NONCE_BYTES, NONCE_BYTES + TAG_BYTES));
    return Buffer.concat([decipher.update(bytes.subarray(NONCE_BYTES + TAG_BYTES)), decipher.final()]);
  });
  if (certificate === null) return null;
  return { ...certificate, generation: generationOf(new X509Certificate(certificate.certificatePem)) };
}

function keyOf({ own, other, table }: HostPair): Buffer {
  const secret = sharedSecret(own, other);
  if (secret === null)
    throw new QuorateError("KEY_INVALID", `${other} is not a host's key.`, "See the keys: quorate keys");
  return Buffer.from(hkdfSync("sha256", secret, table, "quorate certificate", 32));
}

function parsed(read: () => Buffer): ClusterCertificate | null {
  try {
    return CertificateSchema.parse(JSON.parse(read().toString()));
  } catch {
    return null;
  }
}
