/** Fields that several actions share. They also take text, which is all that a query string and the page's forms deliver. */
import { z } from "zod";

export const NodeField = z.coerce.number().int().min(1).max(0xffff_ffff);
export const FlagField = z.union([z.boolean(), z.enum(["yes", "no"])]);

export function isSet(flag: z.infer<typeof FlagField> | undefined): boolean {
  return flag === true || flag === "yes";
}

/** Puts `--` before the arguments if one of them would be read as an option. */
export function positional(...names: string[]): string[] {
  return names.some((name) => name.startsWith("-")) ? ["--", ...names] : names;
}
