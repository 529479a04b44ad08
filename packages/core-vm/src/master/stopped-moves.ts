/**
 * Moves a stopped VM with its disks (ADR 117). Its host is given a hold, which is then migrated like a guest. The hold is in
 * no record's desired state, so any master that does not know the move ends it.
 */
import { type NodeId, quotedForShell, rulesOf } from "@quorate/contracts";
import { waitsUntil } from "@quorate/core-step";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { isHeldForMove, samePlacement } from "../placement.ts";
import { isOutsideHosts } from "../planner/capacity.ts";
import { whyKeptByNetwork } from "./host-networks.ts";
import { canReceive } from "./move-targets.ts";
import { candidateNodes, lacksStorage } from "./place.ts";
import { instanceAt, isSameInstance } from "./queries.ts";
import { block, isIn, type MasterState, type RelocatorContext, type VmEntry } from "./state.ts";

const HOLD_LIMIT_US = 60_000_000;

/** Returns a clause, or null. The VM needs no memory or processor on the target until it is started. */
export function whyNotMovedStopped(
  context: RelocatorContext,
  { node, record }: StoredRecord,
  to: NodeId,
): string | null {
  const { vm } = record;
  const { policy } = context.state.config;
  if (record.wanted !== "stopped") return "it is no longer stopped";
  if (record.hold !== undefined) return "its disks are held for a command";
  if (node === to) return "it is there already";
  if (isOutsideHosts(policy, vm, to))
    return `its rule \`hosts\` allows only node ${rulesOf(policy.rules, vm)?.hosts?.join(", node ")}`;
  const able = candidateNodes(context).map((each) => each.node);
  if (!able.includes(node)) return `node ${node}, which has its disks, is not available`;
  if (!able.includes(to) || policy.blocked.includes(to)) return "that node does not accept VMs at present";
  return lacksStorage(context, to, record)
    ? "that node cannot reach the VM's storage"
    : whyKeptByNetwork(context, record);
}

/** Returns whether the disks are held, so that their copy can begin. It drops a request that cannot be met. */
export function isReadyToCopy(
  context: RelocatorContext,
  entry: VmEntry,
  newest: StoredRecord,
  { to, askedAtUs, by }: MasterState["moves"][string],
): boolean {
  const { masterState, state } = context;
  const { vm, placement } = entry;
  const { node, record } = newest;
  let why = whyNotMovedStopped(context, newest, to);
  if (why === null) {
    const instance =
      isIn(entry, "placed") && samePlacement(record.placement, placement)
        ? instanceAt(context, node, vm)
        : null;
    const isHeld =
      isSameInstance(instance, placement) &&
      instance.state === "running" &&
      instance.confirmed &&
      isHeldForMove(record);
    if (isHeld && canReceive(context, entry, record, to)) return true;
    const blocked = state.blocked[vm];
    if (blocked === undefined)
      block(context, vm, "VM_MOVE_WAITS", `${vm} waits to be moved until its disks are held.`);
    if (blocked?.code !== "VM_FAILED" && waitsUntil(context, askedAtUs + HOLD_LIMIT_US)) return false;
    why = `its disks could not be held (quorate why vm:${quotedForShell(vm)})`;
  }
  delete masterState.moves[vm];
  masterState.refusals[vm] = { to, why };
  context.recordReason("VM_MOVE_FAILED", `${vm} is not moved to node ${to}: ${why}.`, { vm, to }, by);
  return false;
}
