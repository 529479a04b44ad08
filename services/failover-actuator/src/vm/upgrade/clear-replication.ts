/** 1.1.0 cannot encrypt replication. It would leave the kernel's policies in place, and never renew a key (ADR 110). */
import { statSync } from "node:fs";
import { join } from "node:path";
import { CLEAR_REPLICATION_MARKER, type Reason, type VmsConfig } from "@quorate/contracts";

/** `quorate upgrade` may be killed. It renews the marker after each step, and dates it ahead for an installation. */
const MARKER_LIFETIME_MS = 5 * 60_000;

export function isClearReplicationAsked(runDir: string, nowMs = Date.now()): boolean {
  const marker = statSync(join(runDir, CLEAR_REPLICATION_MARKER), { throwIfNoEntry: false });
  return marker !== undefined && nowMs < marker.mtimeMs + MARKER_LIFETIME_MS;
}

/** The request outlasts a `quorate upgrade --back` that stops halfway, so `status` must show that it is in force. */
export function clearReplicationProblems(
  runDir: string,
  machines: VmsConfig | undefined,
  copyCount: number,
): Reason[] {
  if (copyCount === 0 || machines?.replicationEncryption === "off" || !isClearReplicationAsked(runDir))
    return [];
  const message =
    "This host replicates its disks in clear, because it was asked to prepare for going back to 1.1.0.";
  const remedy =
    "Finish that: `quorate upgrade --back`. To stay on this version, install its package on all hosts, " +
    `and run there: rm -f ${join(runDir, CLEAR_REPLICATION_MARKER)}`;
  return [{ code: "DISK_ENCRYPTION_FAILED", message, facts: { remedy } }];
}
