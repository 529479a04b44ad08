import { clock, day, inLocalTime, locateNode, openBus, type NodeDirs, readHostNames } from "@quorate/queries";
import {
  EVENT_DOMAINS,
  type EventDomain,
  type EventEnvelope,
  EventEnvelopeSchema,
  eventDataSchema,
  eventSubject,
  type HostNames,
} from "@quorate/contracts";
import type { Output } from "../../output.ts";

/**
 * Prints the events of all nodes as they arrive, until a signal ends the process. An event that does not match its
 * schema is printed with a mark. With `--json` it is printed unchanged, and is reported and counted on stderr.
 */
export async function followEvents(
  output: Output,
  paths: NodeDirs,
  options: { json?: boolean | undefined; domains: readonly EventDomain[] },
): Promise<never> {
  const where = locateNode(paths);
  const hosts = await readHostNames(paths);
  const bus = await openBus(where);
  const domains = options.domains.length === 0 ? EVENT_DOMAINS : options.domains;
  let invalidCount = 0;
  for (const domain of domains) {
    const subject = eventSubject(where.clusterName, "*", domain, "*");
    bus.subscribe(subject, EventEnvelopeSchema, (event) => {
      if (options.json !== true) {
        output.write(eventLine(event, hosts));
        return;
      }
      output.write(`${JSON.stringify(event)}\n`);
      const violation = schemaViolationOf(event);
      if (violation === null) return;
      invalidCount += 1;
      output.writeError(`quorate: event ${event.id}, ${event.type}: ${violation} (${invalidCount} so far)\n`);
    });
  }
  return new Promise(() => undefined);
}

export function eventLine(event: EventEnvelope, hosts: HostNames): string {
  const name = event.type.replace("quorate.v1.", "");
  const violation = schemaViolationOf(event);
  const mark = violation === null ? "" : ` [${violation}]`;
  const wallMs = Date.parse(event.time);
  // The VM may have been defined after the names were read.
  const vm = event.data.facts["vm"];
  const message = hosts.keeping(typeof vm === "string" ? [vm] : []).inText(inLocalTime(event.data.message));
  return `${day(wallMs)} ${clock(wallMs)} ${hosts.of(Number(event.nodeid))} ${name}: ${message} (${event.data.reason})${mark}\n`;
}

/** Describes how an event violates the schema of its type. Returns null if it is valid. */
export function schemaViolationOf(event: EventEnvelope): string | null {
  const schema = eventDataSchema(event.type);
  if (schema === null) return "unknown to this version";
  const parsed = schema.safeParse(event.data);
  if (parsed.success) return null;
  const [issue] = parsed.error.issues;
  return `has an unexpected form: data.${issue?.path.join(".") ?? ""}: ${issue?.message ?? "?"}`;
}
