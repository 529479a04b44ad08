import { XMLSerializer } from "@xmldom/xmldom";
import { parseDomain } from "../../definition/parse-domain.ts";
import { networksOf } from "../../definition/disk-layers.ts";
import type { StorageNetwork } from "../endpoints.ts";
import { cephSources, setNetworkHosts } from "./network-hosts.ts";

/**
 * Adds the networks of Ceph's OSDs to the definition. Libvirt's XML has no element for them, so they are written as
 * hosts: `<host name='10.0.9.0/24' port='6800-7568'/>`. Any node that starts the VM from this XML then restricts its
 * process to them, whatever its own configuration, and a version that cannot do so sees an invalid address and refuses
 * the VM. The networks are added only if that makes the VM fully gated; any other VM stays unrestricted.
 */
export function withStorageNetworks(
  xml: string,
  networks: readonly StorageNetwork[],
  failsOver: (xml: string) => boolean,
): string {
  const domain = parseDomain(xml, "the definition");
  const sources = cephSources(domain);
  const before = sources.map((source) => JSON.stringify(networksOf(source)));
  const put = (wanted: readonly StorageNetwork[]): string => {
    for (const source of sources) setNetworkHosts(source, wanted);
    return new XMLSerializer().serializeToString(domain);
  };
  const withNetworks = put(networks);
  const isFullyGated = networks.length > 0 && failsOver(withNetworks);
  const wanted = JSON.stringify(isFullyGated ? networks : []);
  // Unchanged XML must be returned byte for byte, or it would count as a new definition each time.
  if (before.every((each) => each === wanted)) return xml;
  return isFullyGated ? withNetworks : put([]);
}
