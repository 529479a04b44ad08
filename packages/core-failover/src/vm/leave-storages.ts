import type { NodeId, VmRecord } from "@quorate/contracts";
import { blame, planFor, planVmOf } from "./place.ts";
import type { Entry, Kept, RelocatorTurn } from "./relocator-state.ts";
import { breakOff, canReceive } from "./review.ts";
import { caredFor, instanceAt, isFenced, isSameInstance } from "./survey.ts";
import { STORAGE_KNOWN_US } from "./storage-watch.ts";

/**
 * Relocates stranded VMs, whose storage has stalled on their host but answers elsewhere. A live migration cannot help,
 * because it ends by waiting for that disk. Each VM is destroyed on its host, and is placed like any other once that
 * host has stored the placement as released.
 */
export function leaveStorages(turn: RelocatorTurn): void {
  if (turn.judgement.disarmed) return;
  const stranded = caredFor(turn).filter(({ entry, newest }) => isStranded(turn, entry, newest));
  if (stranded.length === 0) return;
  // All stranded VMs are planned together, including those already on their way, so that no capacity is counted twice.
  const vms = stranded.map(({ entry, newest }) => {
    const vm = planVmOf(turn, entry, newest, true);
    const only = (vm.only ?? turn.nodes).filter((node) => isSteady(turn, node, newest.record));
    return { ...vm, only };
  });
  const { placed, left } = planFor(turn, vms);
  for (const { entry, newest } of stranded) {
    const { vm, owner } = entry;
    if (entry.isStranded) continue;
    const target = placed.get(vm);
    const reason = left.get(vm);
    // The migration is aborted first, because no host can receive the VM while a migration target has an instance of
    // it.
    if (target !== undefined && entry.moving !== null) breakOff(turn, entry, "its disk stands still");
    if (target !== undefined && canReceive(turn, entry, newest.record, target)) {
      entry.leavingFor = target;
      entry.isStranded = true;
      entry.retryAtUs = turn.nowUs;
      delete turn.masterState.moves[vm];
      const storages = newest.record.storages.join(", ");
      const message = `${vm} is ended on node ${owner}, where its storage (${storages}) does not serve it, to be started on node ${target}.`;
      turn.say("VM_STRANDED", message, { vm, from: owner, to: target });
    } else if (reason !== undefined) {
      const [code, message] = blame(turn, vm, reason.message);
      turn.state.blocked[vm] = { code, message, facts: { vm } };
    }
  }
}

/**
 * Whether the VM's storages have answered that host for as long as all hosts need to notice a change. When a storage
 * returns for all hosts, the first reports it seconds before the last, and no VM should be destroyed because of that.
 */
function isSteady(
  { state, masterState, nowUs }: RelocatorTurn,
  node: NodeId,
  { storages }: VmRecord,
): boolean {
  const lost = state.storageLostAtUs[node] ?? {};
  return storages.every(
    (storage) => nowUs - Math.max(masterState.sinceUs, lost[storage] ?? 0) >= STORAGE_KNOWN_US,
  );
}

function isStranded(turn: RelocatorTurn, entry: Entry, { record }: Kept): boolean {
  const { vm, owner, placement } = entry;
  if (owner === null || isFenced(turn, owner)) return false;
  if (record.wanted !== "running" || record.storage === "local") return false;
  if (entry.isStranded) return true;
  const copy = instanceAt(turn, owner, vm);
  // A VM that was paused outside Quorate is left alone, because a backup may be copying its disk.
  if (!isSameInstance(copy, placement) || copy.stranded !== true || copy.held === true) return false;
  return copy.state === "running" || copy.state === "paused" || copy.state === "migrating";
}
