import { z } from "zod";
import { ReportMessageSchema } from "../local.ts";
import { answer, verb, recording } from "./verb.ts";
import { VM_QUERIES } from "./vm-queries.ts";
import { VM_COMMANDS } from "./vm-commands.ts";
import { VM_PEER_REQUESTS } from "./vm-peers.ts";
import { VM_REPLICATION_REQUESTS } from "./vm-replication.ts";
import { VM_VERIFICATION_REQUESTS } from "./vm-verification.ts";

export const ACTUATOR_REQUESTS = {
  recording,
  status: verb(() => ({
    request: z.object({}),
    answer: answer({
      report: ReportMessageSchema,
      /** `NODE_FEATURES`. Only the commands of 1.1.0 read this. */
      features: z.array(z.string()).optional(),
    }),
  })),
  /** Lists the MAC addresses of this host's interfaces. */
  interfaces: verb(() => ({
    request: z.object({}),
    answer: answer({ interfaces: z.array(z.object({ name: z.string(), mac: z.string() })) }),
  })),
  ...VM_QUERIES,
  ...VM_COMMANDS,
  ...VM_PEER_REQUESTS,
  ...VM_REPLICATION_REQUESTS,
  ...VM_VERIFICATION_REQUESTS,
} as const;
