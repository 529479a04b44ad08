/** Reasons as this version creates them, and as it receives them from other processes or reads them from the disk. */
import { z } from "zod";
import type { ProblemCode } from "../reasons/problems.ts";
import type { ReasonCode } from "../reasons/rules.ts";

/**
 * A code from a message or a file. It may be any string, because a newer version may know more codes. Only parsing
 * produces the brand, so a string literal that is written into a message still has to be a registered code.
 */
export type ReceivedCode = ReasonCode | (string & z.$brand<"ReceivedCode">);

export const ReceivedCodeSchema: z.core.$ZodType<ReceivedCode, ReceivedCode> = z
  .string()
  .brand<"ReceivedCode", "inout">();

/** The reason for a decision: a stable code, one English sentence and the facts that the decision used. */
export const ReasonSchema = z.object({
  code: ReceivedCodeSchema,
  message: z.string(),
  facts: z.record(z.string(), z.union([z.string(), z.number(), z.boolean(), z.null()])).optional(),
});

/** Treats any string as a code that was received. Simulated hosts and tests use it for codes that they make up. */
export function receivedCode(code: string): ReceivedCode {
  return ReasonSchema.parse({ code, message: "" }).code;
}

/** A reason that may have come from a message or a file. A function that passes such reasons on uses this type. */
export type ReceivedReason = z.infer<typeof ReasonSchema>;

/** A reason that this version creates. Its code is in the registry. */
export type Reason = Omit<ReceivedReason, "code"> & { code: ReasonCode };

/** A reason that `quorate status` lists as a problem. */
export type Problem = Omit<ReceivedReason, "code"> & { code: ProblemCode };
