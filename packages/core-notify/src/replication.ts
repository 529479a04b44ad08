/** How the hosts come to have the same incidents. Merging is idempotent, and its order does not matter. */
import { isFinished, union } from "./delivery.ts";
import { CLOSED_LIMIT, HISTORY_MS } from "./timing.ts";
import type { Incident, Message } from "./types.ts";

export function versionOf(incident: Incident): string {
  const { revision, receivers, opening, closing } = incident;
  // Every announcement has the versions of all incidents, so the usual one is short.
  if (isFinished(incident)) return `${revision}/finished`;
  return [revision, receivers, opening.doneFor, closing?.doneFor ?? "open"].join("/");
}

/** Returns `own` itself if `theirs` adds nothing. */
export function merged(own: readonly Incident[], theirs: readonly Incident[]): readonly Incident[] {
  const byId = new Map(own.map((incident) => [incident.id, incident]));
  let isChanged = false;
  for (const incident of theirs) {
    const known = byId.get(incident.id);
    const next = known === undefined ? incident : mergedIncident(known, incident);
    if (known !== undefined && versionOf(known) === versionOf(next)) continue;
    byId.set(incident.id, next);
    isChanged = true;
  }
  return isChanged ? [...byId.values()] : own;
}

function mergedIncident(own: Incident, theirs: Incident): Incident {
  const rank = ({ closing }: Incident) => (closing === null ? 0 : 1);
  const base = (rank(theirs) - rank(own) || theirs.revision - own.revision) > 0 ? theirs : own;
  const other = base === own ? theirs : own;
  return {
    ...base,
    receivers: union(own.receivers, theirs.receivers),
    opening: mergedMessage(base.opening, other.opening),
    closing: base.closing === null ? null : mergedMessage(base.closing, other.closing),
  };
}

function mergedMessage(message: Message, other: Message | null): Message {
  if (other === null) return message;
  return { ...message, doneFor: union(message.doneFor, other.doneFor) };
}

/** Drops the oldest closed incidents, and the details of old ones. Returns `incidents` itself if there are none. */
export function pruned(
  incidents: readonly Incident[],
  wallMs: number,
): { kept: readonly Incident[]; dropped: readonly Incident[] } {
  const dropped = incidents
    .filter(({ closing }) => closing !== null)
    .toSorted((left, right) => closedAtMs(right) - closedAtMs(left) || (left.id < right.id ? -1 : 1))
    .slice(CLOSED_LIMIT);
  const isOld = (incident: Incident) =>
    isFinished(incident) && incident.items.length > 0 && wallMs - closedAtMs(incident) > HISTORY_MS;
  if (dropped.length === 0 && !incidents.some(isOld)) return { kept: incidents, dropped };
  const kept = incidents
    .filter((incident) => !dropped.includes(incident))
    .map((incident) => (isOld(incident) ? { ...incident, items: [], vms: [] } : incident));
  return { kept, dropped };
}

function closedAtMs({ closing }: Incident): number {
  return closing?.atMs ?? 0;
}
