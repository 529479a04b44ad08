import type { z } from "zod";

/**
 * Returns null if `body` throws. Use it for expected failures, such as reading the files of an exited process or of a
 * host that is off.
 */
export function orNull<Result>(body: () => Result): Result | null {
  try {
    return body();
  } catch {
    return null;
  }
}

/** Returns null if the text is not JSON or does not match the schema. */
export function parseOrNull<Value>(schema: z.ZodType<Value>, text: string): Value | null {
  return orNull(() => schema.parse(JSON.parse(text)));
}
