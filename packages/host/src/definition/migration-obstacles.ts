import { type Element } from "@xmldom/xmldom";
import { parseDomain } from "./parse-domain.ts";
import { isHostLocalDisk } from "./read-disks.ts";
import { child, children } from "./disk-layers.ts";
import { nameOfDevice } from "./host-differences.ts";
import { predictedBlockers } from "./migration-blockers.ts";
import type { VmDefinition, VmDisk } from "../hypervisor/hypervisor.ts";

/**
 * Lists what prevents a VM that was started outside Quorate from live-migrating into a process with its own user.
 * `live` is its live XML, and `parsed` is the result of reading that.
 */
export function liveObstacles(live: string, parsed: VmDefinition): string[] {
  const domain = parseDomain(live, parsed.name);
  const devices = child(domain, "devices");
  return [
    ...parsed.disks.flatMap((disk) => obstacleOfDisk(disk) ?? []),
    ...(devices === null ? [] : passthroughDevicesOf(devices)),
    ...predictedBlockers(domain),
  ];
}

function obstacleOfDisk(disk: VmDisk): string | null {
  const { target, kind, source, snapshotOf, standsOn } = disk;
  if (snapshotOf !== undefined) return `disk ${target} is written to a file on this host (${source})`;
  if (isHostLocalDisk(disk)) return `disk ${target} counts as on this host only (${standsOn ?? source})`;
  // A kind of storage gives the target's user access without taking it from the source's.
  if (kind !== "shared-mount" || disk.images.every(({ storage }) => storage !== undefined)) return null;
  return `disk ${target} is in a shared_mount (${source})`;
}

function passthroughDevicesOf(devices: Element): string[] {
  const cards = children(devices, "interface").filter((nic) => nic.getAttribute("type") === "hostdev");
  const mediated = [...children(devices, "hostdev"), ...cards];
  return [
    ...mediated.map((device) => `it has ${nameOfDevice(device)} of this host`),
    ...children(devices, "filesystem").map(() => "it has a directory of this host (<filesystem>)"),
    ...children(devices, "shmem").map(() => "it shares memory with this host (<shmem>)"),
  ];
}
