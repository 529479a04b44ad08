import type { NodeId, VmRecord } from "@quorate/contracts";
import { type Entry, isOwned, type Kept, type Owned, type RelocatorTurn } from "./relocator-state.ts";
import { candidateNodes, lacksDisk, lacksNetwork, lacksStorage } from "./place.ts";
import { STOP_PATIENCE_US, targetOf } from "./review.ts";
import {
  answered,
  caredFor,
  instanceAt,
  isBackSoon,
  isHandingOver,
  isLeaving,
  isSameInstance,
} from "./survey.ts";
import { isPromised } from "./words.ts";
import { waitsUntil } from "../turn.ts";

/** For this many tokens another host may still become able to take the VM, even if all hosts have reported. */
const PATIENCE_TOKENS = 3;

/**
 * Handles the VMs of stopping hosts that `beginMoves` cannot migrate live. They stay if their host is coming back soon.
 * Otherwise they are all shut down at once, and each is placed like any other VM when its host has stored the placement
 * as released.
 */
export function clearStoppingHosts(turn: RelocatorTurn): void {
  noteStoppingHosts(turn);
  if (isHandingOver(turn)) return;
  for (const { entry, newest } of caredFor(turn)) {
    if (!isOwned(entry)) continue;
    const { vm } = entry;
    const hadStayed = entry.staysBehind;
    entry.staysBehind = false;
    if (!isLeaving(turn, entry.owner) || entry.moving !== null || entry.leavingFor !== null) continue;
    if (newest.record.wanted !== "running") continue;
    if (newest.record.unprotected !== undefined && !isPromised(newest.record)) continue;
    // A VM that relies on the watchdog keeps it armed, and nothing feeds it while the node is away, so the whole host
    // would be reset.
    const comesBack = isBackSoon(turn, entry.owner) && !isPromised(newest.record);
    if (newest.record.storage === "local" && comesBack) continue;
    const copy = instanceAt(turn, entry.owner, vm);
    if (!isSameInstance(copy, entry.placement) || !copy.confirmed) continue;
    if (copy.state !== "running" && copy.held !== true) continue;
    const why = copy.held === true ? "it is paused" : whyNotLive(turn, entry, newest);
    if (why === null) continue;
    if (comesBack) {
      entry.staysBehind = true;
      if (hadStayed) continue;
      const message = `${vm} stays on node ${entry.owner}, which is being stopped for a moment, because the VM cannot be moved live: ${why}.`;
      turn.say("VM_STAYS_BEHIND", message, { vm, node: entry.owner });
      continue;
    }
    entry.leavingFor = entry.owner;
    delete turn.masterState.moves[vm];
    const message = `${vm} is shut down, because node ${entry.owner} is being stopped and the VM cannot be moved live: ${why}.`;
    turn.say("VM_STOPS_WITH_HOST", message, { vm, node: entry.owner });
  }
}

function noteStoppingHosts(turn: RelocatorTurn): void {
  const { masterState, nowUs } = turn;
  const since = (nodes: NodeId[], known: Record<NodeId, number>) =>
    Object.fromEntries(nodes.map((node) => [node, known[node] ?? nowUs]));
  const leaving = turn.nodes.filter((node) => isLeaving(turn, node));
  const diskless = turn.nodes.filter((node) => lacksDisk(turn, node));
  masterState.stoppingHosts = since(leaving, masterState.stoppingHosts);
  masterState.diskless = since(diskless, masterState.diskless);
}

/** Whether a host that is not stopping may still turn out to have capacity for the VM. */
function mayStillBeTaken(turn: RelocatorTurn, entry: Owned, record: VmRecord): boolean {
  const { masterState, judgement, state, nowUs } = turn;
  const staying = judgement.members.filter((node) => !isLeaving(turn, node));
  if (staying.length === 0) return false;
  const isPassing = staying.some((node) => cannotJustNow(turn, node, entry, record));
  const patienceUs = isPassing ? STOP_PATIENCE_US : 0;
  const sinceUs = Math.max(
    masterState.stoppingHosts[entry.owner] ?? nowUs,
    ...staying.map((node) => masterState.diskless[node] ?? 0),
  );
  const endUs = sinceUs + Math.max(patienceUs, PATIENCE_TOKENS * state.config.tokenUs);
  return waitsUntil(turn, endUs) || staying.some((node) => !answered(turn, node));
}

function cannotJustNow(turn: RelocatorTurn, node: NodeId, entry: Entry, record: VmRecord): boolean {
  const isReady = candidateNodes(turn).some((candidate) => candidate.node === node);
  return !isReady || lacksStorage(turn, node, record) || lacksNetwork(turn, node, entry);
}

/** Returns why the VM cannot be migrated live, or null if it can or may yet be. */
function whyNotLive(turn: RelocatorTurn, entry: Owned, newest: Kept): string | null {
  const { vm } = entry;
  if (turn.judgement.disarmed) return "automatic failover is off";
  if (newest.record.storage === "local") return "its disk is on that host only";
  if (newest.record.move === "restart" && isBackSoon(turn, entry.owner))
    return "it is set to restart when it moves";
  const sinceUs = turn.masterState.diskless[entry.owner];
  // One slow write, as is common during an upgrade, is no reason to lose a VM's memory.
  if (sinceUs !== undefined)
    return waitsUntil(turn, sinceUs + STOP_PATIENCE_US) ? null : "the disk of that host takes no writes";
  if (entry.moveBroken) return turn.masterState.refusals[vm]?.why ?? "its live move failed";
  if (turn.state.blocked[vm]?.code === "VM_MOVE_WAITS" || targetOf(turn, entry, newest) !== null) return null;
  if (mayStillBeTaken(turn, entry, newest.record)) return null;
  return turn.state.blocked[vm]?.message.replace(/\.$/, "") ?? "no other host can take it";
}
