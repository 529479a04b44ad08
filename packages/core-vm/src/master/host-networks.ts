/** Keeps a VM that is on its host's own network on that host (ADR 116). */
import {
  hostNetworksText,
  keptNetworksOf,
  leaveNetworkHint,
  type NodeId,
  type Reason,
  type VmRecord,
} from "@quorate/contracts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { lastRunIn } from "../last-run.ts";
import type { RelocatorContext } from "./state.ts";

export function staysOnNetwork({ state }: RelocatorContext, record: VmRecord): boolean {
  return keptNetworksOf(record, state.config.policy.rules).length > 0;
}

/** Returns the host on which the VM has to stay, or null. That need not be the host with its record, which a hold moves. */
export function networkHostOf(context: RelocatorContext, stored: StoredRecord): NodeId | null {
  return staysOnNetwork(context, stored.record) ? lastRunIn(stored).node : null;
}

/** Returns a clause that says why the VM stays, with the remedy, or null if no network keeps it. */
export function whyKeptByNetwork({ state }: RelocatorContext, record: VmRecord): string | null {
  const networks = keptNetworksOf(record, state.config.policy.rules);
  return networks.length === 0 ? null : `${hostNetworksText(networks)} (${leaveNetworkHint(record.vm)})`;
}

/**
 * Returns why a NIC that was attached to the running VM rules out a live migration, as a clause, or null. It does not bind
 * the VM, because a start on another host lacks that NIC anyway.
 */
export function whyKeptByAddedNic(context: RelocatorContext, record: VmRecord): string | null {
  const added = record.started?.addedNics?.filter(({ isPerHost }) => isPerHost === true) ?? [];
  const hostNetworks = [...new Set(added.map(({ network, source }) => network ?? source))];
  const why = whyKeptByNetwork(context, { ...record, hostNetworks });
  return why === null ? null : `${record.vm} was given a NIC while it ran, by which ${why}`;
}

export function hostNetworkReason({ vm, hostNetworks = [] }: VmRecord, node: NodeId): Reason {
  const message = `${vm} can run only on node ${node}, because ${hostNetworksText(hostNetworks)}. ${leaveNetworkHint(vm)}`;
  return { code: "VM_HOST_NETWORK", message, facts: { vm, node } };
}
