/** The identity of a disk image, and which two uses of one image corrupt it. */
import { z } from "zod";
import { NodeIdSchema } from "../cluster-config.ts";

/** One image that a domain writes to, or that one of its writable disks is based on. */
export const ImageUseSchema = z.object({
  /** The disk's device name in the guest, such as `vda`. */
  target: z.string(),
  /** The image's name for people. */
  source: z.string(),
  access: z.enum(["alone", "shareable", "backing"]),
  /** The image's names that hold on every host. Two lists of one Ceph cluster's monitors need only overlap. */
  ids: z.array(z.string()),
  /** The normalised path of a file or device. */
  path: z.string().optional(),
  /** The path names the same image on every host. */
  isShared: z.boolean().optional(),
  /** The path is that of the first copy. On the VM's present host it may be another VM's file. */
  isReplicated: z.boolean().optional(),
});
export type ImageUse = z.infer<typeof ImageUseSchema>;

/** A running domain that Quorate did not start. Its name is any that libvirt accepts. */
export const UnmanagedDisksSchema = z.object({
  domain: z.string(),
  /** Missing until the domain's XML has been read. */
  images: z.array(ImageUseSchema).optional(),
  /** Missing until the domain's XML has been read. */
  memoryMib: z.int().min(0).optional(),
});
export type UnmanagedDisks = z.infer<typeof UnmanagedDisksSchema>;

/** Another VM, on `node`, has a disk of `vm` open. */
export const DiskConflictSchema = z.object({
  vm: z.string(),
  node: NodeIdSchema,
  message: z.string(),
  remedy: z.string(),
});
export type DiskConflict = z.infer<typeof DiskConflictSchema>;

/**
 * `isOnePlace` means that equal paths name one image, as on one host. It cannot detect one device under two names that no
 * kind of storage has recognised, or one server under two addresses.
 */
export function isSameImage(one: ImageUse, other: ImageUse, isOnePlace: boolean): boolean {
  if (one.ids.length > 0 && other.ids.length > 0) return one.ids.some((id) => other.ids.includes(id));
  if (one.path === undefined || one.path !== other.path) return false;
  return isOnePlace || (one.isShared === true && other.isShared === true);
}

/** Whether two VMs that use one image in these ways corrupt it, or the overlay that is based on it. */
export function isConflict(one: ImageUse, other: ImageUse): boolean {
  return one.access === "alone" || one.access !== other.access;
}
