/** After a cold start, returns each VM to its last host if that is back within `boot_grace`. */
import type { NodeId } from "@quorate/contracts";
import { waitsUntil } from "@quorate/core-step";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { isReplicated } from "./disk-copies.ts";
import { bootGraceEndUs, isFenced, isLeaving, mayBeBooting, reportOf } from "./queries.ts";
import { block, type RelocatorContext } from "./state.ts";

/** Whether the VM waits for its last host to boot. If so, it notes that as the reason. */
export function waitsForBoot(context: RelocatorContext, stored: StoredRecord): boolean {
  const { node, record } = stored;
  // A replicated VM that was shut down waits only for a copy that is known to be current.
  if (record.released !== null && isReplicated(record)) return false;
  const isUnheard = node !== context.state.config.node && mayBeBooting(context, node);
  if (!isUnheard && !isJoining(context, stored)) return false;
  const why = isUnheard ? "has not appeared since this host was started" : "is on but cannot start VMs yet";
  block(context, record.vm, "VM_BOOT_GRACE", `${record.vm} was on node ${node}, which ${why}.`, node);
  return true;
}

/** Term 0 means that the VM has never run. */
export function hostBeforeBoot(
  context: RelocatorContext,
  { node, record }: StoredRecord,
): NodeId | undefined {
  const { term } = record.placement;
  return term > 0 && term < context.masterState.term && context.nowUs < bootGraceEndUs(context)
    ? node
    : undefined;
}

/** A booting host sends heartbeats some seconds before it is a member and its libvirt answers. */
function isJoining(context: RelocatorContext, stored: StoredRecord): boolean {
  const { cluster, config, heardAtUs } = context.state;
  const node = hostBeforeBoot(context, stored);
  if (node === undefined || isLeaving(context, node)) return false;
  // A host that has reported an instance has failed since it booted, and the failover must not wait.
  if ((cluster.reports[node]?.copies.length ?? 0) > 0) return false;
  const report = reportOf(context, node);
  const isMember = context.quorumStatus.members.includes(node) && !isFenced(context, node);
  if (isMember && report !== null && report.hypervisorSilent !== true) return false;
  const heardUs = node === config.node ? context.nowUs : heardAtUs[node];
  if (heardUs === undefined) return false;
  // Membership reports these times only once per token.
  return waitsUntil(context, Math.min(heardUs + 2 * config.tokenUs, bootGraceEndUs(context)));
}
