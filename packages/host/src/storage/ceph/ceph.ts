import { DEFAULT_PORTS, type DiskLayer, hostsOf, networksOf } from "../../definition/disk-layers.ts";
import { mayHaveValue } from "../../definition/xml-elements.ts";
import { isWithin } from "../../tools/subnets.ts";
import { serversOf, usesProtocol } from "../network-disks.ts";
import type { StorageKind } from "../storage-kind.ts";
import { dropNetworkHosts } from "./network-hosts.ts";
import { withStorageNetworks } from "./storage-networks.ts";

/** A definition names only Ceph's monitors, so the gate needs the networks of the OSDs from the configuration (ADR 43). */
export const ceph: StorageKind = {
  name: "ceph",
  identify(layer) {
    if (!usesProtocol(layer, "rbd")) return null;
    const [pool = ""] = (layer.source.getAttribute("name") ?? "").split("/", 1);
    const monitors = serversOf(layer).sort().join(",");
    const name = monitors === "" ? pool : `${monitors}/${pool}`;
    return { kind: "ceph", name, fencing: isInNetworks(layer) ? "lease" : "none" };
  },
  obstacle(layer, _marks, hasOthers) {
    const monitors = monitorsOf(layer).map(({ address, port }) => `${address} port ${port}`);
    if (monitors.length === 0)
      return "names no monitor. Add a <host> for each, and name their network and that of the OSDs in machines.storage_network";
    return hasOthers
      ? "is cut off by machines.storage_network only once nothing else of this VM is in the way"
      : `can be cut off only if machines.storage_network includes Ceph's OSDs and its monitors (${monitors.join(", ")})`;
  },
  dependsOnConfig: (xml) => mayHaveValue(xml, "rbd"),
  applyConfig: (xml, { storageNetworks = [] }, failsOver) =>
    withStorageNetworks(xml, storageNetworks, failsOver),
  rewrite: dropNetworkHosts,
};

function monitorsOf({ source }: DiskLayer) {
  return hostsOf(source).map((host) => ({
    address: host.getAttribute("name") ?? "",
    port: Number(host.getAttribute("port") ?? DEFAULT_PORTS["rbd"]),
  }));
}

function isInNetworks(layer: DiskLayer): boolean {
  const [monitors, networks] = [monitorsOf(layer), networksOf(layer.source)];
  return monitors.length > 0 && monitors.every((monitor) => isWithin(monitor, networks));
}
