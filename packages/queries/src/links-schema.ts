/** The schema of `quorate links --json`. Only generators need it at run time. */
import { NodeIdSchema } from "@quorate/contracts";
import { z } from "zod";

const DirectionSchema = z.object({
  from: NodeIdSchema,
  to: NodeIdSchema,
  rings: z
    .array(z.object({ ring: z.int(), arrives: z.boolean(), lossPercent: z.number().nullable() }))
    .nullable()
    .describe("Null: neither of them says."),
  lastHeardMs: z
    .number()
    .nullable()
    .describe("When `to` last heard `from`; null: never, or it does not say."),
});
/**
 * The state of the link from `from` to `to`, as the receiver reports it, or else as the receiver acknowledged it to the
 * sender.
 */
export type Direction = z.infer<typeof DirectionSchema>;

export const LinksSchema = z.object({
  directions: z.array(DirectionSchema),
  silent: z.array(z.object({ node: NodeIdSchema, problem: z.string() })),
});
/** The output of `quorate links --json`. */
export type Links = z.infer<typeof LinksSchema>;
