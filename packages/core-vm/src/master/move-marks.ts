/** Decides what a VM's record will say about the move that is beginning. */
import type { MoveMark, NodeId, VmId } from "@quorate/contracts";
import { newestRecord } from "./queries.ts";
import type { MasterState, OwnedEntry, RelocatorContext } from "./state.ts";

/** Returns undefined for a move that a fault or a stopping host has forced, which leaves the last mark in force. */
export function markOf(
  context: RelocatorContext,
  { vm, state, mark }: OwnedEntry,
  to: NodeId,
  asked: Pick<MasterState["moves"][VmId], "purpose" | "isFallback"> | undefined,
): MoveMark | undefined {
  if (asked?.isFallback === true) return mark;
  const { blocked } = context.state.config.policy;
  const isDrained = blocked.includes(state.owner);
  if (asked === undefined && !isDrained) return undefined;
  const cause = asked === undefined ? "drain" : (asked.purpose?.cause ?? "operator");
  const last = newestRecord(context, vm)?.record.moved;
  const earlier = cause === "operator" || last?.drainedFrom === to ? undefined : last?.drainedFrom;
  // If two hosts are drained at once, a VM that leaves both belongs to the first.
  const drainedFrom =
    isDrained && (earlier === undefined || !blocked.includes(earlier)) ? state.owner : earlier;
  const failbacks = (last?.failbacks ?? 0) + (cause === "failback" ? 1 : 0);
  return {
    cause,
    to,
    ...(drainedFrom === undefined ? {} : { drainedFrom }),
    ...(failbacks === 0 ? {} : { failbacks }),
  };
}
