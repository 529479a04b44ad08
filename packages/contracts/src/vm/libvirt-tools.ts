/** What is stored for `machines.libvirt_tools: follow` (ADR 77). */
import { z } from "zod";

/** A catalog is committed in one message, and every host stores it. A snapshot takes 10 to 20 KiB. */
export const CATALOG_LIMIT_BYTES = 2 * 1024 * 1024;

/** libvirt's metadata of a VM's snapshots and checkpoints. It is the document of the cluster record `snapshots/UUID`. */
export const SnapshotCatalogSchema = z.object({
  /** A parent comes before its children. */
  entries: z.array(z.object({ kind: z.enum(["snapshot", "checkpoint"]), name: z.string(), xml: z.string() })),
  /** The name of the current snapshot. */
  current: z.string().nullable(),
});
export type SnapshotCatalog = z.infer<typeof SnapshotCatalogSchema>;
export type CatalogEntry = SnapshotCatalog["entries"][number];

/**
 * The file `machines/domains/UUID.state`: what this host's libvirt had when it last agreed with the cluster. Whatever
 * differs from it was changed by another tool.
 */
export const DomainBaselineSchema = z.object({
  vm: z.string(),
  uuid: z.string(),
  /** The persistent definition as libvirt prints it. It is null while Quorate replaces it. */
  xml: z.string().nullable(),
  /** The digest of the stored definition that `xml` stands for, or null if `xml` has to be replaced. */
  definition: z.string().nullable(),
  /** Only on disk, in the place of `definition`. So 1.1.0 replaces an `xml` that has the error defaults (ADR 92). */
  definitionWithDefaults: z.string().nullable().optional(),
  /** Without `follow`, the baseline exists only so that a release is completed even after a crash. */
  isToRelease: z.literal(true).optional(),
  /** The VM was released, and libvirt has got its plain definition. */
  isPlain: z.literal(true).optional(),
  /** The serial of the last command that had set the definition. */
  serial: z.int().min(0),
  /** The digest of each entry's XML, by `KIND/NAME`. */
  catalog: z.object({ digests: z.record(z.string(), z.string()), current: z.string().nullable() }),
});
export type DomainBaseline = z.infer<typeof DomainBaselineSchema>;
