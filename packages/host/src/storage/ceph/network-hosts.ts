import type { Document, Element } from "@xmldom/xmldom";
import { child, children, isCeph, isSubnetEntry, layersOf } from "../../definition/disk-layers.ts";
import type { StorageNetwork } from "../endpoints.ts";

/** Removes the `<host>` elements that stand for subnets, which libvirt does not understand. */
export function dropNetworkHosts(domain: Element): void {
  for (const source of cephSources(domain)) setNetworkHosts(source, []);
}

/** Every image in Ceph that the domain's disks name. */
export function cephSources(domain: Element): Element[] {
  const devices = child(domain, "devices");
  return (devices === null ? [] : children(devices, "disk")).flatMap(cephSourcesOf);
}

export function cephSourcesOf(disk: Element): Element[] {
  return layersOf(disk).flatMap(({ source }) => (isCeph(source) ? [source] : []));
}

/** Replaces the source's subnet `<host>` elements with these networks. */
export function setNetworkHosts(source: Element, networks: readonly StorageNetwork[]): void {
  for (const host of children(source, "host")) if (isSubnetEntry(host)) source.removeChild(host);
  for (const { network, ports } of networks) {
    const host = (source.ownerDocument as Document).createElement("host");
    host.setAttribute("name", network);
    host.setAttribute("port", ports);
    source.appendChild(host);
  }
}
