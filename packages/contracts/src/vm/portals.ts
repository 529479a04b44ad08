/** Storage portals that a VM uses although neither its definition nor the configuration names them. */
import { z } from "zod";

/**
 * An iSCSI portal that a target has redirected a VM to. The address is validated because it appears in a suggested
 * command.
 */
export const UnnamedPortalSchema = z.object({
  vm: z.string(),
  address: z.string().regex(/^[\da-f.:]+$/i),
  port: z.int().min(1).max(65_535),
});
export type UnnamedPortal = z.infer<typeof UnnamedPortalSchema>;

export const FencingNoteSchema = z.object({
  vm: z.string(),
  message: z.string(),
  remedy: z.string(),
  /** The VM's host does not cut the VM off from every address, so a failover may not be safe. */
  isUnconfined: z.boolean().optional(),
});
export type FencingNote = z.infer<typeof FencingNoteSchema>;
