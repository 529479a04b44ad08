/** What the hosts' notifiers send each other and store. Later versions may only add optional fields. */
import { NodeIdSchema } from "@quorate/contracts";
import { z } from "zod";

const texts = z.array(z.string()).readonly();

const FindingSchema = z.object({
  key: z.string(),
  code: z.string(),
  text: z.string(),
  remedy: z.string().nullable(),
  graceMs: z.number().nullable(),
  isCritical: z.boolean(),
  vms: texts,
  cause: z.string().optional(),
  why: z.string().optional(),
  seenBy: NodeIdSchema.optional(),
  event: z.string().optional(),
  isLate: z.boolean().optional(),
});

const ItemSchema = z.object({
  key: z.string(),
  code: z.string(),
  seenBy: NodeIdSchema.optional(),
  isCause: z.boolean(),
  holdMs: z.number(),
  returns: z.int(),
  events: texts,
  endedAtMs: z.number().nullable(),
});

const MessageSchema = z.object({ title: z.string(), lines: texts, atMs: z.number(), doneFor: texts });

const IncidentsSchema = z
  .array(
    z.object({
      id: z.string().regex(/^[\w-]+$/),
      revision: z.int(),
      isCritical: z.boolean(),
      vms: texts,
      why: z.string().nullable(),
      beganAtMs: z.number(),
      endedAtMs: z.number().nullable(),
      items: z.array(ItemSchema).readonly(),
      receivers: texts,
      opening: MessageSchema,
      closing: MessageSchema.nullable(),
    }),
  )
  .readonly();

export const AnnouncementSchema = z.object({
  node: NodeIdSchema,
  isMember: z.boolean(),
  isSender: z.boolean(),
  receivers: texts,
  findings: z.array(FindingSchema).readonly(),
  versions: z.record(z.string(), z.string()),
  incidents: IncidentsSchema,
});

export const StoredSchema = z.object({
  /** When notifications were switched on, on the wall clock. Earlier events are not told. */
  sinceMs: z.number(),
  incidents: z.object({ cluster: IncidentsSchema, host: IncidentsSchema }),
});
