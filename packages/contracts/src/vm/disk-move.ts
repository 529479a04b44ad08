/** A move that takes the VM's local disks along (ADR 117). */
import { z } from "zod";

const bytes = z.int().min(0);
export const AbsolutePathSchema = z.string().startsWith("/").max(4096);

/** The top image of a writable disk on the source. */
const SourceImageSchema = z.object({
  /** The disk's device name in the guest, such as `vda`. */
  target: z.string(),
  from: AbsolutePathSchema,
  /** The file's inode and time of birth. No other file at that path is deleted in its place. */
  fileId: z.string(),
  format: z.enum(["qcow2", "raw"]),
  /** The size that the guest sees. */
  sizeBytes: bytes,
  /** The data in the whole backing chain, without its holes. */
  usedBytes: bytes,
  clusterBytes: bytes.optional(),
});

/** A read-only file of the source that the VM has open. */
const SourceMediumSchema = z.object({
  target: z.string(),
  from: AbsolutePathSchema,
  sizeBytes: bytes,
  sha256: z.string(),
  /** Every user may read it, so other VMs can share its copy on NFS. */
  isPublic: z.literal(true).optional(),
});

/** How the target's exports are mounted, as a definition's `<metadata>` has it. */
export const NfsMarksSchema = z.array(z.record(z.string(), z.string()));

export const DiskMoveSchema = z.object({
  images: z
    .array(SourceImageSchema.extend({ to: AbsolutePathSchema, bypassesCache: z.literal(true).optional() }))
    .min(1),
  /** A medium is not copied if the target has one with the same checksum at `to`. */
  media: z.array(SourceMediumSchema.extend({ to: AbsolutePathSchema, isCopied: z.boolean() })),
  /** The digests of the VM's definition with the files of the source, and with those of the target. */
  definition: z.object({ from: z.string(), to: z.string() }),
  /** The record's `storages` for the new definition. */
  storages: z.array(z.string()),
  /** The disks go onto NFS, so the VM's storage becomes shared. `gated` is the record's for the new definition. */
  nfs: z.object({ marks: NfsMarksSchema, gated: z.boolean() }).optional(),
  /** The VM is stopped. Its instances on both hosts are holds, and Quorate copies the images instead of libvirt. */
  isStopped: z.literal(true).optional(),
});
export type DiskMove = z.infer<typeof DiskMoveSchema>;
export type MovedFiles = Pick<DiskMove, "images" | "media"> & {
  nfs?: { marks: z.infer<typeof NfsMarksSchema> } | undefined;
};

/** The id of the hold under which a stopped VM is moved. It is never a record's `hold`, so it ends with the move. */
export const MOVE_HOLD_ID = "00000000-0000-0000-0000-000000000000";

/** The paths of the files that the move creates on its target. */
export function createdPaths({ images, media }: MovedFiles): string[] {
  return [...images, ...media.filter(({ isCopied }) => isCopied)].map(({ to }) => to);
}

export function dataMibOf({ images, media }: MovedFiles): number {
  const sizes = [
    ...images.map((each) => each.usedBytes),
    ...media.map((each) => (each.isCopied ? each.sizeBytes : 0)),
  ];
  return Math.ceil(sizes.reduce((sum, size) => sum + size, 0) / 2 ** 20);
}

/** What the source of a move says about a VM's files. */
export const SourceFilesSchema = z.object({
  images: z.array(SourceImageSchema),
  media: z.array(SourceMediumSchema),
  /** What the move cannot carry. `why` is a clause. Without `worksWhileStopped`, the hint is for a running VM. */
  obstacles: z.array(
    z.object({ why: z.string(), hint: z.string(), worksWhileStopped: z.literal(true).optional() }),
  ),
});
export type SourceFiles = z.infer<typeof SourceFilesSchema>;

/** What the target of a move says about one path. */
export const TargetPlaceSchema = z.object({
  path: AbsolutePathSchema,
  exists: z.boolean(),
  /** Only for a file that has the size of the medium which was asked about. */
  sha256: z.string().optional(),
  /** The file system of the path's directory. It is null if there is no such directory. */
  fileSystem: z
    .object({
      device: z.string(),
      kind: z.enum(["local", "nfs", "link-to-nfs", "shared", "memory"]),
      isWritable: z.boolean(),
      freeBytes: bytes,
      totalBytes: bytes,
    })
    .nullable(),
});
export type TargetPlace = z.infer<typeof TargetPlaceSchema>;

/** How long a host may take to measure images and to read media for their checksums. */
export const FILE_SURVEY_LIMIT_MS = 300_000;
