/** Decides when a second copy is given up and built anew on another host. */
import type { DiskCopy, NodeId, Replication } from "@quorate/contracts";
import { otherCopy } from "./records.ts";

export interface RebuildView {
  /** The hosts of the node list. */
  readonly nodes: readonly NodeId[];
  readonly rebuildAfterMs: number;
  /** How long a host has been out of the view while this one had a quorum. Zero for a member. */
  awayMs(node: NodeId): number;
  /** The state that the copy's host reports, if it does. */
  stateOf(copy: DiskCopy): string | undefined;
}

/** Says why `own` needs a new second copy, in words that follow "because". Returns null if it needs none now. */
export function whyRebuild(record: Replication, own: DiskCopy, view: RebuildView): string | null {
  if (record.end !== undefined || view.stateOf(own) !== "current") return null;
  const ordered = record.replacement?.copy;
  if (ordered != null && whyGone(ordered, view) === null) return null;
  return whyGone(otherCopy(record, own), view);
}

function whyGone(copy: DiskCopy | undefined, view: RebuildView): string | null {
  if (copy === undefined) return "it has none";
  const { node } = copy;
  if (!view.nodes.includes(node)) return `node ${node} was removed`;
  if (view.stateOf(copy) === "lost") return `node ${node} has lost its copy`;
  return view.awayMs(node) >= view.rebuildAfterMs
    ? `node ${node} has been away for longer than machines.rebuild_after`
    : null;
}
