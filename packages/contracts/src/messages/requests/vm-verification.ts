/** The failover-actuator's requests for comparing and repairing the copies of replicated disks. */
import { z } from "zod";
import { NodeIdSchema } from "../../cluster-config.ts";
import {
  CopyQuestionSchema,
  VerificationProgressSchema,
  VerificationResultSchema,
} from "../../vm/verification.ts";
import { VmIdSchema } from "../../vm/record.ts";
import { answer, OptionalIssuerSchema, verb } from "./verb.ts";

const id = () => z.string().regex(/^[\da-f]{8}$/);

export const VM_VERIFICATION_REQUESTS = {
  /** Begins to compare a VM's copies, unless that is under way. Any host serves it, and `node` does the work. */
  "machine-verify": verb(() => ({
    request: z.object({ vm: VmIdSchema }),
    answer: answer({ replication: id(), node: NodeIdSchema }),
  })),
  /** Begins to overwrite the differing blocks on `node` with those on `keep`. Any host serves it. */
  "machine-repair": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      keep: NodeIdSchema,
      isDryRun: z.boolean(),
      by: OptionalIssuerSchema,
    }),
    answer: answer({
      replication: id(),
      node: NodeIdSchema,
      found: VerificationResultSchema,
      /** The directory on `node` for the blocks that are overwritten. */
      savedIn: z.string(),
    }),
  })),
  /** Tells how far this host is with a comparison or a repair. With `cancels`, it ends that first. */
  "replication-verification": verb(() => ({
    request: z.object({ replication: id(), cancels: z.boolean() }),
    answer: answer({
      progress: VerificationProgressSchema.optional(),
      /** How the last one has ended. Both are missing if it was cancelled, or the service has restarted since. */
      result: VerificationResultSchema.optional(),
      failure: z.string().optional(),
    }),
  })),
  "replication-read": verb(() => ({
    request: z.object({ replication: id(), copy: id(), question: CopyQuestionSchema }),
    answer: answer({ texts: z.array(z.string()) }),
  })),
  /** Stores a result with this host's copy. `isWhole`: all of the disks were compared, not only the repaired blocks. */
  "replication-store-result": verb(() => ({
    request: z.object({ replication: id(), result: VerificationResultSchema, isWhole: z.boolean() }),
    answer: answer({}),
  })),
} as const;
