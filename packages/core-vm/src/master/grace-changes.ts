/**
 * Keeps the committed lease grace equal to what `relocate_after` allows (ADR 94). Shortening the grace takes two
 * commits. The first sends the shorter grace to the hosts. Once they have confirmed it, the second lets masters rely on it.
 */
import {
  type GraceTable,
  isSameJson,
  isUnsupportedRelease,
  type LeaseGrace,
  type NodeId,
} from "@quorate/contracts";
import { waitsUntil, wakeAt } from "@quorate/core-step";
import { graceFor, longerOf, NO_GRACE } from "../lease-grace.ts";
import { graceEndUs, hasGraceEnded, isGraceKnown } from "./lease-grace.ts";
import { isFenced, reportOf } from "./queries.ts";
import { relocateAfterUs } from "./relocate-after.ts";
import type { RelocatorContext } from "./state.ts";

const RETRY_US = 2_000_000;
/** Hosts that are starting together have reported by then. */
const EXPLAIN_AFTER_US = 60_000_000;

export function reviseGrace(context: RelocatorContext): void {
  const { state, masterState, nowUs } = context;
  if (state.cluster.desired === undefined || !isGraceKnown(context)) return;
  const current = state.cluster.desired.grace ?? { epoch: 0, granted: NO_GRACE };
  explainMissingGrace(context, current.granted);
  const grace = nextGrace(context, current);
  if (grace === null) return;
  const last = masterState.graceCommit;
  if (last?.epoch === grace.epoch && waitsUntil(context, last.atUs + RETRY_US)) return;
  masterState.graceCommit = { epoch: grace.epoch, atUs: nowUs };
  context.effects.push({ kind: "commit-grace", grace });
  wakeAt(context, nowUs + RETRY_US);
}

/** Names the hosts that keep the grace off, once for each master. */
function explainMissingGrace(context: RelocatorContext, granted: GraceTable): void {
  const { state, masterState, known } = context;
  const { config } = state;
  if (masterState.isGraceExplained === true || known.names.length === 0) return;
  const nodes = config.nodes.filter((node) => !respectsGrace(context, node, granted));
  if (nodes.length === 0 || graceFor(config.relocateAfterUs, config) === 0) return;
  if (waitsUntil(context, masterState.sinceUs + EXPLAIN_AFTER_US)) return;
  masterState.isGraceExplained = true;
  const causes = nodes.map((node) =>
    state.cluster.reports[node] === undefined
      ? `node ${node} has not reported its version yet`
      : `node ${node} runs a release before 1.1.0`,
  );
  const message = `VMs do not run on through a short outage of their host, because ${causes.join(", and ")}.`;
  context.recordReason("VM_NO_LEASE_GRACE", message, { nodes: nodes.join(" ") });
}

function nextGrace(context: RelocatorContext, current: LeaseGrace): LeaseGrace | null {
  const epoch = current.epoch + 1;
  const granted = wantedTable(context, current.granted);
  if (!isSameJson(granted, current.granted)) {
    const earlier = longerOf(current.granted, current.earlier ?? NO_GRACE);
    return isSameJson(longerOf(granted, earlier), granted) ? { epoch, granted } : { epoch, granted, earlier };
  }
  const isDone = (node: NodeId) => usesNoEarlier(context, node, current.epoch);
  return current.earlier?.nodes.every(isDone) === true ? { epoch, granted } : null;
}

function usesNoEarlier(context: RelocatorContext, node: NodeId, epoch: number): boolean {
  if (isFenced(context, node)) {
    const settledUs = graceEndUs(context, node, null) + context.state.config.storageSettleUs;
    return hasGraceEnded(context, node, null) && !waitsUntil(context, settledUs);
  }
  return reportOf(context, node)?.graceEpoch === epoch;
}

function wantedTable(context: RelocatorContext, granted: GraceTable): GraceTable {
  const { config } = context.state;
  if (!config.nodes.every((node) => respectsGrace(context, node, granted))) return NO_GRACE;
  const defaultUs = graceFor(config.relocateAfterUs, config);
  const vms = context.known.names.flatMap((vm) => {
    const record = context.known.newest.get(vm)?.record;
    if (record === undefined || record.wanted === "undefined") return [];
    const graceUs = graceFor(relocateAfterUs(config, record), config);
    return graceUs === defaultUs ? [] : [[vm, graceUs] as const];
  });
  if (defaultUs === 0 && vms.length === 0) return NO_GRACE;
  return { nodes: config.nodes, defaultUs, vms: Object.fromEntries(vms) };
}

/**
 * Any host may become master, and one with a release before 1.1.0 would start a VM that still runs under its grace. A host
 * that has not reported to this process counts if it had to the master that granted the present grace.
 */
function respectsGrace({ state }: RelocatorContext, node: NodeId, granted: GraceTable): boolean {
  const report = state.cluster.reports[node];
  return report === undefined ? granted.nodes.includes(node) : !isUnsupportedRelease(report);
}
