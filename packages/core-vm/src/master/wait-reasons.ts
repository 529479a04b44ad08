import {
  LONGEST_VM_LEASE_US,
  type NodeId,
  quotedForShell,
  type ReasonCode,
  type VmId,
} from "@quorate/contracts";
import { hostNetworkReason, staysOnNetwork } from "./host-networks.ts";
import { hasUnprotected, unprotectedOn } from "./unprotected-marks.ts";
import { isDesiredRead, waitsForDesired } from "./start-blockers/records.ts";
import { awaitedHosts, waitForHost } from "./relocate-after.ts";
import { block, type RelocatorContext } from "./state.ts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { isFenced, isRemoved, needsNoMoreProof, newestRecord, reportOf, resetAtUs } from "./queries.ts";
import { waitsUntil } from "@quorate/core-step";

export function waitFor(context: RelocatorContext, vm: VmId, node: NodeId, member: boolean): void {
  const message = member
    ? `${vm} waits: node ${node} has not reported yet which VMs run there.`
    : `${vm} waits: node ${node} is unreachable and not fenced yet.`;
  block(context, vm, member ? "VM_WAITS_FOR_ANSWER" : "VM_OWNER_NOT_FENCED", message, node);
}

/** Notes that the VM waits for the only host that has its disk. No proof about that host changes this. */
export function waitForDiskHost(context: RelocatorContext, vm: VmId, node: NodeId): void {
  const snapshot = newestRecord(context, vm)?.record.snapshot ?? null;
  const message =
    snapshot === null
      ? `The disk of ${vm} is on node ${node} only, so the VM waits for that host.`
      : `${vm} has written to a snapshot file on node ${node} (${snapshot}), so it waits for that host. On another one it would lose everything since the snapshot.`;
  block(context, vm, "VM_LOCAL_STORAGE", message, node);
}

export function waitForToolHost(context: RelocatorContext, vm: VmId, node: NodeId): void {
  const message = `${vm} waits for node ${node}, where a libvirt tool was starting it, perhaps from a saved state or a snapshot. To boot it from its stored definition instead: quorate vm start ${quotedForShell(vm)}`;
  block(context, vm, "VM_WAITS_FOR_TOOL", message, node);
}

export const WAITS_FOR_RETURN = "VM_WAITS_FOR_RETURN";
/**
 * How long a node that announced its return may stay away. Starting a new image takes seconds, or a minute on a slow
 * host.
 */
const AWAY_FOR_US = 90_000_000;

/** Whether the VM keeps running on a node that announced its return and is still expected. */
export function isAwaited(context: RelocatorContext, { node, record }: StoredRecord): boolean {
  const atUs = context.quorumStatus.fences.find((fence) => fence.node === node)?.atUs ?? null;
  if (record.returns !== true || record.released !== null || atUs === null) return false;
  return waitsUntil(context, atUs + AWAY_FOR_US);
}

export function waitForReturn(context: RelocatorContext, stored: StoredRecord): boolean {
  if (!isAwaited(context, stored)) return false;
  const { node } = stored;
  const { vm } = stored.record;
  const seconds = AWAY_FOR_US / 1_000_000;
  const message = `${vm} keeps running on node ${node} while Quorate restarts there, perhaps without network. It will be started on another host if that takes longer than ${seconds} s.`;
  block(context, vm, WAITS_FOR_RETURN, message, node);
  return true;
}

/**
 * Notes why the VM waits for hosts that may still have an instance: for an answer or a fence, or, if they are all
 * fenced, for proof that they are off.
 */
export function waitForHolders(context: RelocatorContext, vm: VmId, holders: readonly NodeId[]): void {
  const early = holders.find((node) => !isFenced(context, node));
  // Such a host only has to accept the withdrawal of its order. Why the VM has ended there is the reason to keep.
  if (early !== undefined && reportOf(context, early)?.unsavedReleases?.includes(vm) === true) return;
  if (early !== undefined) return waitFor(context, vm, early, context.quorumStatus.members.includes(early));
  const own = newestRecord(context, vm)?.record;
  const unproven = holders.filter((each) => !needsNoMoreProof(context, each, own ?? null));
  // A host that needs a proof is named before one that its watchdog will reset anyway.
  const node = unproven.find((each) => resetAtUs(context, each, vm) === null) ?? unproven[0];
  if (node === undefined) return waitForGrace(context, vm, holders);
  const resetUs = resetAtUs(context, node, vm);
  const { masterState, state } = context;
  const wait = (code: ReasonCode, what: string, how: string) =>
    block(context, vm, code, `${what} ${how}`, node);
  const confirm = `quorate node confirm-off ${node}`;
  const switchOff = `Switch that host off, then confirm it: ${confirm}`;
  if (isRemoved(context, node)) {
    const what = `${vm} may still run on node ${node}, which was removed from the node list. Quorate cannot cut it off there.`;
    return wait("VM_NEEDS_HUMAN", what, switchOff);
  }
  if (unprotectedOn(context, vm) === node) {
    if (own !== undefined && staysOnNetwork(context, own))
      return block(context, vm, "VM_HOST_NETWORK", hostNetworkReason(own, node).message, node);
    const why = own?.unprotected?.cause === undefined ? "is unprotected" : "needs no quorum";
    const what = `${vm} ${why}, so it may still be running on node ${node}, which is unreachable.`;
    const how = `If that host is off, confirm it to have the VM started elsewhere: ${confirm}`;
    return wait("VM_NEEDS_HUMAN", what, how);
  }
  const what = `${vm} may still run on node ${node}, which is unreachable, and Quorate cannot cut it off there.`;
  if (resetUs !== null) {
    const fencedAtUs = context.quorumStatus.fences.find((each) => each.node === node)?.atUs ?? resetUs;
    const seconds = Math.ceil((resetUs - fencedAtUs) / 1_000_000);
    const how = `It waits until that host's watchdog must have reset it, which takes ${seconds} s.`;
    return wait("VM_WAITS_FOR_RESET", what, how);
  }
  if (!state.config.devices.includes(node) || hasUnprotected(context, node))
    return wait("VM_NEEDS_HUMAN", what, whyWatchdogUntrusted(context, node, vm) + switchOff);
  const awaited = awaitedHosts(context).get(node);
  if (awaited !== undefined) {
    if (own !== undefined && waitForHost(context, node, own)) return;
    const how = `Its power device is not used while ${awaited.vm} waits for that host to return. If you know that it is off: ${confirm}`;
    return wait("VM_WAITS_FOR_DEVICE", what, how);
  }
  const why = masterState.attempts[node]?.why ?? null;
  const lastFailure = why === null ? "" : ` Last attempt: ${why} If you know that it is off: ${confirm}`;
  wait(
    "VM_WAITS_FOR_DEVICE",
    what,
    `It waits until the host's power device reports that it is off.${lastFailure}`,
  );
}

function waitForGrace(context: RelocatorContext, vm: VmId, holders: readonly NodeId[]): void {
  if (!isDesiredRead(context)) return void waitsForDesired(context, vm);
  const stored = newestRecord(context, vm);
  const isRunningThere = stored?.record.released === null && holders.includes(stored.node);
  if (isRunningThere && waitForHost(context, stored.node, stored.record)) return;
  const [node] = holders;
  if (node === undefined) return;
  const message = `${vm} waits for as long as VMs could still run on node ${node}: at most ${LONGEST_VM_LEASE_US / 1e6} s, even if that host is off.`;
  block(context, vm, "VM_OWNER_NOT_FENCED", message, node);
}

/**
 * Returns a sentence on why the host's watchdog is not relied on although the VM has a guarantee, or an empty string.
 */
function whyWatchdogUntrusted(context: RelocatorContext, node: NodeId, vm: VmId): string {
  const newest = newestRecord(context, vm);
  const instance = context.state.cluster.reports[node]?.copies.find((each) => each.vm === vm);
  if (newest?.node !== node || newest.record.watchdogUs === undefined || instance === undefined) return "";
  if (instance.unguarded === true) return "The watchdog of that host had failed. ";
  return "That host still reports the VM, although its watchdog should have reset it. ";
}
