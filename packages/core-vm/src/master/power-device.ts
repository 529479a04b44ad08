import { joinVmNames, type NodeId, type VmId } from "@quorate/contracts";
import { hasUnprotected } from "./unprotected-marks.ts";
import { withoutLacks } from "./requirements.ts";
import { planFor, planVmOf } from "./place.ts";
import type { PlanVm } from "../planner/planner.ts";
import { prove, whyNotOff } from "./power-off-proofs.ts";
import { entryOf } from "./recognise.ts";
import { awaitedHosts } from "./relocate-after.ts";
import { isDesiredRead } from "./start-blockers/records.ts";
import type { OffAttempt, RelocatorState, RelocatorContext } from "./state.ts";
import {
  answered,
  holdsNone,
  isFenced,
  needsNoMoreProof,
  knownVms,
  mayBeBooting,
  newestRecord,
} from "./queries.ts";
import { FIRST_PLACEMENT, isGated } from "../placement.ts";
import { isAwaited } from "./wait-reasons.ts";
import { waitsUntil, wakeAt, backOffUs } from "@quorate/core-step";

const RETRY_FIRST_US = 2_000_000;
const RETRY_MOST_US = 60_000_000;
const UNTRIED: OffAttempt = { id: null, failures: 0, retryAtUs: 0, why: null };

/** Whether this attempt should still switch the host off. The shell checks this just before it cuts the power. */
export function isOffWanted(state: RelocatorState, node: NodeId, attempt: number, nowUs: number): boolean {
  const known = state.masterState?.attempts[node];
  return known?.id === attempt && known.isStatusOnly !== true && whyNotOff(state, node, nowUs) === null;
}

/**
 * Has a host's power device switch it off if that lets a VM start elsewhere. A host that is heard is never switched
 * off. While a VM waits for a host to return, the device is only polled: if the host is off, there is nothing to wait
 * for.
 */
export function askDevices(context: RelocatorContext): void {
  const { masterState, state, effects } = context;
  const wanted = state.config.devices.length === 0 ? new Map<NodeId, VmId[]>() : hostsInTheWay(context);
  for (const node of state.config.devices) {
    const mayAsk = mayBeAsked(context, node);
    const isStatusOnly = mayAsk && awaitedHosts(context).has(node);
    const vms = wanted.get(node) ?? [];
    // Deleting an attempt that is no longer wanted makes `takeAttempt` ignore its result.
    if (!mayAsk || (!isStatusOnly && vms.length === 0)) {
      delete masterState.attempts[node];
      continue;
    }
    // A device that is slow to report the state must not delay the power-off once the wait has ended.
    const before = masterState.attempts[node];
    const isSameKind = before !== undefined && (before.isStatusOnly === true) === isStatusOnly;
    const known = isSameKind ? before : { ...UNTRIED, ...(isStatusOnly ? { isStatusOnly } : {}) };
    if (known.id !== null || waitsUntil(context, known.retryAtUs)) continue;
    masterState.counter += 1;
    masterState.attempts[node] = { ...known, id: masterState.counter };
    effects.push({ kind: isStatusOnly ? "power-status" : "power-off", node, attempt: masterState.counter });
    if (isStatusOnly || known.failures > 0) continue;
    const message = `Node ${node} is being switched off by its power device, because ${vms.join(", ")} may still run there.`;
    context.recordReason("HOST_OFF_ORDERED", message, { node, vms: joinVmNames(vms) });
  }
}

/** Applies the result from a power device. The result of an attempt that is no longer tracked proves nothing. */
export function takeAttempt(
  context: RelocatorContext,
  { node, attempt, failure }: { node: NodeId; attempt: number; failure: string | null },
): void {
  const { masterState, state, nowUs } = context;
  const known = masterState.attempts[node];
  if (known?.id !== attempt) return;
  if (failure === null && whyNotOff(state, node, nowUs) === null) {
    prove(context, node, "device");
    const message = `Node ${node} is off, as its power device reports: its VMs may be started elsewhere.`;
    context.recordReason("HOST_OFF_PROVED", message, { node, term: masterState.term });
    return;
  }
  const failures = known.failures + 1;
  const waitUs = backOffUs(RETRY_FIRST_US, RETRY_MOST_US, known.failures);
  const why = failure ?? "The host has sent a heartbeat since.";
  masterState.attempts[node] = { ...known, id: null, failures, retryAtUs: nowUs + waitUs, why };
  wakeAt(context, nowUs + waitUs);
  if (known.isStatusOnly === true || known.why === why) return;
  const message = `The power device of node ${node} failed: ${why} It will be retried.`;
  context.recordReason("HOST_OFF_FAILED", message, { node, failures });
}

function mayBeAsked(context: RelocatorContext, node: NodeId): boolean {
  const { state, quorumStatus, nowUs } = context;
  if (quorumStatus.disarmed || context.masterState.proofs[node] !== undefined) return false;
  // `whyNotOff` objects for a token after the host was last heard.
  if (!quorumStatus.members.includes(node))
    wakeAt(context, (state.heardAtUs[node] ?? 0) + state.config.tokenUs);
  // A power-off would also end the host's unprotected VMs, and such a host may be silent on purpose.
  if (whyNotOff(state, node, nowUs) !== null || hasUnprotected(context, node)) return false;
  // Only the cluster's records may know of such a VM.
  return isDesiredRead(context) && !mayBeBooting(context, node);
}

/**
 * Returns the hosts whose power-off would let VMs start, with those VMs. They wait only for that proof, and fit on
 * another host.
 */
function hostsInTheWay(context: RelocatorContext): Map<NodeId, VmId[]> {
  const waiting: PlanVm[] = [];
  const holders = new Map<VmId, NodeId[]>();
  for (const vm of knownVms(context)) {
    const newest = newestRecord(context, vm);
    const entry = context.masterState.table[vm];
    if (newest === null || newest.record.wanted !== "running") continue;
    if (isGated(newest.record)) continue;
    if (entry !== undefined && entry.state.owner !== null && !isFenced(context, entry.state.owner)) continue;
    // The VM keeps running on a host that is expected back. A power-off would end it and all other VMs there.
    if (isAwaited(context, newest)) continue;
    const { record } = newest;
    const isCleared = (node: NodeId) =>
      entry === undefined ? answered(context, node) : holdsNone(context, node, vm);
    const inTheWay = context.nodes.filter(
      (node) => !isCleared(node) && !needsNoMoreProof(context, node, record),
    );
    if (inTheWay.length === 0 || !inTheWay.every((node) => isFenced(context, node))) continue;
    holders.set(vm, inTheWay);
    waiting.push(planVmOf(context, entry ?? entryOf(vm, null, FIRST_PLACEMENT), newest));
  }
  // No host is switched off for a VM that would fit nowhere, such as one whose disk is on that very host.
  const { placed } = planFor(context, waiting.map(withoutLacks));
  const hosts = new Map<NodeId, VmId[]>();
  for (const vm of placed.keys()) {
    for (const node of holders.get(vm) ?? []) hosts.set(node, [...(hosts.get(node) ?? []), vm]);
  }
  return hosts;
}
