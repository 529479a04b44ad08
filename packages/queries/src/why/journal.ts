import type { NodeId } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { type Incident, incidentsOf } from "../incidents/incidents.ts";

export interface Journal {
  node: NodeId;
  /** The rows, oldest first, with times by the clock of the asking host. */
  rows: readonly JournalRow[];
}

/** The journals that could be read, and the incidents in them. */
export interface History {
  /** The first is that of the host that was asked. */
  journals: readonly Journal[];
  /** Newest first. */
  incidents: readonly Incident[];
  incidentOf(row: JournalRow): Incident | null;
}

export function historyOf(journals: readonly Journal[], witness: NodeId | null = null): History {
  const incidents = incidentsOf(
    journals.flatMap(({ rows }) => rows),
    witness,
  );
  const byRow = new Map(
    incidents.flatMap((incident) => incident.rows.map((row) => [row, incident] as const)),
  );
  return { journals, incidents, incidentOf: (row) => byRow.get(row) ?? null };
}

/** An incident as one journal records it. */
export interface IncidentView extends Journal {
  /** Null if the question was about something that only details mention. */
  incident: Incident | null;
  /** The decision that is explained. */
  headline: JournalRow;
  /** Another host that became master in the same incident. */
  newMaster: NodeId | null;
  /** What has happened since. It is set when that takes more than this host's journal to determine. */
  since?: string;
  /** For a VM: its name, and what became of it as a clause that follows the name, or null if that is still open. */
  vm?: { name: string; outcome: string | null };
}
