/** The schema of `quorate storage list --json`. */
import { NodeIdSchema, ReplicatedVmSchema, UsedStorageSchema } from "@quorate/contracts";
import { z } from "zod";

const NodesSchema = z.array(NodeIdSchema);

const StorageLineSchema = UsedStorageSchema.extend({
  reach: z
    .object({
      yes: NodesSchema,
      partly: NodesSchema.describe("Some of its servers answer these hosts, and others do not."),
      no: NodesSchema,
      unknown: NodesSchema,
    })
    .nullable()
    .describe("Which hosts reach it. Null: Quorate does not probe it."),
  copies: ReplicatedVmSchema.shape.copies
    .optional()
    .describe("For replicated disks: their copies. A `state` is null while that host does not report."),
  failures: z.array(
    z.object({
      probe: z.string(),
      nodes: NodesSchema,
      isGone: z.boolean().describe("False: the probe itself could not run."),
      why: z.string().nullable().describe("Null: the host gave no reason."),
    }),
  ),
});
export type StorageLine = z.infer<typeof StorageLineSchema>;

export const StorageListSchema = z.object({
  storages: z
    .array(StorageLineSchema)
    .describe("A storage is listed once for each way in which its VMs are fenced."),
  silentHosts: NodesSchema.describe("The hosts that did not answer."),
  olderHosts: NodesSchema.describe("Always empty. It named the hosts of versions before 1.1.0."),
  unreadVms: z.array(z.string()).describe("The VMs whose storage is not known, or not all of it."),
});
export type StorageList = z.infer<typeof StorageListSchema>;
