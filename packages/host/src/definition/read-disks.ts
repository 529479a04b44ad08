/** Reads where a VM keeps its data: disks, their data stores, and persistent memory. */
import { isIP } from "node:net";
import { posix } from "node:path";
import { quotedShort } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import type { DiskImage, VmDisk } from "../hypervisor/hypervisor.ts";
import type { StorageEndpoint } from "../storage/endpoints.ts";
import {
  child,
  dataStoresOf,
  DEFAULT_PORTS,
  type DiskLayer,
  hostsOf,
  isOnWebServer,
  layersOf,
  nameOfLayer,
  networksOf,
  pathOf,
  targetOf,
} from "./disk-layers.ts";
import { storageOf } from "../storage/kinds.ts";
import type { HostImage } from "../storage/storage-kind.ts";
import { devicesOf } from "./xml-elements.ts";
import { definitionError, parseDomain, positionOf, textOf } from "./parse-domain.ts";

/** Reads the disks of a domain that need not be manageable: a server may be given by name or by socket. */
export function readAnyDisks(domain: Element, sharedMounts: readonly string[]): VmDisk[] {
  return [
    ...devicesOf(domain, "disk").flatMap((disk) => [
      ...readDisk(disk, null, sharedMounts),
      ...readDataStores(disk, null, sharedMounts),
    ]),
    ...devicesOf(domain, "memory").flatMap((memory, index) =>
      readPersistentMemory(memory, index, sharedMounts),
    ),
  ];
}

/** Returns an empty list for a drive without a medium. Without a `fileName` to report, no server is refused. */
export function readDisk(disk: Element, fileName: string | null, sharedMounts: readonly string[]): VmDisk[] {
  const layers = layersOf(disk);
  if (layers.every(({ source }) => isOnWebServer(source))) return [];
  const images = layers.map((layer) => readImage(layer, fileName, sharedMounts));
  const [top, ...below] = images;
  if (top === undefined) return [];
  const writing = writingOf(disk);
  // A read-only medium is either available on the other host or left out, so no data is lost with it.
  if (top.kind !== "network" && writing === "none") return [];
  // A replicated image is never a template, so a local file above it is a snapshot.
  const isSnapshotBase = ({ kind, storage }: DiskImage) =>
    kind === "network" || storage?.kind === "replicated";
  const other = below.find((image) =>
    top.kind === "local" ? isSnapshotBase(image) : image.kind === "local",
  )?.source;
  return [
    {
      ...{ target: targetOf(disk), kind: top.kind, source: top.source, writing, images },
      ...(top.storage === undefined ? {} : { storage: top.storage }),
      ...(top.networks === undefined ? {} : { networks: top.networks }),
      // Backing images are read through their own connections.
      endpoints: images.flatMap(({ endpoints }) => endpoints),
      ...(other === undefined ? {} : { [top.kind === "local" ? "snapshotOf" : "standsOn"]: other }),
    },
  ];
}

/** A data store is written like the disk itself, so each one counts as a disk with the same target. */
export function readDataStores(
  disk: Element,
  fileName: string | null,
  sharedMounts: readonly string[],
): VmDisk[] {
  const top = child(disk, "source");
  return dataStoresOf(disk).flatMap((store) => {
    const image = readImage(store, fileName, sharedMounts);
    const writing = store.source.parentNode?.parentNode === top ? writingOf(disk) : "none";
    if (image.kind !== "network" && writingOf(disk) === "none") return [];
    return [{ ...image, target: targetOf(disk), writing, images: [image] }];
  });
}

/** The guest keeps data in that file as it does on a disk, unless the mapping is private. */
export function readPersistentMemory(
  memory: Element,
  index: number,
  sharedMounts: readonly string[],
): VmDisk[] {
  const model = memory.getAttribute("model") ?? "";
  const source = child(memory, "source");
  const path = source === null ? null : textOf(source, "path");
  if (!["nvdimm", "virtio-pmem"].includes(model) || path === null) return [];
  if (memory.getAttribute("access") === "private") return [];
  const image: DiskImage = {
    kind: isBelow(sharedMounts, path) ? "shared-mount" : "local",
    source: path,
    endpoints: [],
  };
  return [{ ...image, target: `${model}${index}`, writing: "alone", images: [image] }];
}

function readImage(layer: DiskLayer, fileName: string | null, sharedMounts: readonly string[]): DiskImage {
  const { type, source } = layer;
  const found = storageOf(layer);
  const storage = found === null ? {} : { storage: found };
  if (type !== "network") {
    const isShared = found !== null || isBelow(sharedMounts, pathOf(source));
    return { kind: isShared ? "shared-mount" : "local", source: pathOf(source), endpoints: [], ...storage };
  }
  const protocol = source.getAttribute("protocol") ?? "?";
  const endpoints = (isOnWebServer(source) ? [] : hostsOf(source)).map((host) =>
    fileName === null ? anyEndpoint(host, protocol) : readEndpoint(host, protocol, fileName),
  );
  const networks = networksOf(source);
  return {
    ...{ kind: "network", source: nameOfLayer(layer), endpoints, ...storage },
    ...(networks.length === 0 ? {} : { networks }),
  };
}

/** The files and block devices that the domain's disks name, media included. */
export function hostImagesOf(domain: Element): HostImage[] {
  return devicesOf(domain, "disk").flatMap((disk) => {
    const top = child(disk, "source");
    return [...layersOf(disk), ...dataStoresOf(disk)].flatMap(({ type, source }): HostImage[] => {
      const path = pathOf(source);
      const isTop = source === top || source.parentNode?.parentNode === top;
      const isWritten = isTop && writingOf(disk) !== "none";
      if ((type !== "file" && type !== "block") || !path.startsWith("/")) return [];
      const format = child(source.parentNode as Element, source === top ? "driver" : "format")?.getAttribute(
        "type",
      );
      const medium = writingOf(disk) === "none" ? { isMedium: true as const } : {};
      const shareable = writingOf(disk) === "shareable" && { isShareable: true as const };
      const chain = child(source.parentNode as Element, "backingStore") && { hasBackingStore: true as const };
      return [{ path, type, isWritten, ...medium, ...shareable, ...chain, ...(format ? { format } : {}) }];
    });
  });
}

/** Also reads a domain that Quorate could not manage. Throws QuorateError DEFINITION_BROKEN if the text is no domain. */
export function imagePathsOf(xml: string, name: string): string[] {
  return hostImagesOf(parseDomain(xml, name)).map(({ path }) => path);
}

/** The paths of the raw files to which a VM writes. Unlike other formats, these never grow beyond their size. */
export function rawFilesOf(xml: string): string[] {
  const images = hostImagesOf(parseDomain(xml, "the definition"));
  return images.flatMap(({ path, isWritten, format = "raw" }) => (isWritten && format === "raw" ? path : []));
}

/** Whether the disk depends on a local image, so that no other host can start the VM. */
export function isHostLocalDisk({ kind, standsOn }: VmDisk): boolean {
  return kind === "local" || standsOn !== undefined;
}

/** Whether the VM has a local disk, and no disk with a local backing image or snapshot file, which cannot be replicated. */
export function hasReplicableDisks(disks: readonly VmDisk[]): boolean {
  return (
    disks.some(({ kind }) => kind === "local") &&
    disks.every(({ standsOn, snapshotOf }) => standsOn === undefined && snapshotOf === undefined)
  );
}

export function isBelow(mounts: readonly string[], path: string): boolean {
  return mounts.some((mount) => posix.normalize(path).startsWith(`${mount}/`));
}

function writingOf(disk: Element): VmDisk["writing"] {
  if (["cdrom", "floppy"].includes(disk.getAttribute("device") ?? "") || child(disk, "readonly") !== null)
    return "none";
  return child(disk, "shareable") === null ? "alone" : "shareable";
}

function anyEndpoint(host: Element, protocol: string): StorageEndpoint {
  const address = host.getAttribute("name") ?? host.getAttribute("socket") ?? "";
  return { address, port: Number(host.getAttribute("port") ?? DEFAULT_PORTS[protocol] ?? 0) };
}

function readEndpoint(host: Element, protocol: string, fileName: string): StorageEndpoint {
  const { address, port } = anyEndpoint(host, protocol);
  if (
    host.getAttribute("transport") !== "unix" &&
    isIP(address) !== 0 &&
    Number.isSafeInteger(port) &&
    port > 0
  )
    return { address, port };
  throw definitionError(
    positionOf(host, fileName),
    `the storage ${quotedShort(address)} cannot be cut off`,
    "Give it as a numeric address and a port: <host name='10.0.9.1' port='10809'/>.",
  );
}
