/** Disks of which it is not known which of two images has the guest's last writes (ADR 109). */
import { z } from "zod";

export const DiskDoubtSchema = z.object({
  target: z.string(),
  /** What may have moved the guest's writes from the stored image to the other one. */
  cause: z.enum(["snapshot", "merge", "copy"]),
  /** The top image in the VM's definition. */
  stored: z.string(),
  other: z.string(),
  /** A `<disk>` with the other image on top. */
  otherXml: z.string(),
});
export type DiskDoubt = z.infer<typeof DiskDoubtSchema>;

export const DiskDoubtsSchema = z.object({
  /** The definition for which they were found. With another one, the host that starts the VM judges them again. */
  definition: z.string(),
  disks: z.array(DiskDoubtSchema),
});
