import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { ClusterConfig } from "@quorate/contracts";
import { revisionBytes } from "@quorate/contracts/revision-text";
import { hostsResolver } from "./hosts-file.ts";
import { type ReadConfig, type ReadResult, readClusterConfig, refusalError } from "./validate/validate.ts";

/**
 * All services hash and parse a config revision through this module, because two that disagreed about a digest or about
 * the address of a name would never commit anything. The text must always come from `revisionText`.
 */
export const HOSTS_FILE = "/etc/hosts";

/** Returns the hex SHA-256 of the file's bytes, which identifies a config revision across the cluster. */
export function revisionDigest(text: string): string {
  return hash("sha256", revisionBytes(text));
}

/**
 * Calls `readClusterConfig` and resolves names from this host's hosts file, because DNS may be down during a failover.
 * Without that file only addresses work, and the error names the unresolved host. Never throws.
 */
export function readHostConfig(text: string, fileName: string, hostsFile = HOSTS_FILE): ReadResult {
  return readClusterConfig(text, fileName, { resolveName: hostsResolver(hostsText(hostsFile)) });
}

/** Like `readHostConfig`, but throws QuorateError CONFIG_SYNTAX or CONFIG_INVALID for an invalid file. */
export function hostConfig(text: string, fileName: string, hostsFile = HOSTS_FILE): ClusterConfig {
  const read = readHostConfig(text, fileName, hostsFile);
  if (!read.ok) throw refusalError(read);
  return read.config;
}

/**
 * Parses a config revision that another service sent. Returns null if it does not match the digest in `ref`, or is
 * invalid.
 */
export function readSentRevision(
  sent: { readonly ref: { readonly digest: string }; readonly text: string },
  fileName: string,
  hostsFile = HOSTS_FILE,
): ReadConfig | null {
  if (revisionDigest(sent.text) !== sent.ref.digest) return null;
  const read = readHostConfig(sent.text, fileName, hostsFile);
  return read.ok ? read : null;
}

function hostsText(hostsFile: string): string {
  try {
    return readFileSync(hostsFile, "utf8");
  } catch {
    return "";
  }
}
