import { createPrivateKey, randomBytes, X509Certificate } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { type ClusterConfig, QuorateError } from "@quorate/contracts";
import { KEY_FILES } from "./key-files.ts";
import { certificateFiles, finishCertificateChange, newSharedCertificate } from "./shared-certificate.ts";
import { readRoutePassword } from "../bus/nats-server.ts";
import { writeFileDurablySync } from "../storage/durable-file.ts";

/** corosync-keygen writes 256 bytes; corosync accepts 128 to 4096. */
const AUTHKEY_BYTES = 256;
const AUTHKEY_MINIMUM_BYTES = 128;
const AUTHKEY_MAXIMUM_BYTES = 4096;

const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

interface KeyFile {
  name: string;
  content: Uint8Array;
  mode: number;
}

function newAuthkey(): KeyFile {
  return { name: KEY_FILES.authkey, content: randomBytes(AUTHKEY_BYTES), mode: 0o400 };
}

function newRoutePassword(): KeyFile {
  const content = Buffer.from(`${randomBytes(32).toString("base64url")}\n`);
  return { name: KEY_FILES.routePassword, content, mode: 0o600 };
}

function newCertificate(config: ClusterConfig): KeyFile[] {
  return certificateFiles(newSharedCertificate(config));
}

/** Generates the key files that all nodes of a new cluster share, without writing them to disk. */
export function newClusterKeys(config: ClusterConfig): KeyFile[] {
  return [newAuthkey(), newRoutePassword(), ...newCertificate(config)];
}

/** Creates the missing key files and leaves existing ones alone. Returns the names of the new files. */
export function createClusterKeys(keysDir: string, config: ClusterConfig): string[] {
  const made: string[] = [];
  mkdirSync(keysDir, { recursive: true, mode: 0o700 });
  const write = ({ name, content, mode }: KeyFile) => {
    writeFileDurablySync(join(keysDir, name), content, { mode });
    made.push(name);
  };
  const missing = (name: string) => !existsSync(join(keysDir, name));

  if (missing(KEY_FILES.authkey)) write(newAuthkey());
  if (missing(KEY_FILES.routePassword)) write(newRoutePassword());
  const names = [KEY_FILES.ca, KEY_FILES.certificate, KEY_FILES.key];
  const missingFiles = names.filter(missing);
  if (missingFiles.length > 0) {
    if (missingFiles.length < names.length) {
      throw new QuorateError(
        "KEY_INVALID",
        `${keysDir} has only a part of the cluster certificate; ${missingFiles.join(", ")} missing.`,
        "Copy the whole directory from another node. If there is no other node, remove the certificate's files " +
          "and run `quorate init` again.",
      );
    }
    for (const file of newCertificate(config)) write(file);
  }
  return made;
}

/** Throws QuorateError KEY_INVALID or KEY_MODE with the remedy when a key cannot be used as it is. */
export function checkClusterKeys(keysDir: string): void {
  finishCertificateChange(keysDir);
  for (const name of Object.values(KEY_FILES).sort()) {
    const path = join(keysDir, name);
    let mode: number;
    let size: number;
    try {
      ({ mode, size } = statSync(path));
      readFileSync(path);
    } catch (error) {
      throw new QuorateError(
        "KEY_INVALID",
        `Cannot read ${path}: ${(error as Error).message}.`,
        "Copy the whole directory from another node and keep the files' modes. Only the very first node creates keys: `quorate init`.",
        { cause: error },
      );
    }
    const isSecret = name !== KEY_FILES.ca && name !== KEY_FILES.certificate;
    if (isSecret && (mode & 0o077) !== 0) {
      throw new QuorateError(
        "KEY_MODE",
        `${path} has mode ${(mode & 0o777).toString(8).padStart(4, "0")}: others can read or change it.`,
        `chmod go= ${path}; if others may have read it, give all nodes new ones: quorate keys rotate`,
      );
    }
    if (name === KEY_FILES.authkey && (size < AUTHKEY_MINIMUM_BYTES || size > AUTHKEY_MAXIMUM_BYTES)) {
      throw new QuorateError(
        "KEY_INVALID",
        `${path} has ${size} bytes; a key has ${AUTHKEY_MINIMUM_BYTES} to ${AUTHKEY_MAXIMUM_BYTES}.`,
        "Copy the key of another node, or create one with corosync-keygen.",
      );
    }
  }
  readRoutePassword(keysDir);
  checkCertificate(keysDir);
}

/**
 * Detects files from two clusters, or an incomplete set. With those nats-server would not start, or could not reach its
 * peers.
 */
function checkCertificate(keysDir: string): void {
  const read = (name: string) => readFileSync(join(keysDir, name));
  let fits: boolean;
  try {
    const certificate = new X509Certificate(read(KEY_FILES.certificate));
    // The file has several authorities during a key rotation.
    const authorities = read(KEY_FILES.ca).toString().match(PEM_CERTIFICATE) ?? [];
    fits =
      certificate.checkPrivateKey(createPrivateKey(read(KEY_FILES.key))) &&
      authorities.some((authority) => certificate.verify(new X509Certificate(authority).publicKey));
  } catch {
    fits = false;
  }
  if (fits) return;
  const names = [KEY_FILES.ca, KEY_FILES.certificate, KEY_FILES.key].join(", ");
  throw new QuorateError(
    "KEY_INVALID",
    `${names} in ${keysDir} are damaged or do not belong together.`,
    "Copy the whole directory from another node and keep the files' modes.",
  );
}
