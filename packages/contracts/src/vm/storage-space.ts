/** What hosts report about storages that are full, or nearly so. */
import { z } from "zod";
import { VmIdSchema } from "./record.ts";

/** A disk for which QEMU has paused a guest, because a write to it has failed for lack of space. */
export const FullDiskSchema = z.object({
  disk: z.string().describe("Its name in the guest, such as `vda`."),
  source: z.string().optional().describe("Its file, device or URL."),
  storage: z
    .string()
    .optional()
    .describe("The name of its storage, or `local`. Missing if that is not known."),
});
export type FullDisk = z.infer<typeof FullDiskSchema>;

export function fullDiskText({ disk, source, storage }: FullDisk): string {
  const where =
    storage === undefined
      ? "its storage"
      : storage === "local"
        ? "its host's storage"
        : `the storage ${storage}`;
  return `${where} has no space left for disk ${disk}${source === undefined ? "" : ` (${source})`}`;
}

/** A file system with little free space, in which the disks of VMs can still grow. */
export const LowSpaceSchema = z.object({
  storage: z.string().describe("The name of the storage, or `local`."),
  isLocal: z.boolean().describe("Only the reporting host has this file system."),
  directory: z.string().describe("The directory of one of those disks."),
  freeMib: z.int().min(0),
  totalMib: z.int().min(0),
  vms: z.array(VmIdSchema),
});
export type LowSpace = z.infer<typeof LowSpaceSchema>;
