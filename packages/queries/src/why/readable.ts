import { type ClusterConfig, HostNames } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { inLocalTime } from "./phrases.ts";
import { vmsOf } from "./rows.ts";

/** Rewrites stored text for people: hosts get their names, and instants the local time zone. */
export interface Readable {
  text(stored: string): string;
  host(node: number): string;
}

export function readableFor(
  config: ClusterConfig | null,
  journals: readonly (readonly JournalRow[])[],
): Readable {
  const names = new HostNames(config?.nodes ?? [], [...new Set(journals.flat().flatMap(vmsOf))]);
  return { text: (stored) => names.inText(inLocalTime(stored)), host: (node) => names.of(node) };
}
