/**
 * A VM's open gates outlast its host's node lease by the VM's lease grace, so that it runs on for as long as nobody may
 * start it elsewhere (ADR 94). These are the calculations that the master and the hosts share.
 */
import {
  CLOCK_RATE_ERROR,
  type GraceTable,
  type GraceTimes,
  LONGEST_VM_LEASE_US,
  type VmId,
} from "@quorate/contracts";

export const NO_GRACE: GraceTable = { nodes: [], defaultUs: 0, vms: {} };

/** The grace with which the last write of a lost host has settled just when `relocate_after` ends. */
export function graceFor(
  relocateAfterUs: number,
  { tokenUs, storageSettleUs }: { tokenUs: number; storageSettleUs: number },
): number {
  const leaseUs = Math.floor((relocateAfterUs - storageSettleUs) / (1 + 2 * CLOCK_RATE_ERROR));
  return Math.max(0, Math.min(leaseUs, LONGEST_VM_LEASE_US) - tokenUs);
}

/** Only an own property counts, because a VM may be called `constructor`. */
export function graceIn({ defaultUs, vms }: GraceTimes, vm: VmId): number {
  return Object.hasOwn(vms, vm) ? (vms[vm] as number) : defaultUs;
}

export function longestIn({ defaultUs, vms }: GraceTimes): number {
  return Object.values(vms).reduce((longest, each) => Math.max(longest, each), defaultUs);
}

/** Returns the shortest table that is nowhere shorter than either of these. */
export function longerOf(left: GraceTable, right: GraceTable): GraceTable {
  const defaultUs = Math.max(left.defaultUs, right.defaultUs);
  const vms = Object.keys({ ...left.vms, ...right.vms })
    .sort()
    .map((vm) => [vm, Math.max(graceIn(left, vm), graceIn(right, vm))] as const);
  return {
    nodes: [...new Set([...left.nodes, ...right.nodes])].sort((a, b) => a - b),
    defaultUs,
    vms: Object.fromEntries(vms.filter(([, graceUs]) => graceUs !== defaultUs)),
  };
}
