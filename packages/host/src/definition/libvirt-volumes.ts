/**
 * Handles disks of type `volume`. Such a disk is stored and started as the network disk or the path that it resolves
 * to.
 */
import { posix } from "node:path";
import type { Document, Element } from "@xmldom/xmldom";
import { child, children, pathOf, targetOf } from "./disk-layers.ts";
import { SAN_REMEDY } from "./obstacle-texts.ts";
import { appendCopy, attribute, descendant, devicesOf, parseLibvirtXml, textAt } from "./xml-elements.ts";

/**
 * Quorate's own attribute on a resolved `<source>`. It sits beside `pool` and `volume`, which libvirt ignores there.
 */
const POOL_TYPE = "pool_type";
/** The pool types whose volumes are directly below the pool's target path, and the disk type of those volumes. */
const BELOW_TARGET: Readonly<Record<string, string>> = {
  dir: "file",
  fs: "file",
  netfs: "file",
  vstorage: "file",
  logical: "block",
};

/** The volume that a disk was defined by. */
export interface PoolVolume {
  readonly pool: string;
  readonly name: string;
  /** Null if the host where the VM was defined could not resolve the volume. */
  readonly poolType: string | null;
}

export function volumeOf(source: Element): PoolVolume | null {
  const [pool, name] = [attribute(source, "pool"), attribute(source, "volume")];
  return pool === "" || name === "" ? null : { pool, name, poolType: attribute(source, POOL_TYPE) || null };
}

/** The `<disk>` and `<backingStore>` elements of type `volume`. */
export function volumeLayers(domain: Element): { layer: Element; source: Element; volume: PoolVolume }[] {
  return allLayers(domain).flatMap((layer) => {
    const source = child(layer, "source");
    const volume = source === null || attribute(layer, "type") !== "volume" ? null : volumeOf(source);
    return source === null || volume === null ? [] : [{ layer, source, volume }];
  });
}

function allLayers(domain: Element): Element[] {
  return devicesOf(domain, "disk").flatMap((disk) => [disk, ...disk.getElementsByTagName("backingStore")]);
}

/**
 * Resolves the layer from the pool's XML, and returns false if the XML is not enough. The pool need not be active,
 * which matters because libvirt cannot start an iSCSI pool once its portal is gated.
 */
export function resolveVolume(layer: Element, source: Element, poolXml: string): boolean {
  const pool = parseLibvirtXml(poolXml);
  const [type, name] = [attribute(pool, "type"), attribute(source, "volume")];
  const from = child(pool, "source");
  if (from !== null && type === "rbd") {
    makeNetworkDisk(layer, source, from, "rbd", `${textAt(from, "name")}/${name}`);
  } else if (from !== null && isDirectIscsi(type, source)) {
    const lun = /^unit:\d+:\d+:(\d+)$/.exec(name)?.[1];
    if (lun === undefined) return false;
    makeNetworkDisk(layer, source, from, "iscsi", `${attribute(child(from, "device"), "path")}/${lun}`);
  } else {
    const [diskType, directory] = [BELOW_TARGET[type], textAt(pool, "target", "path")];
    if (diskType === undefined || directory === "" || name.includes("/")) return false;
    makePath(layer, source, diskType, posix.join(directory, name));
  }
  source.setAttribute(POOL_TYPE, type);
  return true;
}

/** Returns null unless the pool's volumes are files on its host's own disks. */
export function localDirectoryOf(poolXml: string): string | null {
  const pool = parseLibvirtXml(poolXml);
  return ["dir", "fs"].includes(attribute(pool, "type")) ? textAt(pool, "target", "path") : null;
}

/** Resolves a volume of any other pool by the path that libvirt reports, provided that it is a block device. */
export function resolveVolumeByPath(layer: Element, source: Element, poolXml: string, path: string): void {
  if (!path.startsWith("/dev/")) return;
  makePath(layer, source, "block", path);
  source.setAttribute(POOL_TYPE, attribute(parseLibvirtXml(poolXml), "type"));
}

function isDirectIscsi(poolType: string, source: Element): boolean {
  return poolType === "iscsi-direct" || (poolType === "iscsi" && attribute(source, "mode") === "direct");
}

function makePath(layer: Element, source: Element, type: string, path: string): void {
  layer.setAttribute("type", type);
  source.removeAttribute("mode");
  source.setAttribute(type === "file" ? "file" : "dev", path);
}

function makeNetworkDisk(
  layer: Element,
  source: Element,
  from: Element,
  protocol: string,
  name: string,
): void {
  layer.setAttribute("type", "network");
  // libvirt refuses a startup policy on a network disk.
  for (const each of ["mode", "startupPolicy"]) source.removeAttribute(each);
  source.setAttribute("protocol", protocol);
  source.setAttribute("name", name);
  for (const host of children(from, "host")) appendCopy(source, host);
  const initiator = child(from, "initiator");
  if (initiator !== null && child(source, "initiator") === null) appendCopy(source, initiator);
  const auth = child(from, "auth");
  if (auth === null || child(source, "auth") !== null || child(layer, "auth") !== null) return;
  // A pool has `type` on its `<auth>`, but a disk has it on the `<secret>`.
  const copy = appendCopy(source, auth);
  copy.removeAttribute("type");
  descendant(copy, "secret")?.setAttribute("type", protocol === "rbd" ? "ceph" : "iscsi");
}

/**
 * Replaces the volumes of a running domain with what `definition` resolved them to. A VM that was started outside
 * Quorate still names its volumes, and must not be mistaken for one whose disk was copied elsewhere.
 */
export function applyResolvedVolumes(running: Element, definition: Element): void {
  const resolved = allLayers(definition).flatMap((layer) => {
    const source = child(layer, "source");
    const volume = source === null ? null : volumeOf(source);
    return source === null || volume?.poolType == null ? [] : [{ layer, source, volume }];
  });
  for (const { layer, source, volume } of volumeLayers(running)) {
    const known = resolved.find(
      (each) => each.volume.pool === volume.pool && each.volume.name === volume.name,
    );
    if (known === undefined) continue;
    layer.setAttribute("type", attribute(known.layer, "type"));
    layer.replaceChild((running.ownerDocument as Document).importNode(known.source, true), source);
  }
}

/**
 * Explains why this volume prevents a failover. Returns null if the disk is no volume, or the text for a local file
 * fits it.
 */
export function obstacleOfVolume(devices: Element | null, target: string): string | null {
  const disk = (devices === null ? [] : children(devices, "disk")).find((each) => targetOf(each) === target);
  const source = descendant(disk ?? null, "source");
  const volume = source === null ? null : volumeOf(source);
  if (source === null || volume === null) return null;
  const path = pathOf(source);
  const { pool, name, poolType } = volume;
  const what = `disk ${target} is the volume ${name} of the ${poolType === null ? "" : `${poolType} `}pool ${pool}`;
  if (poolType === null)
    return `${what}, which was not resolved when the VM was defined, so it counts as on this host only. Define the VM again on a host that has the pool`;
  if (poolType === "netfs")
    return `${what} (${path}). It counts as on this host only. If the pool is on NFS, start it and define the VM again; otherwise see that machines.shared_mount names ${posix.dirname(path)}`;
  return BELOW_TARGET[poolType] === "file"
    ? null
    : `${what}, a block device of this host (${path}), so it counts as on this host only. ${SAN_REMEDY}`;
}
