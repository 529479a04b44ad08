/** Restarts VMs elsewhere whose host is a member, but has lost their storage or, together with ring 0, their network. */
import type { NodeId, VmRecord } from "@quorate/contracts";
import { waitsUntil } from "@quorate/core-step";
import { explainNoHost, planFor, planVmOf } from "./place.ts";
import { isIn, type VmEntry, type RelocatorContext } from "./state.ts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { canReceive } from "./move-targets.ts";
import { abortMove } from "./states/migrating.ts";
import { managedVms, instanceAt, isFenced, isSameInstance } from "./queries.ts";
import { STORAGE_KNOWN_US } from "../agent/storage-watch.ts";
import { isOverdue, isWithoutRingZero } from "./unreachable.ts";
import { changeState, restartOf } from "./vm-state.ts";
import { staysOnNetwork } from "./host-networks.ts";

/**
 * Each stranded VM is destroyed on its host, and is placed like any other once that host has stored the placement as
 * released.
 */
export function relocateStranded(context: RelocatorContext): void {
  if (context.quorumStatus.disarmed) return;
  const stranded = managedVms(context).filter(({ entry, newest }) => isStranded(context, entry, newest));
  if (stranded.length === 0) return;
  // All stranded VMs are planned together, including those already on their way, so that no capacity is counted twice.
  const vms = stranded.map(({ entry, newest }) => {
    const vm = planVmOf(context, entry, newest, true);
    const others = (vm.only ?? context.nodes).filter((node) => node !== entry.state.owner);
    return { ...vm, only: others.filter((node) => isSteady(context, node, newest.record)) };
  });
  const { placed, left } = planFor(context, vms);
  for (const { entry, newest } of stranded) {
    const { vm } = entry;
    const { name, owner } = entry.state;
    if (owner === null || name === "stranded") continue;
    const target = placed.get(vm);
    const reason = left.get(vm);
    const { stranded: isStalled, unserved, cutOff = [] } = instanceAt(context, owner, vm) ?? {};
    const loss =
      isStalled === true || unserved === true
        ? `its storage (${newest.record.storages.join(", ")}) does not respond`
        : `it cannot be reached on ${cutOff.join(", ")}`;
    // The migration is aborted first, because no host can receive the VM while a migration target has an instance of
    // it.
    if (target !== undefined && isIn(entry, "migrating")) abortMove(context, entry, loss);
    if (target !== undefined && canReceive(context, entry, newest.record, target)) {
      entry.retryAtUs = context.nowUs;
      delete context.masterState.moves[vm];
      const ring = isWithoutRingZero(context, owner) ? ` Node ${owner} has lost ring 0.` : "";
      const message = `${vm} is being killed on node ${owner}, where ${loss}, and will be started on node ${target}.${ring}`;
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
 * Whether the VM's storages have answered that host for long enough. When a storage returns for all hosts, the last may
 * be many seconds behind the first, so `storage_patience` begins anew. A new master first waits for all hosts to notice.
 */
function isSteady(context: RelocatorContext, node: NodeId, { storages }: VmRecord): boolean {
  const { state, masterState } = context;
  const lost = state.storageLostAtUs[node] ?? {};
  const patienceUs = Math.max(STORAGE_KNOWN_US, state.config.storagePatienceUs);
  const endsUs = storages.map((storage) => (lost[storage] ?? -Infinity) + patienceUs);
  return !waitsUntil(context, Math.max(masterState.sinceUs + STORAGE_KNOWN_US, ...endsUs));
}

function isStranded(context: RelocatorContext, entry: VmEntry, { record }: StoredRecord): boolean {
  const { vm, placement } = entry;
  const { name, owner } = entry.state;
  if (owner === null || isFenced(context, owner)) return false;
  if (record.wanted !== "running" || record.storage === "local" || staysOnNetwork(context, record))
    return false;
  if (name === "stranded") return true;
  const instance = instanceAt(context, owner, vm);
  // A VM that was paused outside Quorate is left alone, because a backup may be copying its disk.
  if (!isSameInstance(instance, placement) || instance.held === true) return false;
  if (instance.stranded !== true && !isOverdue(context, entry, record)) return false;
  return instance.state === "running" || instance.state === "paused" || instance.state === "migrating";
}
