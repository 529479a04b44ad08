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
  /** Only 1.1.0 sets this, beside a still older host. It stays because it is part of the API. */
  isUnconfined: z.boolean().optional(),
});
export type FencingNote = z.infer<typeof FencingNoteSchema>;
