/**
 * The journal's rows and its socket protocol. The journal stores each decision with its reason, facts and time. Every
 * process of a node sends its decisions as JSON lines over a socket in the run directory. It also numbers and buffers
 * the newest ones, so that it can resend them after the journal was down.
 */
import { z } from "zod";
import { BootIdSchema, MicrosecondsSchema, TermSchema } from "./voter-state.ts";
import { AUDIT_CODES } from "../audit.ts";
import { NodeIdSchema } from "../cluster-config.ts";

const FactSchema = z.union([z.string(), z.number(), z.boolean(), z.null()]);

export const DecisionSchema = z.object({
  /** Identifies one incarnation of a process: `<boot>/<service>/<pid>-<start>`. */
  run: z.string().min(1).max(200),
  /** The decision's number within the run. It starts at 1 and has no gaps. */
  seq: z.int().min(1),
  service: z.string().min(1).max(40),
  node: NodeIdSchema,
  bootId: BootIdSchema,
  /** The wall clock in milliseconds since 1970. It may jump, so it is for display. */
  wallMs: z.int(),
  /** CLOCK_MONOTONIC, which all processes of the host share. It orders the decisions of one boot. */
  monoUs: MicrosecondsSchema,
  code: z.string().min(1).max(80),
  message: z.string().max(4000),
  facts: z.record(z.string(), FactSchema),
  /** `<domain>.<event>` if the decision was also published as an event. `old` and `new` are that event's values. */
  event: z.string().nullable(),
  old: z.unknown(),
  new: z.unknown(),
  eventId: z.string().nullable(),
  /** The id of the event that caused this decision, if it is known. */
  causeId: z.string().nullable(),
  term: TermSchema.nullable(),
  /** `<term>.<number>` */
  view: z.string().nullable(),
  config: z.int().nullable(),
});
export type Decision = z.infer<typeof DecisionSchema>;

/** The name of the journal's socket in the run directory. */
export const JOURNAL_SOCKET = "journal.sock";
/** The name of the journal's database in the state directory. */
export const JOURNAL_FILE = "journal.sqlite";

/** The journal closes a connection that sends a longer line. */
export const JOURNAL_LINE_LIMIT_BYTES = 64 * 1024;

/** Messages that the journal receives. */
export const ToJournalSchema = z.discriminatedUnion("kind", [
  /** A process sends this first, with the range of sequence numbers that it still has buffered. */
  z.object({
    kind: z.literal("hello"),
    run: DecisionSchema.shape.run,
    service: DecisionSchema.shape.service,
    oldest: z.int().min(1),
    newest: z.int().min(0),
  }),
  z.object({ kind: z.literal("decision"), decision: DecisionSchema }),
  /** The CLI asks for the decisions that are not on disk yet. */
  z.object({ kind: z.literal("ask") }),
  /** The CLI adds to the audit trail. The reply is `end`. */
  z.object({
    kind: z.literal("audit"),
    record: z.object({
      code: z.enum(AUDIT_CODES),
      message: DecisionSchema.shape.message,
      facts: DecisionSchema.shape.facts,
    }),
  }),
]);
export type ToJournal = z.infer<typeof ToJournalSchema>;

/** Messages that the journal sends. */
export const FromJournalSchema = z.discriminatedUnion("kind", [
  /** The reply to `hello`: the process should send every decision after `seq`. */
  z.object({ kind: z.literal("after"), seq: z.int().min(0) }),
  /** The reply to `ask`: one line for each decision, followed by `end`. */
  z.object({ kind: z.literal("unwritten"), decision: DecisionSchema }),
  z.object({ kind: z.literal("end"), problem: z.string().nullable() }),
]);
export type FromJournal = z.infer<typeof FromJournalSchema>;
