import { z } from "zod";

/** A domain of a host's libvirt that Quorate does not manage. */
export const DiscoveredDomainSchema = z.object({
  name: z.string(),
  state: z.string(),
  autostart: z.boolean(),
  /** libvirt has saved its memory, and `problem` says what to do about that. */
  hasSavedState: z.boolean().optional(),
  /** False for a transient domain, which libvirt forgets when it ends. */
  persistent: z.boolean(),
  /** The parsed definition. It is null if the XML cannot be parsed, and `problem` then explains why. */
  meaning: z
    .object({
      memoryMib: z.int(),
      vcpus: z.int(),
      disks: z.array(z.object({ target: z.string(), kind: z.string(), source: z.string() })),
      obstacles: z.array(z.string()),
      /** The libvirt networks that would keep it on this host. */
      hostNetworks: z.array(z.string()).optional(),
    })
    .nullable(),
  problem: z.string().nullable(),
  xml: z.string(),
  /** For a running domain, what a live migration from this host requires. */
  leaving: z
    .object({
      /** With an obstacle that has `isInPlace`, the VM is adopted where it is. 1.1.0 leaves it alone, and prints the hint. */
      obstacles: z.array(
        z.object({ why: z.string(), hint: z.string(), isInPlace: z.literal(true).optional() }),
      ),
      sameProcessor: z.boolean(),
      storages: z.array(z.string()),
    })
    .optional(),
});
export type DiscoveredDomain = z.infer<typeof DiscoveredDomainSchema>;
