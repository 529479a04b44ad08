import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { NodeIdSchema } from "@quorate/contracts";
import { z } from "zod";

/** The results of `quorate drill`, stored on the host where the command ran. */

/** One change of master, as observed from the host that ran the drill. */
const HandOverSchema = z.object({
  from: NodeIdSchema,
  to: NodeIdSchema,
  /** True if the old master was cut off instead of handing over. */
  isLoss: z.boolean().optional(),
  /** The time from the handover request, or from the cut, until the new master took office. */
  tookMs: z.int(),
  /** Whether everything that answered before the drill answered again in time. */
  isBack: z.boolean(),
  away: z.array(
    z.object({
      address: z.string(),
      /** The downtime of the address. Null if it never answered, so that nothing was measured. */
      addressMs: z.int().nullable(),
      port: z.int(),
      /** How long the port accepted no connections. Null if it never accepted one. */
      serviceMs: z.int().nullable(),
    }),
  ),
});
export type HandOver = z.infer<typeof HandOverSchema>;

export const DrillSchema = z.object({
  at: z.iso.datetime(),
  seenFrom: NodeIdSchema,
  handOvers: z.array(HandOverSchema),
});
export type Drill = z.infer<typeof DrillSchema>;

function fileOf(stateDir: string): string {
  return join(stateDir, "drills.jsonl");
}

/** Appends the result to the file. Returns the error message on failure, and null on success. */
export function storeDrill(stateDir: string, drill: Drill): string | null {
  try {
    appendFileSync(fileOf(stateDir), `${JSON.stringify(drill)}\n`, { mode: 0o600 });
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Returns the stored drills, oldest first. A line that a host crash left incomplete is skipped. */
export function storedDrills(stateDir: string): Drill[] {
  let text = "";
  try {
    text = readFileSync(fileOf(stateDir), "utf8");
  } catch {
    return [];
  }
  return text.split("\n").flatMap((line) => {
    try {
      return [DrillSchema.parse(JSON.parse(line))];
    } catch {
      return [];
    }
  });
}
