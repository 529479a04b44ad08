import { z } from "zod";
import type { KnownVms } from "./lines.ts";

export const GroupLineSchema = z.object({
  placement: z.enum(["together", "apart"]),
  strict: z.boolean(),
  members: z.array(z.string()).readonly(),
});
export type GroupLine = z.infer<typeof GroupLineSchema>;

export function groupLines(groups: KnownVms["groups"]): GroupLine[] {
  const { together = [], apart = [], softTogether = [], softApart = [] } = groups ?? {};
  const lines = (all: string[][], placement: GroupLine["placement"], strict: boolean) =>
    all.map((members) => ({ placement, strict, members }));
  return [
    ...lines(together, "together", true),
    ...lines(softTogether, "together", false),
    ...lines(apart, "apart", true),
    ...lines(softApart, "apart", false),
  ];
}
