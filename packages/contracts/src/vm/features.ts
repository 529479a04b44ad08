/**
 * Features that hosts of an earlier version would break. Each switches on once all hosts report it, and `quorate upgrade`
 * refuses a package that lacks one which is in use. A released name is never removed.
 */
import { z } from "zod";
import { type NodeId, WWID } from "../cluster-config.ts";
import { replicationOfStorage } from "./replication.ts";

export const VM_FEATURES = [
  /** A quorum stores the commands for VMs, and each host reads them from the cluster's records. */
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
  /** The settings that `vmRuleSettings` lists. */
  "vm-rules",
  /** The host notices detached disks, and reports those of unmanaged domains. */
  "open-disks",
  /** The host understands a report or an assignment that is repeated without its body. */
  "unchanged-messages",
  /** `machines.libvirt_tools: follow`. */
  "libvirt-tools",
  "disk-holds",
  "vm-release",
  "migration-relay",
  "lease-grace",
  /** The host live-migrates a paused VM, and keeps one paused that arrives. */
  "paused-migration",
  /** All behaviour since 1.1.0 that needs every host. */
  "safe-defaults",
] as const;
export type VmFeature = (typeof VM_FEATURES)[number];

export const FeatureInUseSchema = z.object({
  /** A string, because a later version may name features that this one does not know. */
  feature: z.string(),
  /** A sentence that says what depends on the feature. */
  message: z.string(),
  /** How to stop using the feature. */
  remedy: z.string(),
});
export type FeatureInUse = z.infer<typeof FeatureInUseSchema>;

/**
 * The feature that a host needs to fence the storage of this name, or null if every version can. The name decides,
 * because an older host keeps a record's `storages`, but drops every field that it does not know.
 */
export function featureOfStorage(name: string): VmFeature | null {
  if (/^[\d.]+(?::\d+)?:\//.test(name)) return "nfs-gate";
  if (replicationOfStorage(name) !== null) return "replicated-disks";
  return name.split("+").every((lun) => WWID.test(lun)) ? "san-storage" : null;
}

/** The hosts among `nodes` that have not reported the feature, including those that have sent no report. */
export function hostsWithout(
  feature: VmFeature,
  nodes: readonly NodeId[],
  reports: Readonly<Record<NodeId, { readonly features?: readonly string[] | undefined }>>,
): NodeId[] {
  return nodes.filter((node) => reports[node]?.features?.includes(feature) !== true);
}
