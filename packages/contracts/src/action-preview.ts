/** What an operator reads before confirming an action in the console. */
import { z } from "zod";

export const ActionPreviewSchema = z.object({
  command: z.string().describe("As it would be typed on a host."),
  effects: z.array(z.string()).describe("What it does, a sentence each."),
  obstacles: z
    .array(z.string())
    .describe("What stands in its way, or will not be as requested. The command itself decides."),
  typed: z.string().nullable().describe("To be typed by who wants it in earnest; null: a click is enough."),
  limits: z
    .record(z.string(), z.string())
    .optional()
    .describe("Fields to send with the action, so that it does no more than this preview shows."),
});
export type ActionPreview = z.infer<typeof ActionPreviewSchema>;
