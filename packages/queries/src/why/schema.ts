/** The schema of `quorate why --json`. Only generators need it at run time. */
import { DecisionSchema, NodeIdSchema, type ReasonCode } from "@quorate/contracts";
import { z } from "zod";

const CauseSchema = z.object({
  kind: z.string().describe("A stable identifier for programs."),
  phrase: z.string().describe('A clause that can follow "because".'),
});

const HostExplanationSchema = z.object({
  node: NodeIdSchema,
  sentence: z
    .string()
    .nullable()
    .describe("What happened there; null when it has noticed nothing or cannot be asked."),
  cause: CauseSchema.nullable(),
  problem: z.string().nullable().describe("Why it could not be asked; null when it could."),
});
const OutageSchema = z.object({
  what: z.enum(["address", "service", "vm"]),
  name: z.string().nullable().describe("The VM's name; null for the address and the service."),
  ms: z.number().describe("The time until it was served or started again, according to the journals."),
  readyMs: z
    .number()
    .optional()
    .describe("The time until its guest was ready, if it has a probe or a `ready_after`."),
  resumed: z.boolean().optional().describe("The VM was not started again: it resumed with its memory."),
});
export type Outage = z.infer<typeof OutageSchema>;

/** Another host's own explanation of the same incident. */
export type HostExplanation = z.infer<typeof HostExplanationSchema>;

const SummarySchema = z.object({
  cause: z.string(),
  effect: z.string(),
  now: z
    .string()
    .nullable()
    .describe("The current state; null when `why` reads a file from `quorate incident --bundle`."),
});
export type Summary = z.infer<typeof SummarySchema>;

const ExtentSchema = z.object({
  hosts: z.array(NodeIdSchema).describe("The hosts that went down, were lost or had the fault."),
  vms: z.array(z.string()).describe("The VMs that failed, waited, or were started or moved."),
  beganAtMs: z.number().nullable().describe("Null if nobody knows when a blackout began."),
  endedAtMs: z
    .number()
    .nullable()
    .describe("When those hosts and VMs were all back; null until the journals show that."),
});
export type Extent = z.infer<typeof ExtentSchema>;

const LaterSchema = z.object({ atMs: z.number(), sentence: z.string(), cause: CauseSchema.nullable() });
export type LaterEvent = z.infer<typeof LaterSchema>;

export const RowSchema = DecisionSchema.extend({
  // A code from another version is passed through unchanged.
  code: DecisionSchema.shape.code as unknown as z.ZodType<ReasonCode>,
  id: z.int().describe("The row's number in the journal, which rises with each decision that it stores."),
  weight: z.enum(["detail", "notable", "important"]),
});

export const WhySchema = z.object({
  node: NodeIdSchema,
  sentence: z.string().describe("Names the cause."),
  summary: SummarySchema.describe("The three lines with which `quorate why` begins."),
  later: LaterSchema.nullable().describe(
    "A minor event after the explained one, such as a restarted process; null if there was none.",
  ),
  incident: ExtentSchema.describe("What the incident affected, and when."),
  decision: RowSchema,
  cause: CauseSchema.nullable(),
  others: z.array(HostExplanationSchema),
  away: z.array(OutageSchema).describe("What was down, and for how long."),
  advice: z.string().nullable(),
  wrongNow: z.array(z.string()).describe("The current problems; empty if `why` was given an argument."),
  rule: z.string().nullable().describe("The rule behind the decision; null if its code has none."),
  otherwise: z
    .string()
    .nullable()
    .describe("What would have changed the outcome; null if that is not known."),
  before: z.array(RowSchema).describe("What led to it, oldest first; noise left out."),
  after: z.array(RowSchema).describe("What followed at once."),
  since: z.string().describe("Sentences on what has happened since the decision; empty if nothing has."),
  notes: z
    .array(z.string())
    .describe("Why the answer may be incomplete, such as a host that could not be asked."),
});
/** The output of `quorate why --json`. */
export type WhyJson = z.infer<typeof WhySchema>;
