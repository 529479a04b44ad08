/** 1.1.0 cannot encrypt replication. It would leave the kernel's policies in place, and never renew a key (ADR 110). */
import { statSync } from "node:fs";
import { join } from "node:path";
import { CLEAR_REPLICATION_MARKER } from "@quorate/contracts";

/** `quorate upgrade` may be killed. It renews the marker after each step, and dates it ahead for an installation. */
const MARKER_LIFETIME_MS = 5 * 60_000;

export function isClearReplicationAsked(runDir: string, nowMs = Date.now()): boolean {
  const marker = statSync(join(runDir, CLEAR_REPLICATION_MARKER), { throwIfNoEntry: false });
  return marker !== undefined && nowMs < marker.mtimeMs + MARKER_LIFETIME_MS;
}
