/** The parts that the routes' response schemas share. */
import { z } from "zod";

const RefusalSchema = z
  .object({ error: z.object({ code: z.string(), message: z.string(), hint: z.string() }) })
  .meta({ id: "Refusal" });

export function json<Schema extends z.ZodType>(description: string, schema: Schema) {
  return { description, content: { "application/json": { schema } } };
}

export function refusal(description: string) {
  return json(description, RefusalSchema);
}

export const REFUSALS = {
  400: refusal("The request is invalid."),
  401: refusal(
    "The bearer token is unknown, expired or revoked, or came neither over TLS nor over loopback.",
  ),
  403: refusal("The user is not logged in, or the role does not allow this."),
  404: refusal("There is no such thing."),
  421: refusal("The request was not sent to this host's loopback address."),
  503: refusal("The service that knows does not answer."),
};

/** The responses of a route that returns `schema` or refuses. */
export function responses<Schema extends z.ZodType>(schema: Schema) {
  return { 200: json("The answer.", schema), ...REFUSALS };
}
