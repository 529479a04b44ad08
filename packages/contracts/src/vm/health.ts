import { z } from "zod";

/**
 * What a VM's host knows about a running guest. It is reported only for a VM with a probe or a `ready_after`.
 * - `booting`: it is not ready yet, and still has time.
 * - `ready`: its probe passes, or its `ready_after` is over.
 * - `failing`: its probe fails, but not yet for `probe_timeout`.
 * - `failed`: its probe has failed for that long, or has not passed within `probe_grace`.
 */
export const GuestHealthSchema = z.object({
  state: z.enum(["booting", "ready", "failing", "failed"]),
  /** Why the last probe failed. */
  why: z.string().optional(),
  /** Nothing comes back from the guest's address, not even a refusal. */
  isUnreachable: z.boolean().optional(),
  /** With `failed`: why that does not justify a restart, such as a backup in progress. */
  exemption: z.string().optional(),
});
export type GuestHealth = z.infer<typeof GuestHealthSchema>;

/**
 * What libvirt says about an instance beyond `running` or `paused`. In each of these conditions its process exists
 * and may write.
 * - `suspended`: the guest has put itself to sleep.
 * - `shutting-down`: the guest has ended, and libvirt is removing its process.
 * - `post-copy`: paused for good as the source of a post-copy migration, which Quorate never begins.
 * - `stalled`: the target of such a migration has lost its source, and waits for the rest of its memory.
 * - `unknown`: libvirt has no state for it, or a state or reason that this version does not know.
 */
export type InstanceCondition = "suspended" | "shutting-down" | "post-copy" | "stalled" | "unknown";
