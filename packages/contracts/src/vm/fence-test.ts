/** What `quorate storage test` and the hosts tell each other. */
import { z } from "zod";
import { NodeIdSchema, WWID } from "../cluster-config.ts";

/** A whole LUN, or a logical volume and the LUNs of its group. */
export const SanPlaceSchema = z.object({
  /** The name on the host where the command runs. That of a logical volume is the same everywhere. */
  path: z.string(),
  luns: z.array(z.string().regex(WWID)).min(1),
  /** The device mapper's UUID of a logical volume, or empty. */
  volume: z.string(),
  /** The number of a partition, or empty. */
  partition: z.string(),
});
export type SanPlace = z.infer<typeof SanPlaceSchema>;

/** What one host has read from the array and from multipath about a LUN. */
const LunBehaviourSchema = z.object({
  /** The paths that are up, by the ALUA state of their port. */
  activePaths: z.array(z.string()),
  standbyPaths: z.array(z.string()),
  unavailablePaths: z.array(z.string()),
  /** multipath's `no_path_retry` in force, or null if multipathd did not say. */
  noPathRetry: z.union([z.number(), z.enum(["queue", "fail", "no-multipath"])]).nullable(),
  /** Whether multipath's configuration sets `reservation_key` anywhere. */
  hasReservationKey: z.boolean(),
  /** The bit TAS: whether the array answers the commands that another host's reset aborts. Null if it did not say. */
  answersAborted: z.boolean().nullable(),
  /** How long the kernel waits for an answer to a command. */
  timeoutS: z.number(),
});
export type LunBehaviour = z.infer<typeof LunBehaviourSchema>;

/** One host's view of the LUNs that the test concerns. */
export const SanSurveySchema = z.object({
  /** Only those that the host is connected to. */
  luns: z.array(
    z.object({
      wwid: z.string(),
      /** The array's vendor and model with each of its ports that lead to the LUN. */
      ports: z.array(z.string()),
      downPaths: z.array(z.string()),
      /** Why the LUN's keys or reservation are not Quorate's to change, or null. */
      foreign: z.string().nullable(),
      behaviour: LunBehaviourSchema,
    }),
  ),
  users: z.array(
    z.object({
      /** A managed VM is also listed as `local-vm` if its definition takes a disk on these LUNs for a local one. */
      kind: z.enum(["vm", "local-vm", "unmanaged-vm", "mount"]),
      name: z.string(),
      isActive: z.boolean(),
      luns: z.array(z.string()),
      usesScratch: z.boolean(),
    }),
  ),
  /** What shows that the scratch device holds data, such as `ext4`. */
  scratchContent: z.array(z.string()),
});
export type SanSurvey = z.infer<typeof SanSurveySchema>;

export const FenceTestStepSchema = z.discriminatedUnion("kind", [
  z.object({ kind: z.enum(["register", "reserve", "attach", "write", "read", "detach", "erase", "clear"]) }),
  z.object({ kind: z.literal("fence"), spared: z.array(NodeIdSchema) }),
]);
export type FenceTestStep = z.infer<typeof FenceTestStepSchema>;

export const FenceTestResultSchema = z.object({
  /** Of `write`: the devices through which the array took the write, and those through which it refused it. */
  written: z.array(z.string()).optional(),
  refused: z.array(z.string()).optional(),
  /** Of `write`: the paths to ports on standby that have the host's key, and so could write once they are active. */
  standbyWithKey: z.array(z.string()).optional(),
  /** Of `register`: the array lists fewer keys than the host has paths. */
  sharesKey: z.boolean().optional(),
  /** Of `read`: a hash of the scratch area. */
  digest: z.string().optional(),
});
export type FenceTestResult = z.infer<typeof FenceTestResultSchema>;
