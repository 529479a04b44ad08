import { quotedForShell } from "@quorate/contracts";
import { type Element } from "@xmldom/xmldom";
import { parseDomain } from "./parse-domain.ts";
import { isHostLocalDisk } from "./read-disks.ts";
import { child, children } from "./disk-layers.ts";
import { nameOfDevice } from "./host-differences.ts";
import { predictedBlockers } from "./migration-blockers.ts";
import type { VmDefinition, VmDisk } from "../hypervisor/hypervisor.ts";

export interface LiveObstacle {
  readonly why: string;
  readonly hint: string;
}

/**
 * Lists what prevents a VM that was started outside Quorate from live-migrating into a process with its own user.
 * `live` is its live XML, and `parsed` is the result of reading that.
 */
export function liveObstacles(live: string, parsed: VmDefinition): LiveObstacle[] {
  const { name } = parsed;
  const domain = parseDomain(live, name);
  const devices = child(domain, "devices");
  const restart = `virsh shutdown ${quotedForShell(name)}, then: quorate vm define --domain ${quotedForShell(name)}`;
  return [
    ...parsed.disks.flatMap((disk) => obstacleOfDisk(name, disk, restart)),
    ...(devices === null ? [] : passthroughDevicesOf(devices)).map((why) => ({
      why,
      hint: `Detach the device (virsh detach-device), or ${restart}`,
    })),
    ...predictedBlockers(domain).map((why) => ({ why, hint: `Restart it: ${restart}` })),
  ];
}

function obstacleOfDisk(name: string, disk: VmDisk, restart: string): LiveObstacle[] {
  const { target, kind, source, snapshotOf, standsOn } = disk;
  if (snapshotOf !== undefined) {
    const why = `disk ${target} is written to a snapshot file on this host (${source})`;
    return [
      {
        why,
        hint: `Merge it first: virsh blockcommit ${quotedForShell(name)} ${target} --active --shallow --pivot`,
      },
    ];
  }
  if (isHostLocalDisk(disk)) {
    const why = `disk ${target} counts as on this host only (${standsOn ?? source})`;
    const hint = `Copy the disk to a storage that every host reaches (virsh blockcopy). To let Quorate manage the VM as it is: ${restart}`;
    return [{ why, hint }];
  }
  // A kind of storage gives the target's user access without taking it from the source's.
  if (kind !== "shared-mount" || disk.images.every(({ storage }) => storage !== undefined)) return [];
  // Libvirt hands the file to the target process's user, and a file server may then refuse the source's remaining
  // writes.
  const why = `disk ${target} is a file (${source}), which only one of the two hosts can write to during a live migration`;
  return [{ why, hint: `Restart it: ${restart}` }];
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
