import type { z } from "zod";

/** For what may well fail: the file of a process that has just ended, of a host that has no power yet. */
export function orNull<Result>(body: () => Result): Result | null {
  try {
    return body();
  } catch {
    return null;
  }
}

/** Null for a text that is no JSON, or of another form. */
export function parseOrNull<Value>(schema: z.ZodType<Value>, text: string): Value | null {
  return orNull(() => schema.parse(JSON.parse(text)));
}
