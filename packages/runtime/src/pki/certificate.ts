import {
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
  randomBytes,
  sign,
  type X509Certificate,
} from "node:crypto";
import { addressBytes } from "@quorate/contracts/addresses";
import {
  bits,
  explicit,
  implicit,
  integer,
  octets,
  oid,
  sequence,
  set,
  text,
  time,
  booleanTrue,
} from "./der.ts";

/**
 * A cluster must not stop because a clock is wrong or a date has passed. So certificates are valid from 1970, where a
 * clock without a battery starts, and those that are not renewed automatically have "no well-defined expiration date"
 * (RFC 5280).
 */
const NOT_BEFORE = "19700101000000Z";
const NOT_AFTER = "99991231235959Z";

/** The PKCS #8 prefix of an Ed25519 private key. The key's 32 bytes follow it. */
const ED25519_PKCS8_PREFIX = Buffer.from("302e020100300506032b657004220420", "hex");

export interface ClusterCertificate {
  caPem: string;
  certificatePem: string;
  keyPem: string;
}

interface Extension {
  id: string;
  critical: boolean;
  value: Uint8Array;
}

/**
 * Creates a CA and one certificate that all nodes use, both as client and as server. The CA's key is discarded, so
 * nobody can issue a second certificate. Each replacement has a higher `generation` than the one before.
 */
export function createClusterCertificate(
  clusterName: string,
  addresses: readonly string[],
  generation = 0,
): ClusterCertificate {
  const authority = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const node = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const authorityName = distinguishedName(
    generation === 0 ? `${clusterName} authority` : `authority ${generation} of ${clusterName}`,
  );
  const caPem = certificate({
    issuer: authorityName,
    subject: authorityName,
    publicKey: authority.publicKey,
    signer: authority.privateKey,
    extensions: authorityExtensions(authority.publicKey),
  });
  const certificatePem = certificate({
    issuer: authorityName,
    subject: distinguishedName(`${clusterName} node`),
    publicKey: node.publicKey,
    signer: authority.privateKey,
    extensions: nodeExtensions(authority.publicKey, addresses),
  });
  return {
    caPem,
    certificatePem,
    keyPem: node.privateKey.export({ type: "pkcs8", format: "pem" }),
  };
}

export function generationOf({ issuer }: X509Certificate): number {
  return Number(/^CN=authority (\d{1,15}) of /.exec(issuer)?.[1] ?? 0);
}

function authorityExtensions(key: KeyObject): Extension[] {
  return [
    { id: "2.5.29.19", critical: true, value: sequence(booleanTrue()) },
    // keyCertSign and cRLSign
    { id: "2.5.29.15", critical: true, value: bits(Buffer.from([0x06]), 1) },
    { id: "2.5.29.14", critical: false, value: octets(keyIdentifier(key)) },
  ];
}

function nodeExtensions(authority: KeyObject, addresses: readonly string[]): Extension[] {
  return [
    { id: "2.5.29.19", critical: true, value: sequence() },
    // digitalSignature
    { id: "2.5.29.15", critical: true, value: bits(Buffer.from([0x80]), 7) },
    // serverAuth and clientAuth
    {
      id: "2.5.29.37",
      critical: false,
      value: sequence(oid("1.3.6.1.5.5.7.3.1"), oid("1.3.6.1.5.5.7.3.2")),
    },
    { id: "2.5.29.35", critical: false, value: sequence(implicit(0, keyIdentifier(authority))) },
    { id: "2.5.29.17", critical: false, value: sequence(...alternativeNames(addresses)) },
  ];
}

/**
 * The cluster's CA. It exists because nats-server accepts no certificate without one, and plays no part in access
 * control.
 */
export interface Authority {
  readonly name: Buffer;
  readonly key: KeyObject;
  /** The CA's certificate, which is identical on all hosts. */
  readonly certificatePem: string;
}

/** Derives the CA from a secret that all hosts share, so it needs to be neither distributed nor stored. */
export function clusterAuthority(clusterName: string, secret: string): Authority {
  const seed = Buffer.from(hkdfSync("sha256", secret, "", "quorate authority", 32));
  const key = createPrivateKey({
    key: Buffer.concat([ED25519_PKCS8_PREFIX, seed]),
    format: "der",
    type: "pkcs8",
  });
  const name = distinguishedName(`${clusterName} hosts`);
  const publicKey = createPublicKey(key);
  const certificatePem = certificate({
    issuer: name,
    subject: name,
    publicKey,
    signer: key,
    serial: keyIdentifier(publicKey).subarray(0, 16),
    extensions: authorityExtensions(publicKey),
  });
  return { name, key, certificatePem };
}

/** Creates one host's certificate, for use as client and as server. `until` is its expiry in seconds since 1970. */
export function createHostCertificate(
  authority: Authority,
  host: { name: string; key: KeyObject; until: number },
): string {
  const until = new Date(host.until * 1000).toISOString().replaceAll(/[-:T]|\.\d+/g, "");
  return certificate({
    issuer: authority.name,
    subject: distinguishedName(host.name),
    publicKey: createPublicKey(host.key),
    signer: authority.key,
    notAfter: until,
    extensions: nodeExtensions(createPublicKey(authority.key), []),
  });
}

/** When nats-server dials a route by address, it verifies the peer's certificate against the name `localhost`. */
function alternativeNames(addresses: readonly string[]): Uint8Array[] {
  const unique = [...new Set(addresses)].sort();
  return [implicit(2, Buffer.from("localhost")), ...unique.map((each) => implicit(7, addressBytes(each)))];
}

function distinguishedName(commonName: string): Buffer {
  return sequence(set(sequence(oid("2.5.4.3"), text(commonName.slice(0, 64)))));
}

function keyIdentifier(key: KeyObject): Buffer {
  return createHash("sha256")
    .update(key.export({ type: "spki", format: "der" }))
    .digest()
    .subarray(0, 20);
}

function certificate(options: {
  issuer: Buffer;
  subject: Buffer;
  publicKey: KeyObject;
  signer: KeyObject;
  extensions: Extension[];
  serial?: Buffer;
  notAfter?: string;
}): string {
  const isEd25519 = options.signer.asymmetricKeyType === "ed25519";
  const algorithm = sequence(oid(isEd25519 ? "1.3.101.112" : "1.2.840.10045.4.3.2"));
  const serial = Buffer.from(options.serial ?? randomBytes(16));
  // These bits keep the serial number positive and its first byte non-zero, so its DER encoding has a fixed length.
  serial[0] = ((serial[0] ?? 0) & 0x7f) | 0x40;
  const body = sequence(
    explicit(0, integer(Buffer.from([2]))),
    integer(serial),
    algorithm,
    options.issuer,
    sequence(time(NOT_BEFORE), time(options.notAfter ?? NOT_AFTER)),
    options.subject,
    options.publicKey.export({ type: "spki", format: "der" }),
    explicit(
      3,
      sequence(
        ...options.extensions.map(({ id, critical, value }) =>
          sequence(oid(id), ...(critical ? [booleanTrue()] : []), octets(value)),
        ),
      ),
    ),
  );
  const whole = sequence(body, algorithm, bits(sign(isEd25519 ? null : "sha256", body, options.signer)));
  const lines = whole.toString("base64").replaceAll(/(.{64})/g, "$1\n");
  return `-----BEGIN CERTIFICATE-----\n${lines.trimEnd()}\n-----END CERTIFICATE-----\n`;
}
