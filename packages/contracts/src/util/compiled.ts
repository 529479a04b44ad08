import { z } from "zod";
import { memoized } from "./memoized.ts";

/**
 * A schema is used uncompiled this many times. Compiling takes milliseconds, which a process that has just restarted
 * needs to renew its lease.
 */
const USES_BEFORE_COMPILING = 16;

const usesOf = memoized((schema: z.ZodType) => ({ count: 0, schema }));

/**
 * Returns an equivalent schema that is compiled into one function once it has been used often. It is meant for messages
 * that arrive with every heartbeat: a process that has just woken has cold CPU caches, and an uncompiled schema calls
 * several functions for each field.
 */
export function compiled<Schema extends z.ZodType>(schema: Schema): Schema {
  const uses = usesOf(schema);
  if (uses.count <= USES_BEFORE_COMPILING && ++uses.count > USES_BEFORE_COMPILING)
    uses.schema = z.compile(schema);
  return uses.schema as Schema;
}
