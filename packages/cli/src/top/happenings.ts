import { clock } from "@quorate/answers";

export interface Happening {
  wallMs: number;
  node: number;
  message: string;
}

/** Identical messages within this time are one event, reported by several nodes or by several processes of one node. */
const SAME_MS = 5000;

/** Formats one line per event, in order of arrival, and merges duplicates. */
export function happeningLines(all: readonly Happening[]): string[] {
  const told: { first: Happening; nodes: Set<number> }[] = [];
  const last = new Map<string, (typeof told)[number]>();
  for (const happening of all) {
    const known = last.get(happening.message);
    if (known !== undefined && Math.abs(happening.wallMs - known.first.wallMs) < SAME_MS) {
      known.nodes.add(happening.node);
      continue;
    }
    const begun = { first: happening, nodes: new Set([happening.node]) };
    last.set(happening.message, begun);
    told.push(begun);
  }
  return told.map(({ first, nodes }) => {
    return `${clock(first.wallMs).slice(0, 8)} node ${[...nodes].join(", ")}  ${first.message}`;
  });
}
