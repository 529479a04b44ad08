/**
 * Renders the event reference and its JSON Schema from the registry. generate.ts writes the files, and a test checks
 * them.
 */
import { z } from "zod";
import { EVENTS, EventEnvelopeSchema } from "./registry.ts";

interface EventType {
  domain: string;
  name: string;
  meaning: string;
  data: z.ZodType;
}

export function eventTypes(): EventType[] {
  const domains: Record<string, Record<string, { meaning: string; data: z.ZodType }>> = EVENTS;
  return Object.keys(domains).flatMap((domain) =>
    Object.entries(domains[domain] ?? {}).map(([name, { meaning, data }]) => ({
      domain,
      name,
      meaning,
      data,
    })),
  );
}

function jsonSchema(schema: z.ZodType): Record<string, unknown> {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, { io: "output" });
  return rest;
}

/** Renders docs/schemas/events.json, in JSON Schema 2020-12: the envelope, and `data` for each event type. */
export function eventsJsonSchema(): string {
  const definitions: Record<string, unknown> = {};
  for (const { domain, name, meaning, data } of eventTypes()) {
    definitions[`quorate.v1.${domain}.${name}`] = { description: meaning, ...jsonSchema(data) };
  }
  const document = {
    $schema: "https://json-schema.org/draft/2020-12/schema",
    $id: "events.json",
    title: "Events of Quorate: CloudEvents 1.0 in JSON",
    ...jsonSchema(EventEnvelopeSchema),
    allOf: Object.keys(definitions).map((type) => ({
      if: { properties: { type: { const: type } } },
      // biome-ignore lint/suspicious/noThenProperty: `then` is a JSON Schema keyword.
      then: { properties: { data: { $ref: `#/$defs/${type}` } } },
    })),
    $defs: definitions,
  };
  return `${printJson(document, "")}\n`;
}

/**
 * Formats JSON as this repository's formatter does: an array of scalars stays on one line if it fits in 110 columns.
 */
export function printJson(value: unknown, indent: string, used = indent.length): string {
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const inner = `${indent}  `;
  if (Array.isArray(value)) {
    const flat = `[${value.map((item) => JSON.stringify(item)).join(", ")}]`;
    const isPlain = value.every((item) => typeof item !== "object" || item === null);
    if (isPlain && used + flat.length < 110) return flat;
    return `[\n${value.map((item) => inner + printJson(item, inner)).join(",\n")}\n${indent}]`;
  }
  const entries = Object.entries(value);
  if (entries.length === 0) return "{}";
  const lines = entries.map(([key, item]) => {
    const start = `${inner}${JSON.stringify(key)}: `;
    return start + printJson(item, inner, start.length);
  });
  return `{\n${lines.join(",\n")}\n${indent}}`;
}

/**
 * Summarises a JSON Schema in one short expression, such as `"joined" | "left"`, `whole number` or `{ term, version }`.
 */
function summarise(schema: unknown): string {
  const node = schema as {
    type?: string | string[];
    const?: unknown;
    enum?: unknown[];
    anyOf?: unknown[];
    items?: unknown;
    properties?: Record<string, unknown>;
  };
  if (node.const !== undefined) return JSON.stringify(node.const);
  if (node.enum !== undefined) return node.enum.map((value) => JSON.stringify(value)).join(" | ");
  if (node.anyOf !== undefined) return node.anyOf.map(summarise).join(" | ");
  if (node.type === "object") return `{ ${Object.keys(node.properties ?? {}).join(", ")} }`;
  if (node.type === "array") return `list of ${summarise(node.items)}`;
  if (Array.isArray(node.type)) return node.type.map((type) => summarise({ type })).join(" | ");
  return node.type === "integer" ? "whole number" : (node.type ?? "anything");
}

/** Renders docs/reference/events.md. */
export function eventsMarkdown(): string {
  const lines = [
    "# Events",
    "",
    "<!-- Generated from packages/contracts/src/events/registry.ts by `node deploy/checks/generated.ts --write`. Do not edit. -->",
    "",
    "Every event is a CloudEvents 1.0 JSON document. Each node's NATS server has it on the subject",
    "`quorate.v1.<cluster>.<node>.<domain>.<event>`, with `_` for any character of the cluster's name that NATS does not allow.",
    "Its `type` is `quorate.v1.<domain>.<event>`. The schemas are in [events.json](../schemas/events.json), and as AsyncAPI 3 in",
    "[asyncapi.json](../schemas/asyncapi.json).",
    "",
    "`quorate events` prints the events, and with `--json` the documents themselves. You can also connect any NATS client with the URL and",
    "credentials in a node's `/run/quorate/reader.json`. That user may only subscribe to the events of all nodes:",
    "",
    "```sh",
    'nats --server "$(jq -r .url /run/quorate/reader.json)" --user reader \\',
    "  --password \"$(jq -r .password /run/quorate/reader.json)\" subscribe 'quorate.v1.>'",
    "```",
    "",
    "For a container, mount `/run/quorate/reader`, which holds only a copy of that file.",
    "",
    "`data` holds `old`, `new`, `reason` (a stable code), `message` (one sentence) and `facts`. `sequence` rises by",
    "one with every event. A node's services share the counter, which restarts at each boot (`bootid`). A gap is a lost",
    "event. Delivery is at most once; `causeid` names the event that caused this one.",
    "",
  ];
  let domain = "";
  for (const entry of eventTypes()) {
    if (entry.domain !== domain) {
      domain = entry.domain;
      lines.push(`## ${domain}`, "", "| event | meaning | old | new | facts |", "|---|---|---|---|---|");
    }
    const { properties = {} } = jsonSchema(entry.data) as { properties?: Record<string, unknown> };
    const facts = Object.keys((properties["facts"] as { properties?: object } | undefined)?.properties ?? {});
    const cells = [
      `\`${entry.name}\``,
      entry.meaning,
      summarise(properties["old"]),
      summarise(properties["new"]),
      facts.join(", "),
    ];
    lines.push(`| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`);
  }
  return `${lines.join("\n")}\n`.replaceAll(/\n(## )/g, "\n\n$1").replaceAll("\n\n\n", "\n\n");
}
