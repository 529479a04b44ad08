import type { HostNames } from "@quorate/contracts";
import { clock, inLocalTime } from "@quorate/queries";

export interface TopEvent {
  wallMs: number;
  node: number;
  message: string;
}

/** Identical messages within this time are one event, reported by several nodes or by several processes of one node. */
const SAME_MS = 5000;

/** Formats one line per event, in order of arrival, and merges duplicates. */
export function eventLines(all: readonly TopEvent[], hosts: HostNames): string[] {
  const merged: { first: TopEvent; nodes: Set<number> }[] = [];
  const last = new Map<string, (typeof merged)[number]>();
  for (const event of all) {
    const known = last.get(event.message);
    if (known !== undefined && Math.abs(event.wallMs - known.first.wallMs) < SAME_MS) {
      known.nodes.add(event.node);
      continue;
    }
    const begun = { first: event, nodes: new Set([event.node]) };
    last.set(event.message, begun);
    merged.push(begun);
  }
  return merged.map(({ first, nodes }) => {
    const message = hosts.inText(inLocalTime(first.message));
    return `${clock(first.wallMs).slice(0, 8)} ${hosts.several([...nodes])}  ${message}`;
  });
}
