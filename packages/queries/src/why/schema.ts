/** The schema of `quorate why --json`. Only generators need it at run time. */
import { DecisionSchema, NodeIdSchema, type ReasonCode } from "@quorate/contracts";
import { z } from "zod";

const CauseSchema = z.object({
  kind: z.string().describe("A stable word for programs."),
  phrase: z.string().describe('Goes on after "because".'),
});

const AccountSchema = z.object({
  node: NodeIdSchema,
  sentence: z
    .string()
    .nullable()
    .describe("What happened there; null when it has noticed nothing or cannot be asked."),
  cause: CauseSchema.nullable(),
  problem: z.string().nullable().describe("Why it could not be asked; null when it could."),
});
const AwaySchema = z.object({
  what: z.enum(["address", "service", "vm"]),
  name: z.string().nullable().describe("Of the VM."),
  ms: z.number().describe("Until it was served, or the VM started, again; by the hosts' own decisions."),
  resumed: z.boolean().optional().describe("The VM was not started again: it resumed with its memory."),
});
export type Outage = z.infer<typeof AwaySchema>;

/** Another host's own explanation of the same incident. */
export type Account = z.infer<typeof AccountSchema>;

export const RowSchema = DecisionSchema.extend({
  // A code from another version is passed through unchanged.
  code: DecisionSchema.shape.code as unknown as z.ZodType<ReasonCode>,
  id: z.int().describe("In the order in which the journal learnt of them."),
  weight: z.enum(["detail", "notable", "important"]),
});

export const WhySchema = z.object({
  node: NodeIdSchema,
  sentence: z.string().describe("Names the cause."),
  decision: RowSchema,
  cause: CauseSchema.nullable(),
  others: z.array(AccountSchema),
  away: z.array(AwaySchema).describe("What nobody served meanwhile, and for how long."),
  advice: z.string().nullable(),
  wrongNow: z.array(z.string()).describe("What is wrong now; only where nothing certain was asked about."),
  rule: z.string().nullable(),
  otherwise: z.string().nullable(),
  before: z.array(RowSchema).describe("What led to it, oldest first; noise left out."),
  after: z.array(RowSchema).describe("What followed at once."),
  since: z.string().describe("What has become of it since; empty when nothing has."),
  notes: z.array(z.string()),
});
/** The output of `quorate why --json`. */
export type WhyJson = z.infer<typeof WhySchema>;
