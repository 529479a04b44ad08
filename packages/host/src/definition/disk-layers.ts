import type { Element } from "@xmldom/xmldom";
import { isStorageNetwork } from "../tools/subnets.ts";
import type { StorageNetwork } from "../storage/endpoints.ts";

/** The ports that libvirt uses if the definition names none. */
export const DEFAULT_PORTS: Readonly<Record<string, number>> = { nbd: 10809, iscsi: 3260, rbd: 6789 };

export const WEB_PROTOCOLS = ["http", "https", "ftp", "ftps"];

/** One image of a disk. */
export interface DiskLayer {
  /** Libvirt's disk type: `file`, `block`, `network` or `volume`. */
  readonly type: string;
  readonly source: Element;
}

export function children(parent: Element, tag: string): Element[] {
  const found: Element[] = [];
  for (let node = parent.firstChild; node !== null; node = node.nextSibling) {
    if (node.nodeType === 1 && (node as Element).tagName === tag) found.push(node as Element);
  }
  return found;
}

export function child(parent: Element, tag: string): Element | null {
  return children(parent, tag)[0] ?? null;
}

/** Returns the disk's device name in the guest, such as `vda`. */
export function targetOf(disk: Element): string {
  return child(disk, "target")?.getAttribute("dev") ?? "?";
}

/**
 * Returns the backing chain that a `<disk>` names, top image first. A running domain names the whole chain; a
 * definition often leaves the backing images to the image headers.
 */
export function layersOf(disk: Element): DiskLayer[] {
  const layers: DiskLayer[] = [];
  for (let at: Element | null = disk; at !== null; at = child(at, "backingStore")) {
    const source = child(at, "source");
    if (source === null) break;
    layers.push({ type: at.getAttribute("type") ?? "?", source });
  }
  return layers;
}

/** The images in which qcow2 layers of this disk keep their data, apart from their metadata (libvirt 10.10 and later). */
export function dataStoresOf(disk: Element): DiskLayer[] {
  return layersOf(disk).flatMap((layer) => children(layer.source, "dataStore").flatMap(layersOf));
}

/** QEMU only reads from a web or FTP server, and needs its name for the virtual host and the certificate. */
export function isOnWebServer(source: Element): boolean {
  return WEB_PROTOCOLS.includes(source.getAttribute("protocol") ?? "");
}

/**
 * Returns the source's path. A volume is returned as `pool/volume`, because its name is unique only within its pool.
 */
export function pathOf(source: Element): string {
  const [path] = ["file", "dev", "dir"].flatMap((key) => source.getAttribute(key) || []);
  if (path !== undefined) return path;
  const volume = source.getAttribute("volume") ?? "";
  return volume === "" ? "?" : `${source.getAttribute("pool") ?? "?"}/${volume}`;
}

export function nameOfLayer({ type, source }: DiskLayer): string {
  if (type !== "network") return pathOf(source);
  return `${source.getAttribute("protocol") ?? "?"}:${source.getAttribute("name") ?? ""}`;
}

export function isCeph(source: Element): boolean {
  return source.getAttribute("protocol") === "rbd";
}

/** Whether a `<host>` stands for a whole subnet, as in the entries that Quorate adds for Ceph's OSDs. */
export function isSubnetEntry(host: Element): boolean {
  return isStorageNetwork(networkOf(host));
}

/** Returns the `<host>` elements that name a single server. */
export function hostsOf(source: Element): Element[] {
  return children(source, "host").filter((host) => !(isCeph(source) && isSubnetEntry(host)));
}

export function networksOf(source: Element): StorageNetwork[] {
  if (!isCeph(source)) return [];
  return children(source, "host").filter(isSubnetEntry).map(networkOf);
}

function networkOf(host: Element): StorageNetwork {
  return { network: host.getAttribute("name") ?? "", ports: host.getAttribute("port") ?? "" };
}

/** Returns a key that identifies the image. It includes the servers, because two of them may export the same name. */
export function keyOfLayer(layer: DiskLayer): string {
  const port = DEFAULT_PORTS[layer.source.getAttribute("protocol") ?? ""] ?? "";
  const hosts = hostsOf(layer.source).map(
    (host) => `${host.getAttribute("name") ?? ""}:${host.getAttribute("port") ?? port}`,
  );
  return [nameOfLayer(layer), ...hosts].join(" ");
}
