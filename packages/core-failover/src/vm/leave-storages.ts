import type { NodeId, VmRecord } from "@quorate/contracts";
import { blame, planFor, planVmOf } from "./place.ts";
import type { Entry, Kept, RelocatorTurn } from "./relocator-state.ts";
import { breakOff, canReceive } from "./review.ts";
import { caredFor, instanceAt, isFenced, isSameInstance } from "./survey.ts";
import { STORAGE_KNOWN_US } from "./storage-watch.ts";

/**
 * Machines whose disk stands still on their host, and would not elsewhere. A live move cannot help, as it ends by waiting for
 * that disk. So each is taken away there, and placed like any other when its host's disk says that nothing is left of it.
 */
export function leaveStorages(turn: RelocatorTurn): void {
  if (turn.judgement.disarmed) return;
  const stranded = caredFor(turn).filter(({ entry, newest }) => isStranded(turn, entry, newest));
  if (stranded.length === 0) return;
  // All at once, those that are on their way too: the room of one is not the next one's.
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
    // First: while half of it is at the target of a live move, no host can receive it.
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
 * Whether the storage has answered that host for as long as hosts take to notice. When it comes back for all, the first of them
 * says so seconds before the last: nothing is to be ended for that.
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
  // What somebody else has paused is left alone: a backup may be copying its disk.
  if (!isSameInstance(copy, placement) || copy.stranded !== true || copy.held === true) return false;
  return copy.state === "running" || copy.state === "paused" || copy.state === "migrating";
}
