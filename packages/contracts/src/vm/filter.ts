import { z } from "zod";
import { NodeIdSchema } from "../cluster-config.ts";

/**
 * Limits the answer to the request `machines` to some VMs. The answer also holds the VMs on which their description
 * depends, such as the other members of their groups, but does not describe those completely.
 */
export const VmFilterSchema = z.object({
  /** Exact names, as a user may have typed them. A name that no VM has is ignored. */
  vms: z.array(z.string()).readonly(),
  /** Adds the VMs that run, or may run, on this host. */
  node: NodeIdSchema.optional(),
  /** Leaves out the hosts' reports, which are most of an answer about few VMs. */
  withoutReports: z.boolean().optional(),
});
export type VmFilter = z.infer<typeof VmFilterSchema>;
