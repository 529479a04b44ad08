/** The names by which a host announces what its version can do. */
import { z } from "zod";

/**
 * The one feature switch: all behaviour since 1.1.0 that needs every host. `quorate upgrade` refuses a package without it
 * while such behaviour is in use.
 */
export const SAFE_DEFAULTS = "safe-defaults";

/**
 * What a report and the package announce. This version reads only `SAFE_DEFAULTS`. 1.1.0 looks for all the other names,
 * and treats a host that lacks one as too old for the cluster's records, the lease grace or a VM's storage.
 */
export const VM_FEATURES = [
  "cluster-records",
  "migration-control",
  "open-vswitch-gate",
  "relocate-after",
  "names-with-blanks",
  "confinement",
  "boot-file-copies",
  "firmware-state",
  "nfs-gate",
  "san-storage",
  "replicated-disks",
  "vm-rules",
  "open-disks",
  "unchanged-messages",
  "libvirt-tools",
  "disk-holds",
  "vm-release",
  "migration-relay",
  "lease-grace",
  "paused-migration",
  SAFE_DEFAULTS,
] as const;

/** The names that do not depend on VM management. Unless a host and a package announce them, 1.1.0 refuses what they name. */
export const NODE_FEATURES = ["address-routes", "maintenance-runs", "limited-tokens"];

export const FeatureInUseSchema = z.object({
  /** A string, because a later version may name features that this one does not know. */
  feature: z.string(),
  /** A sentence that says what depends on the feature. */
  message: z.string(),
  /** How to stop using the feature. */
  remedy: z.string(),
});
export type FeatureInUse = z.infer<typeof FeatureInUseSchema>;

interface Announcement {
  readonly features?: readonly string[] | undefined;
}

/** Whether the host has reported that it runs this version or a later one. */
export function hasSafeDefaults(report: Announcement | undefined): boolean {
  return report?.features?.includes(SAFE_DEFAULTS) === true;
}

/** Whether the host has reported that it runs 1.1.0. Like `hasSafeDefaults`, it is false for a host without a report. */
export function isPreviousRelease(report: Announcement | undefined): boolean {
  return report !== undefined && !hasSafeDefaults(report);
}
