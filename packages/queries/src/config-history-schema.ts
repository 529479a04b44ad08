/** The schema of a line of `quorate config log --json`. Only generators need it at run time. */
import { ConfigHistoryEntrySchema } from "@quorate/contracts";
import { z } from "zod";

export const VersionLineSchema = ConfigHistoryEntrySchema.extend({
  doubt: z
    .enum(["never committed", "not known to be committed"])
    .nullable()
    .describe("What speaks against it; null: nothing."),
});
export type VersionLine = z.infer<typeof VersionLineSchema>;
