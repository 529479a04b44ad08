import { z } from "zod";
import { NodeIdSchema } from "../../cluster-config.ts";
import { PeersMessageSchema } from "../local.ts";
import { ReasonSchema } from "../reason.ts";
import { answer, verb, recording } from "./verb.ts";

export const MEMBERSHIP_REQUESTS = {
  recording,
  status: verb(() => ({
    request: z.object({}),
    answer: answer({
      peers: PeersMessageSchema,
      counters: z.record(z.string(), z.int()),
      /** Current problems, worst first. */
      problems: z.array(ReasonSchema),
      /** The version of Quorate that the service runs. */
      version: z.string().optional(),
      keys: z
        .object({
          /** A digest of the keys in the node list. */
          table: z.string(),
          /** The nodes whose heartbeats report the same digest. */
          agreeing: z.array(NodeIdSchema),
          /** The host's own public keys, oldest first. */
          own: z.array(z.object({ name: z.string(), sinceMs: z.int() })),
          /** When the certificate for the host's own key expires, or null if it has none. */
          until: z.string().nullable(),
        })
        .optional(),
    }),
  })),
  /** Generates a new key for this host and returns the public key. The node uses it once it is in the node list. */
  "renew-key": verb(() => ({ request: z.object({}), answer: answer({ key: z.string() }) })),
} as const;
