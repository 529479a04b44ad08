/** What a host knows about the VMs' storages, for `quorate storage list`. */
import { z } from "zod";
import { FullDiskSchema, LowSpaceSchema } from "./storage-space.ts";
import { NodeIdSchema } from "../cluster-config.ts";

export const StorageFencingSchema = z
  .enum(["lease", "storage", "proof", "local"])
  .describe(
    "What stops the writes of a silent host. `lease`: its own gate. `storage`: the storage's reservations. `proof`: nothing, so a failover needs proof that the host is off. `local`: no other host has the disks.",
  );
export type StorageFencing = z.infer<typeof StorageFencingSchema>;

export const UsedStorageSchema = z.object({
  name: z.string(),
  kind: z
    .string()
    .describe(
      "A kind of storage or a protocol, such as `nbd`; or `local`, `shared_mount`, or `configured` for an entry of `machines.storage` that no definition names.",
    ),
  fencing: StorageFencingSchema,
  node: NodeIdSchema.optional().describe("The host that has these local disks."),
  probes: z
    .array(z.string())
    .describe("What each host probes for it: the label `storage` of `quorate_storage_reached`."),
  vms: z.array(z.string()).describe("The managed VMs with a disk on it, running or not."),
  fullDisks: z
    .array(FullDiskSchema.extend({ vm: z.string() }))
    .optional()
    .describe("The disks whose VMs are paused because it has no space left."),
  lowSpace: z
    .array(LowSpaceSchema.extend({ node: NodeIdSchema }))
    .optional()
    .describe("Its file systems that are nearly full, as the host `node` sees them."),
});
export type UsedStorage = z.infer<typeof UsedStorageSchema>;

/** One host's probes. A name that is in neither list has no recent result. */
export const StorageProbesSchema = z.object({
  answering: z.array(z.string()),
  /** Unless `isGone`, the probe itself could not run. */
  failing: z.array(z.object({ name: z.string(), isGone: z.boolean(), why: z.string() })),
});
export type StorageProbes = z.infer<typeof StorageProbesSchema>;

export const StorageCatalogSchema = z.object({
  storages: z.array(UsedStorageSchema),
  /** The VMs whose definitions this host has not read yet, or cannot get. */
  unreadVms: z.array(z.string()),
  /** Always empty. The commands of 1.1.0 reject an answer without this field. */
  olderHosts: z.array(z.object({ node: NodeIdSchema, gone: z.array(z.string()) })),
});
export type StorageCatalog = z.infer<typeof StorageCatalogSchema>;
