/**
 * Renders the events as an AsyncAPI 3 document, docs/schemas/asyncapi.json, for client and documentation generators.
 */
import { z } from "zod";
import { eventTypes, printJson } from "./reference.ts";
import { EventEnvelopeSchema } from "./registry.ts";

const PARAMETERS = {
  cluster: { description: "The cluster's name; what NATS does not allow in a subject becomes `_`." },
  node: { description: "The node's id." },
};

/** AsyncAPI's schema format is JSON Schema draft 7. */
function schemaOf(schema: z.ZodType): object {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, { io: "output", target: "draft-7" });
  return rest;
}

export function eventsAsyncApi(): string {
  const events = eventTypes();
  const by = <Value>(value: (event: (typeof events)[number]) => Value) =>
    Object.fromEntries(events.map((event) => [`${event.domain}.${event.name}`, value(event)]));
  const document = {
    asyncapi: "3.0.0",
    info: {
      title: "Events of Quorate",
      version: "1",
      description: "CloudEvents 1.0 on each node's NATS server. Delivery is at most once.",
    },
    defaultContentType: "application/json",
    servers: {
      node: {
        host: "127.0.0.1:7422",
        protocol: "nats",
        description: "Address, user and password: /run/quorate/reader.json on the node.",
      },
    },
    channels: by(({ domain, name }) => ({
      address: `quorate.v1.{cluster}.{node}.${domain}.${name}`,
      parameters: PARAMETERS,
      messages: { event: { $ref: `#/components/messages/${domain}.${name}` } },
    })),
    operations: by(({ domain, name }) => ({
      action: "send",
      channel: { $ref: `#/channels/${domain}.${name}` },
    })),
    components: {
      messages: by(({ domain, name, meaning, data }) => ({
        summary: meaning,
        payload: {
          allOf: [
            { $ref: "#/components/schemas/CloudEvent" },
            {
              type: "object",
              properties: { type: { const: `quorate.v1.${domain}.${name}` }, data: schemaOf(data) },
            },
          ],
        },
      })),
      schemas: { CloudEvent: schemaOf(EventEnvelopeSchema) },
    },
  };
  return `${printJson(document, "")}\n`;
}
