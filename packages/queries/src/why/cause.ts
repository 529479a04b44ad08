import type { JournalRow } from "@quorate/journal-file";
import { withoutStop } from "./phrases.ts";

export interface Cause {
  /** A stable identifier of the kind of cause, for use by programs. */
  kind: string;
  /** The text that follows "because". */
  phrase: string;
  /** The phrase without this host's guesses. It is used once the affected host has given its own account. */
  sure?: string;
  /** All hosts lost their link together, so no single host's account explains it. */
  isCommon?: true;
  rows: JournalRow[];
}

export const ALL_CUT_OFF =
  "all hosts lost contact with each other: the network between them was down (a switch, or its power)";

/** A cause may be recorded up to this long after its effect, because a frozen process is the last to notice. */
export const NOTICED_LATE_US = 1_500_000;

/** Turns a sentence into a clause that can follow "because". */
export function lower(sentence: string): string {
  const text = withoutStop(sentence);
  const first = text.split(" ", 1)[0] ?? "";
  const isName = first.length > 1 && first.slice(1) !== first.slice(1).toLowerCase();
  return isName ? text : text.slice(0, 1).toLowerCase() + text.slice(1);
}
