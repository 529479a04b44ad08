/**
 * Facts that 1.1.0 and earlier releases recorded only in a row's message. Their rows are still in journals, and come from
 * their hosts. The patterns here match what those releases wrote, and never need to follow a change of wording.
 */
import { issuerNote } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";

type Row = Pick<JournalRow, "code" | "facts" | "message">;

/** The state of the link that a CARRIER row reports, or null for any other row. */
export function linkStateOf({ code, facts, message }: Row): "up" | "down" | "missing" | null {
  if (code !== "CARRIER") return null;
  const state = facts["link"] ?? /(\w+)\.$/.exec(message)?.[1];
  return state === "up" || state === "missing" ? state : "down";
}

/** The signal that killed the process of a `process_exit` row, or null if none is known to have. */
export function signalOf({ facts }: Row): string | null {
  const signal = facts["signal"] ?? /^killed by (\w+)/.exec(String(facts["how"]))?.[1];
  return typeof signal === "string" ? signal : null;
}

/** Why the master itself ordered the migration of a VM_MOVING row, as a clause. Null if the row does not say. */
export function migrationPurposeOf({ facts, message }: Row): string | null {
  const why =
    facts["why"] ?? / from node \d+ to node \d+, (.*)\.$/.exec(message.replace(issuerNote(facts), ""))?.[1];
  return typeof why === "string" ? why : null;
}
