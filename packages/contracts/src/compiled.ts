import { z } from "zod";
import { memoized } from "./memoized.ts";

/** Compiling takes some milliseconds: not in a process that has just started and has a lease to save. */
const PLAIN_USES = 16;

const usesOf = memoized((schema: z.ZodType) => ({ count: 0, schema }));

/**
 * The same form, as one function once it was asked for often: for what comes with every heartbeat. A process that has just
 * woken finds none of its code in the processor's caches, and a schema as it is written calls several functions for each field.
 */
export function compiled<Schema extends z.ZodType>(schema: Schema): Schema {
  const uses = usesOf(schema);
  if (uses.count <= PLAIN_USES && ++uses.count > PLAIN_USES) uses.schema = z.compile(schema);
  return uses.schema as Schema;
}
