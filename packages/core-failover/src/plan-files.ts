import type { ClusterIp } from "@quorate/contracts";
import type { Verdict } from "./grant.ts";
import { isOpenFor } from "./plan-gate.ts";
import { areAddressesGone, type FailoverState, isPollDue, type FailoverContext } from "./state.ts";
import type { FileName, FileState } from "./step.ts";
import { clearFailure, hasFailed, orderStep } from "@quorate/core-step";

/** Whether this node serves a cluster address, or none is configured. The later stages of a takeover wait for this. */
export function isServing(state: FailoverState, nowUs: number): boolean {
  const { clusterIps } = state.config;
  const isAnswered = ({ address }: ClusterIp) =>
    state.addresses[address]?.seen === "present" && isOpenFor(state, address, nowUs);
  return clusterIps.length === 0 || clusterIps.some(isAnswered);
}

export function isServiceGone(state: FailoverState): boolean {
  const { seen, cleanedUp } = state.service;
  return state.config.service === null || seen === "stopped" || (seen === "failed" && cleanedUp);
}

export function planFiles(context: FailoverContext, verdict: Verdict): void {
  for (const file of ["lock", "marker"] as const) {
    if (isPollDue(context, context.state.files[file].inspectedAtUs, context.timing.inspectFileUs)) {
      orderStep(context, file, { kind: "inspect-file", file });
    }
  }
  switch (verdict.kind) {
    case "pending":
      return;
    case "release":
      // The files are written first and removed last: while they exist, part of the mastership may remain.
      if (!verdict.armed || !isServiceGone(context.state) || !areAddressesGone(context.state)) return;
      planRemoval(context, "marker");
      planRemoval(context, "lock");
      return;
    case "hold":
      // While automatic failover is off the service is left as it is, and so are its files.
      if (!verdict.armed) return;
      planLock(context, verdict.term);
      planRelocation(context, verdict.term);
  }
}

function planRemoval(context: FailoverContext, file: FileName): void {
  clearFailure(context.state, file, "write-file");
  const { seen } = context.state.files[file];
  if (seen !== null && seen.kind !== "absent") orderStep(context, file, { kind: "remove-file", file });
}

function planLock(context: FailoverContext, term: number): void {
  const { seen } = context.state.files.lock;
  const node = context.state.config.nodeId;
  // A foreign lock file, such as the managed service's own, counts as held and is left alone.
  if (seen === null || seen.kind === "foreign") return;
  if (seen.kind === "ours" && seen.node === node && seen.term === term) return;
  orderStep(context, "lock", { kind: "write-file", file: "lock", term, node });
}

/** A marker that is absent or of an older term means that this mastership's relocation has not been done yet. */
function isMarkerMissing(seen: FileState, term: number): boolean {
  return seen.kind === "absent" || (seen.kind === "ours" && seen.term < term);
}

function planRelocation(context: FailoverContext, term: number): void {
  const { state, nowUs } = context;
  const { holding } = state;
  if (holding === null || !isServing(state, nowUs)) return;
  const { seen } = state.files.marker;
  // An unreadable marker, such as a symbolic link, counts as missing but is not overwritten.
  const isMissing = seen === null ? hasFailed(state, "marker", "inspect-file") : isMarkerMissing(seen, term);
  if (holding.relocated) {
    if (isMissing && seen !== null)
      orderStep(context, "marker", { kind: "write-file", file: "marker", term, node: state.config.nodeId });
  } else if (isMissing) orderStep(context, "relocate", { kind: "relocate", term });
  else if (seen !== null) {
    holding.relocated = true;
    context.recordReason("PLAIN_RESTART", "This node was master before its restart, so nothing is moved.");
  }
}

/** Whether the relocation is done and marked. A marker that cannot be written is reported and blocks nothing. */
export function isRelocationSettled(state: FailoverState, term: number): boolean {
  if (state.holding?.relocated !== true) return false;
  const { seen } = state.files.marker;
  if (seen !== null && !isMarkerMissing(seen, term)) return true;
  return hasFailed(state, "marker", "write-file") || hasFailed(state, "marker", "inspect-file");
}
