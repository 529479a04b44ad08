/** The names by which a host announces what its version can do. */
import { z } from "zod";

/**
 * The one feature switch: all behaviour since 1.1.0 that needs every host. `quorate upgrade` refuses a package without it
 * while such behaviour is in use.
 */
export const SAFE_DEFAULTS = "safe-defaults";

/** No release before 1.1.0 announces this name. */
const NEW_IN_1_1_0 = "lease-grace";

/**
 * What a report and the package announce. This version reads only `SAFE_DEFAULTS` and `NEW_IN_1_1_0`. 1.1.0 looks for
 * all but `SAFE_DEFAULTS`, and treats a host that lacks one as too old for the cluster's records, the lease grace
 * or a VM's storage.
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
  NEW_IN_1_1_0,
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

/** Whether the host has reported that it runs 1.1.0 or older. Like `hasSafeDefaults`, it is false for a host without a report. */
export function isPreviousRelease(report: Announcement | undefined): boolean {
  return report !== undefined && !hasSafeDefaults(report);
}

/**
 * Whether the host has reported a release before 1.1.0. The package refuses to install beside such a host, but cannot see
 * one that is down, which may rejoin later.
 */
export function isUnsupportedRelease(report: Announcement | undefined): boolean {
  return report !== undefined && report.features?.includes(NEW_IN_1_1_0) !== true;
}

export const UNSUPPORTED_RELEASE_REMEDY = "Upgrade that host to 1.1.0 first, and then to this version.";
