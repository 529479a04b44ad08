/** A VM's UEFI variables and TPM state. See docs/adr/0053-replicate-uefi-and-tpm-state.md. */
import { z } from "zod";
import { NodeIdSchema } from "../cluster-config.ts";
import { PlacementNameSchema, VmIdSchema } from "./record.ts";

/** The variable store of an ARM guest has this size, and is nearly empty. */
export const FIRMWARE_FILE_LIMIT_BYTES = 64 * 1024 * 1024;
/** One message on the bus must hold all files of a VM. OVMF's largest variable store has 528 KiB uncompressed. */
export const FIRMWARE_GZIP_LIMIT_BYTES = 1024 * 1024;

export const VmUuidSchema = z.string().regex(/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/);

const FirmwareFileSchema = z.object({
  kind: z.enum(["nvram", "tpm1.2", "tpm2"]),
  path: z.string(),
  /**
   * The path, with `*` in place of the VM's name if libvirt derived the path from it. Renaming the VM does not change
   * it.
   */
  slot: z.string(),
});
export type FirmwareFile = z.infer<typeof FirmwareFileSchema>;

/** The content is secret, and is never logged, recorded or shown. */
const FirmwareContentSchema = FirmwareFileSchema.extend({
  /** The SHA-256 of the uncompressed content. */
  digest: z.string(),
  /** In base64. */
  gzip: z.string().max(Math.ceil(FIRMWARE_GZIP_LIMIT_BYTES / 3) * 4),
});
export type FirmwareContent = z.infer<typeof FirmwareContentSchema>;

export const FirmwareContentsSchema = z.array(FirmwareContentSchema).max(3);

/** Versions are ordered by their fields, in this order. */
export const FirmwareVersionSchema = z.object({
  placement: PlacementNameSchema,
  sequence: z.int().min(0),
  /** The host that wrote this version. */
  node: NodeIdSchema,
});
export type FirmwareVersion = z.infer<typeof FirmwareVersionSchema>;

const FirmwareEntrySchema = z.object({
  uuid: VmUuidSchema,
  /** The VM's name when its files were read, or null if they come from a backup. */
  vm: VmIdSchema.nullable(),
  version: FirmwareVersionSchema,
});
export type FirmwareEntry = z.infer<typeof FirmwareEntrySchema>;

export const FirmwareStateSchema = FirmwareEntrySchema.extend({ files: FirmwareContentsSchema });
export type FirmwareState = z.infer<typeof FirmwareStateSchema>;

/** The versions that one host has on its disk. */
export const FirmwareIndexSchema = z.object({
  /** Changes with the content. The host's report carries it. */
  revision: z.string(),
  entries: z.array(FirmwareEntrySchema),
  /** VMs whose files this host should read or store, and cannot. */
  failing: z.array(VmUuidSchema),
});
export type FirmwareIndex = z.infer<typeof FirmwareIndexSchema>;

/**
 * A host stores this to remember which VM owns the files in libvirt's directories, and their digests when they were
 * last installed or read.
 */
export const FirmwareClaimSchema = z.object({
  uuid: VmUuidSchema,
  vm: VmIdSchema,
  /** Null if the VM has not been started with these files. */
  placement: PlacementNameSchema.nullable(),
  /** A VM that was adopted while it ran has no placement yet. Its versions continue those stored under this one. */
  continues: PlacementNameSchema.optional(),
  files: z.array(FirmwareFileSchema.extend({ digest: z.string().nullable() })),
});
export type FirmwareClaim = z.infer<typeof FirmwareClaimSchema>;
