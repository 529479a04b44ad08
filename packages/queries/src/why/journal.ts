import type { NodeId } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";

export interface Journal {
  node: NodeId;
  /** The rows, oldest first, with times by the clock of the asking host. */
  rows: readonly JournalRow[];
}

export interface IncidentView extends Journal {
  headline: JournalRow;
  /** Another host that became master in the same incident. */
  newMaster: NodeId | null;
  /** What has happened since. It is set when that takes more than this host's journal to determine. */
  since?: string;
  /** For a VM: its name, and what became of it as a clause that follows the name, or null if that is still open. */
  vm?: { name: string; outcome: string | null };
}
