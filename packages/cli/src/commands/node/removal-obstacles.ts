/** Decides which VMs would suffer if Quorate were removed from this host. */
import type { NodeId } from "@quorate/contracts";
import { usesLocalDisk, type VmLine } from "@quorate/queries";

export type RemovalLine = Pick<
  VmLine,
  | "vm"
  | "keeper"
  | "state"
  | "storage"
  | "hasLocalDisk"
  | "hostNetworks"
  | "unprotected"
  | "followsTools"
  | "replication"
  | "move"
  | "noOtherHost"
>;

export interface Removal {
  readonly node: NodeId;
  /** `kept`: the other hosts have a quorum without this one. `none`: this host is not part of any. */
  readonly quorum: "kept" | "ends" | "none";
}

/** Whether the VM has to leave this host before its node stops. */
export function mustLeave({ node }: Removal, { keeper, state, unprotected }: RemovalLine): boolean {
  return keeper === node && state !== "stopped" && !unprotected;
}

/** Returns a text that follows the VM's name, or null if the VM stays unharmed or can be live-migrated. */
export function harmOf(removal: Removal, line: RemovalLine): string | null {
  const { node, quorum } = removal;
  const { keeper, state, storage, unprotected } = line;
  if (unprotected)
    return line.replication?.copies.some((copy) => copy.node === node) === true
      ? "would hang once a host with a copy of its disks reboots"
      : null;
  if (state === "stopped") {
    // Without `follow` libvirt does not have it in the first place.
    const isLost = quorum === "ends" || (keeper === node && storage === "local");
    return line.followsTools === true && isLost ? "would disappear from libvirt" : null;
  }
  if (quorum === "ends" || (quorum === "none" && keeper === node))
    return "would have no quorum, without which no VM is started or resumed";
  const canMigrate =
    !usesLocalDisk(line) &&
    line.hostNetworks === undefined &&
    line.move !== "restart" &&
    typeof line.noOtherHost !== "string";
  return keeper === node && !canMigrate
    ? "cannot be live-migrated, and would not be started here again"
    : null;
}
