/** Lists what keeps a VM from being started on another host merely because its host's lease has expired. */
import { printable } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import type { VmDisk, VmNic } from "../hypervisor/hypervisor.ts";
import { kindOf, obstacleOfStorage, storageOf, whyLocal } from "../storage/kinds.ts";
import { children, dataStoresOf, type DiskLayer, layersOf, nameOfLayer, targetOf } from "./disk-layers.ts";
import { networkOfNic, obstacleOfNetwork } from "./libvirt-networks.ts";
import { obstacleOfVolume } from "./libvirt-volumes.ts";
import {
  obstacleOfConnections,
  obstacleOfNic,
  obstacleOfPath,
  obstacleOfSharedFile,
} from "./obstacle-texts.ts";
import { QEMU_NAMESPACE } from "./xml-elements.ts";

export function obstaclesOf(
  disks: readonly VmDisk[],
  nics: readonly VmNic[],
  devices: Element | null,
): string[] {
  const obstacles: string[] = [];
  for (const disk of disks) {
    const { target, kind, source, storage, snapshotOf, standsOn } = disk;
    if (kind === "local" && snapshotOf === undefined)
      obstacles.push(
        obstacleOfLocal(disk, devices) ?? obstacleOfVolume(devices, target) ?? obstacleOfPath(disk),
      );
    if (standsOn !== undefined)
      obstacles.push(
        `disk ${target} (${source}) is based on an image that is on this host only (${standsOn})`,
      );
    if (snapshotOf !== undefined)
      obstacles.push(
        `disk ${target} is written to a snapshot file on this host (${source}) until the snapshot is merged into ${snapshotOf}`,
      );
    if (kind === "shared-mount" && storage === undefined) obstacles.push(obstacleOfSharedFile(disk));
  }
  const interfaces = devices === null ? [] : children(devices, "interface");
  for (const [index, nic] of nics.entries()) {
    const element = interfaces[index];
    const network = nic.kind === "network" && element !== undefined ? networkOfNic(element) : null;
    if (network !== null) obstacles.push(obstacleOfNetwork(network));
    else if (!nic.gated) obstacles.push(obstacleOfNic(nic, element));
  }
  if (devices === null) return obstacles;
  for (const tag of ["hostdev", "filesystem", "shmem"]) {
    const count = children(devices, tag).length;
    if (count > 0) obstacles.push(`it has ${count} <${tag}> of this host`);
  }
  for (const disk of children(devices, "disk")) {
    const known = disks.find(({ target }) => target === targetOf(disk));
    // A disk with a local image is already listed as an obstacle.
    if (known?.kind === "local" || known?.standsOn !== undefined) continue;
    if (layersOf(disk).length > 1 && !layersOf(disk).every(isFencedInChain))
      obstacles.push(`disk ${targetOf(disk)} is based on another image`);
  }
  if (hasQemuArguments(devices.parentNode as Element))
    obstacles.push("it has its own arguments for QEMU, which Quorate cannot check");
  const hasOthers = obstacles.length > 0;
  return [...disks.flatMap((disk) => unfencedStorage(disk, devices, hasOthers)), ...obstacles].map(printable);
}

function unfencedStorage(disk: VmDisk, devices: Element, hasOthers: boolean): string[] {
  const { target, kind, source, storage } = disk;
  if (storage === undefined) return kind === "network" ? [obstacleOfConnections(disk)] : [];
  if (storage.fencing !== "none") return [];
  const layer = layerOf(disk, devices);
  const why = layer === undefined ? "cannot be fenced" : obstacleOfStorage(layer, storage, hasOthers);
  return [`disk ${target} (${source}) ${why}`];
}

function obstacleOfLocal(disk: VmDisk, devices: Element | null): string | null {
  const layer = devices === null ? undefined : layerOf(disk, devices);
  const why = layer === undefined ? null : whyLocal(layer);
  return why === null ? null : `disk ${disk.target} counts as on this host only (${disk.source}): it ${why}`;
}

function layerOf({ target, source }: VmDisk, devices: Element): DiskLayer | undefined {
  return children(devices, "disk")
    .filter((element) => targetOf(element) === target)
    .flatMap((element) => [...layersOf(element), ...dataStoresOf(element)])
    .find((each) => nameOfLayer(each) === source);
}

function isFencedInChain(layer: DiskLayer): boolean {
  const storage = storageOf(layer);
  return storage !== null && storage.fencing !== "none" && kindOf(storage)?.fencesBackingChains === true;
}

/** Matches by namespace rather than prefix, because many programs write `ns0:` where libvirt writes `qemu:`. */
function hasQemuArguments(domain: Element): boolean {
  const found = domain.getElementsByTagNameNS(QEMU_NAMESPACE, "commandline");
  return [...found].some((each) => each.parentNode === domain);
}
