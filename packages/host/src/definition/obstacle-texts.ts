/** Why a disk or a NIC keeps a VM from failing over, with the setting that would help. Only the definition is known here. */
import { posix } from "node:path";
import type { Element } from "@xmldom/xmldom";
import { nameOfDevice } from "./host-differences.ts";
import type { VmDisk, VmNic } from "../hypervisor/hypervisor.ts";

export const SAN_REMEDY =
  "If it is on a SAN (iSCSI, Fibre Channel), define the VM again on a host that is connected to it";

/** The wording is cautious, because a path does not reveal whether other hosts have it too. */
export function obstacleOfPath({ target, source }: VmDisk): string {
  const counts = `disk ${target} counts as on this host only (${source})`;
  if (source.startsWith("/dev/")) return `${counts}. ${SAN_REMEDY}`;
  if (!source.startsWith("/")) return counts;
  return `${counts}. If ${posix.dirname(source)} is on NFS, define the VM again on a host that has mounted it. If all hosts share it in another way, name it in machines.shared_mount`;
}

export function obstacleOfSharedFile({ target, source }: VmDisk): string {
  return `disk ${target} is reached through this host's kernel (${source}), which cannot be cut off for one VM alone. A failover needs a power device or a watchdog (section fencing)`;
}

export function obstacleOfConnections({ target, source }: VmDisk): string {
  return `disk ${target} (${source}) uses connections that its definition does not name. Only NBD, iSCSI and Ceph with a <host> can be cut off`;
}

export function obstacleOfNic({ kind, source }: VmNic, element: Element | undefined): string {
  const hostdev = kind.startsWith("hostdev") && element !== undefined ? nameOfDevice(element) : null;
  const place = hostdev === null ? (source === "" ? "" : ` on ${source}`) : ` (${hostdev})`;
  const remedy = kind.endsWith("(openvswitch)")
    ? "a port can if its bridge uses the kernel datapath without hardware offload, and the VM is then defined again and restarted"
    : "an <interface type='bridge'> can";
  return `the interface of type ${kind}${place} cannot be cut off; ${remedy}`;
}
