/** A version without the lease grace would, as master, start VMs whose gates are still open (ADR 94). */
import { statSync } from "node:fs";
import { join } from "node:path";
import { DOWNGRADE_MARKER, type FeatureInUse } from "@quorate/contracts";
import { type ClusterReader, isGraceInUse } from "@quorate/core-vm";

/** `quorate upgrade` may be interrupted. The marker is needed only until the first host has the older version. */
const MARKER_LIFETIME_MS = 15 * 60_000;

export function leaseGraceInUse({ desired }: Pick<ClusterReader, "desired">): FeatureInUse[] {
  if (!isGraceInUse(desired?.grace)) return [];
  return [
    {
      feature: "lease-grace",
      message: "VMs run on for a while when their host has lost its quorum.",
      remedy: "Run the command on a host of the cluster. Its version ends that first.",
    },
  ];
}

/** Returns the part of this host's report that asks the master to end the lease grace. */
export function reportedDowngrade(runDir: string, nowMs = Date.now()): { endsGrace?: true } {
  const marker = statSync(join(runDir, DOWNGRADE_MARKER), { throwIfNoEntry: false });
  return marker !== undefined && nowMs < marker.mtimeMs + MARKER_LIFETIME_MS ? { endsGrace: true } : {};
}
