import { isLeftUnprotected, type NodeId, type VmRecord } from "@quorate/contracts";
import { type VmEntry, isOwned, type OwnedEntry, type RelocatorContext } from "./state.ts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { candidateNodes, lacksDisk, lacksNetwork, lacksStorage } from "./place.ts";
import { isMovablePaused, targetOf } from "./move-targets.ts";
import { STOP_RETRY_US } from "./states/migrating.ts";
import {
  answered,
  managedVms,
  instanceAt,
  isBackSoon,
  isClusterStopping,
  isHandingOver,
  isLeaving,
  isSameInstance,
} from "./queries.ts";
import { runsOnLocalDisk, reliesOnWatchdog } from "../placement.ts";
import { waitsUntil } from "@quorate/core-step";
import { changeState } from "./vm-state.ts";
import { staysOnNetwork, whyKeptByNetwork } from "./host-networks.ts";

/** For this many tokens another host may still become able to take the VM, even if all hosts have reported. */
const OTHER_HOST_WAIT_TOKENS = 3;

/**
 * Handles the VMs of stopping hosts that `beginMoves` cannot migrate live. They stay if they run on without Quorate, or if
 * their node is coming back soon and they do not rely on the watchdog. The others are all shut down at once, and each is placed like any other VM when
 * its host has stored the placement as released.
 */
export function clearStoppingHosts(context: RelocatorContext): void {
  noteStoppingHosts(context);
  if (isHandingOver(context)) return;
  for (const { entry, newest } of managedVms(context)) {
    if (!isOwned(entry)) continue;
    const { vm } = entry;
    const hadStayed = entry.staysBehind;
    entry.staysBehind = false;
    if (entry.state.name !== "placed" || !isLeaving(context, entry.state.owner)) continue;
    if (newest.record.wanted !== "running") continue;
    if (isLeftUnprotected(newest.record) && !reliesOnWatchdog(newest.record)) continue;
    // A VM that relies on the watchdog keeps it armed, and nothing feeds it while the node is away, so the whole host
    // would be reset.
    const comesBack = isBackSoon(context, entry.state.owner) && !reliesOnWatchdog(newest.record);
    if (newest.record.storage === "local" && comesBack) continue;
    const instance = instanceAt(context, entry.state.owner, vm);
    if (!isSameInstance(instance, entry.placement) || !instance.confirmed) continue;
    if (instance.unprotected === true && instance.stays === true) continue;
    if (instance.state !== "running" && instance.held !== true) continue;
    const isStuck = instance.held === true && !isMovablePaused(context, entry, newest.record);
    const why = isStuck ? "it is paused" : whyNotLive(context, entry, newest);
    if (why === null) continue;
    if (comesBack) {
      entry.staysBehind = true;
      if (hadStayed) continue;
      const message = `${vm} stays on node ${entry.state.owner}, which is being stopped briefly, because the VM cannot be live-migrated: ${why}.`;
      context.recordReason("VM_STAYS_BEHIND", message, { vm, node: entry.state.owner });
      continue;
    }
    delete context.masterState.moves[vm];
    const message = `${vm} is being shut down, because node ${entry.state.owner} is being stopped and the VM cannot be live-migrated: ${why}.`;
    context.recordReason("VM_STOPS_WITH_HOST", message, { vm, node: entry.state.owner });
    changeState(context, entry, { name: "stopping-with-host", owner: entry.state.owner });
  }
}

function noteStoppingHosts(context: RelocatorContext): void {
  const { masterState, nowUs } = context;
  const since = (nodes: NodeId[], known: Record<NodeId, number>) =>
    Object.fromEntries(nodes.map((node) => [node, known[node] ?? nowUs]));
  const leaving = context.nodes.filter((node) => isLeaving(context, node));
  const diskless = context.nodes.filter((node) => lacksDisk(context, node));
  masterState.stoppingHosts = since(leaving, masterState.stoppingHosts);
  masterState.diskless = since(diskless, masterState.diskless);
}

/** Whether a host that is not stopping may still turn out to have capacity for the VM. */
function mayStillBeTaken(context: RelocatorContext, entry: OwnedEntry, record: VmRecord): boolean {
  const { masterState, quorumStatus, state, nowUs } = context;
  const staying = quorumStatus.members.filter((node) => !isLeaving(context, node));
  if (staying.length === 0) return false;
  const isPassing = staying.some((node) => isTemporarilyUnfit(context, node, entry, record));
  const retryUs = isPassing ? STOP_RETRY_US : 0;
  const sinceUs = Math.max(
    masterState.stoppingHosts[entry.state.owner] ?? nowUs,
    ...staying.map((node) => masterState.diskless[node] ?? 0),
  );
  const endUs = sinceUs + Math.max(retryUs, OTHER_HOST_WAIT_TOKENS * state.config.tokenUs);
  return waitsUntil(context, endUs) || staying.some((node) => !answered(context, node));
}

function isTemporarilyUnfit(
  context: RelocatorContext,
  node: NodeId,
  entry: VmEntry,
  record: VmRecord,
): boolean {
  const isReady = candidateNodes(context).some((candidate) => candidate.node === node);
  return !isReady || lacksStorage(context, node, record) || lacksNetwork(context, node, entry);
}

/** Returns why the VM cannot be migrated live, or null if it can or may yet be. */
function whyNotLive(context: RelocatorContext, entry: OwnedEntry, newest: StoredRecord): string | null {
  const { vm } = entry;
  if (isClusterStopping(context)) return "the whole cluster is being shut down";
  if (runsOnLocalDisk(newest.record)) return "its disk is on that host only";
  if (staysOnNetwork(context, newest.record)) return whyKeptByNetwork(context, newest.record);
  if (
    newest.record.move === "restart" &&
    (context.quorumStatus.disarmed || isBackSoon(context, entry.state.owner))
  )
    return "it is set to restart when it moves";
  const sinceUs = context.masterState.diskless[entry.state.owner];
  // One slow write, as is common during an upgrade, is no reason to lose a VM's memory.
  if (sinceUs !== undefined)
    return waitsUntil(context, sinceUs + STOP_RETRY_US) ? null : "the disk of that host is not writable";
  if (entry.moveBroken) return context.masterState.refusals[vm]?.why ?? "its live migration failed";
  if (context.state.blocked[vm]?.code === "VM_MOVE_WAITS" || targetOf(context, entry, newest) !== null)
    return null;
  if (mayStillBeTaken(context, entry, newest.record)) return null;
  return context.state.blocked[vm]?.message.replace(/\.$/, "") ?? "no other host can take it";
}
