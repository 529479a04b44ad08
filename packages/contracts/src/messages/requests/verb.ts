/** The parts from which the services' requests are declared. */
import { z } from "zod";
import { ERROR_TABLE, type ErrorCode } from "../../errors/errors.ts";
import { IssuerSchema } from "../issuer.ts";

export const FailureSchema = z.object({
  ok: z.literal(false),
  error: z.object({
    code: z.custom<ErrorCode>((value) => typeof value === "string" && value in ERROR_TABLE),
    message: z.string(),
    hint: z.string(),
  }),
});

export function answer<Shape extends z.ZodRawShape>(shape: Shape) {
  return z.union([z.object({ ok: z.literal(true), ...shape }), FailureSchema]);
}

/**
 * Declares a request. Its schemas are built on first use, because a process uses few verbs and all schemas together
 * take half a megabyte.
 */
export function verb<Request extends z.ZodType, Answer extends z.ZodType>(
  make: () => { request: Request; answer: Answer },
) {
  let schemas: { request: Request; answer: Answer } | undefined;
  const getSchemas = () => {
    schemas ??= make();
    return schemas;
  };
  return {
    get request() {
      return getSchemas().request;
    },
    get answer() {
      return getSchemas().answer;
    },
  };
}

/**
 * Fetches the recorded inputs and results of the service's core, as gzipped JSON lines in base64, in several parts. A
 * null `dump` creates a new dump, which is retained for a minute.
 */
export const recording = verb(() => ({
  request: z.object({ dump: z.int().nullable(), part: z.int().min(0) }),
  answer: answer({ dump: z.int(), parts: z.int().min(1), data: z.string() }),
}));

/** The issuer of a request that a person made. */
export const OptionalIssuerSchema = IssuerSchema.optional();
