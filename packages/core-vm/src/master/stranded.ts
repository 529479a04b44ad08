import type { NodeId, VmRecord } from "@quorate/contracts";
import { waitsUntil } from "@quorate/core-step";
import { explainNoHost, planFor, planVmOf } from "./place.ts";
import { isIn, type VmEntry, type RelocatorContext } from "./state.ts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { canReceive } from "./move-targets.ts";
import { abortMove } from "./states/migrating.ts";
import { managedVms, instanceAt, isFenced, isSameInstance } from "./queries.ts";
import { STORAGE_KNOWN_US } from "../agent/storage-watch.ts";
import { changeState, restartOf } from "./vm-state.ts";

/**
 * Relocates stranded VMs, whose storage has stalled on their host but answers elsewhere. A live migration cannot help,
 * because it ends by waiting for that disk. Each VM is destroyed on its host, and is placed like any other once that
 * host has stored the placement as released.
 */
export function leaveStorages(context: RelocatorContext): void {
  if (context.quorumStatus.disarmed) return;
  const stranded = managedVms(context).filter(({ entry, newest }) => isStranded(context, entry, newest));
  if (stranded.length === 0) return;
  // All stranded VMs are planned together, including those already on their way, so that no capacity is counted twice.
  const vms = stranded.map(({ entry, newest }) => {
    const vm = planVmOf(context, entry, newest, true);
    const only = (vm.only ?? context.nodes).filter((node) => isSteady(context, node, newest.record));
    return { ...vm, only };
  });
  const { placed, left } = planFor(context, vms);
  for (const { entry, newest } of stranded) {
    const { vm } = entry;
    const { name, owner } = entry.state;
    if (owner === null || name === "stranded") continue;
    const target = placed.get(vm);
    const reason = left.get(vm);
    // The migration is aborted first, because no host can receive the VM while a migration target has an instance of
    // it.
    if (target !== undefined && isIn(entry, "migrating")) abortMove(context, entry, "its disk is stalled");
    if (target !== undefined && canReceive(context, entry, newest.record, target)) {
      entry.retryAtUs = context.nowUs;
      delete context.masterState.moves[vm];
      const storages = newest.record.storages.join(", ");
      const message = `${vm} is being killed on node ${owner}, where its storage (${storages}) does not respond, and will be started on node ${target}.`;
      context.recordReason("VM_STRANDED", message, { vm, from: owner, to: target });
      const restart = { to: target, isByOperator: restartOf(entry.state)?.isByOperator === true };
      changeState(context, entry, { name: "stranded", owner, restart });
    } else if (reason !== undefined) {
      const [code, message] = explainNoHost(context, vm, reason.message);
      context.state.blocked[vm] = { code, message, facts: { vm } };
    }
  }
}

/**
 * Whether the VM's storages have answered that host for as long as all hosts need to notice a change. When a storage
 * returns for all hosts, the first reports it seconds before the last, and no VM should be destroyed because of that.
 */
function isSteady(context: RelocatorContext, node: NodeId, { storages }: VmRecord): boolean {
  const { state, masterState } = context;
  const lost = state.storageLostAtUs[node] ?? {};
  return storages.every(
    (storage) => !waitsUntil(context, Math.max(masterState.sinceUs, lost[storage] ?? 0) + STORAGE_KNOWN_US),
  );
}

function isStranded(context: RelocatorContext, entry: VmEntry, { record }: StoredRecord): boolean {
  const { vm, placement } = entry;
  const { name, owner } = entry.state;
  if (owner === null || isFenced(context, owner)) return false;
  if (record.wanted !== "running" || record.storage === "local") return false;
  if (name === "stranded") return true;
  const instance = instanceAt(context, owner, vm);
  // A VM that was paused outside Quorate is left alone, because a backup may be copying its disk.
  if (!isSameInstance(instance, placement) || instance.stranded !== true || instance.held === true)
    return false;
  return instance.state === "running" || instance.state === "paused" || instance.state === "migrating";
}
