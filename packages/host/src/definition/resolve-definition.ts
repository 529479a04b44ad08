import { printable, QuorateError } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import { domainText, parseDomain } from "./parse-domain.ts";
import type { LibvirtObjects } from "../hypervisor/host-resources.ts";
import type { VmNic } from "../hypervisor/hypervisor.ts";
import { hasBridge, networkOfNic, readNetwork, resolveNic, restoreNics } from "./libvirt-networks.ts";
import { resolveVolume, resolveVolumeByPath, volumeLayers } from "./libvirt-volumes.ts";
import { devicesOf } from "./xml-elements.ts";

/** Every resolved NIC has this attribute, so a definition without it need not be parsed. */
const RESOLVED_NIC = " forward=";

/**
 * Resolves the definition's libvirt networks and volumes through this host's libvirt. Unknown ones are left as they
 * are, and a definition that names neither is returned byte for byte. Throws QuorateError DEFINITION_BROKEN or
 * HYPERVISOR_DOWN.
 */
export async function resolveDefinition(
  xml: string,
  fileName: string,
  resources: LibvirtObjects,
): Promise<string> {
  if (!xml.includes("network") && !xml.includes("pool")) return xml;
  const domain = parseDomain(xml, fileName);
  return (await resolveDomain(domain, resources)) ? domainText(domain) : xml;
}

/** Like `resolveDefinition`, in place. Returns whether it has changed anything. */
export async function resolveDomain(domain: Element, resources: LibvirtObjects): Promise<boolean> {
  let isChanged = false;
  for (const nic of devicesOf(domain, "interface")) {
    const network = networkOfNic(nic);
    const found = network === null ? null : await resources.network(network.name);
    if (found === null) continue;
    resolveNic(nic, found);
    isChanged = true;
  }
  for (const { layer, source, volume } of volumeLayers(domain)) {
    const pool = await resources.pool(volume.pool);
    if (pool === null) continue;
    isChanged = true;
    if (resolveVolume(layer, source, pool)) continue;
    resolveVolumeByPath(layer, source, pool, (await resources.volumePath(volume.pool, volume.name)) ?? "");
  }
  return isChanged;
}

/** Returns a stored definition with its NICs on libvirt networks restored to what the user wrote. */
export function withLibvirtNetworks(xml: string): string {
  if (!xml.includes(RESOLVED_NIC)) return xml;
  const domain = parseDomain(xml, "the definition");
  restoreNics(domain);
  return domainText(domain);
}

/**
 * Throws QuorateError if a NIC that counts as gated would not be a tap on this host, where a network of the same name may use
 * macvtap. The VM could then not be cut off, and other hosts would start it while it still answers.
 */
export async function refuseUngatedNetworks(xml: string, resources: LibvirtObjects): Promise<void> {
  if (!xml.includes(RESOLVED_NIC)) return;
  for (const network of devicesOf(parseDomain(xml, "the definition"), "interface").map(networkOfNic)) {
    if (network === null || !hasBridge(network.kind)) continue;
    const found = await resources.network(network.name);
    const kind = found === null ? null : readNetwork(found).kind;
    // Libvirt reports a missing network itself.
    if (kind === null || isGatedAlike(kind, network.kind)) continue;
    throw new QuorateError(
      "TOOL_FAILED",
      printable(
        `The libvirt network ${network.name} is of the kind ${kind} on this host, and the VM was defined for ${network.kind}.`,
      ),
      "Give that network the same kind on every host (virsh net-edit), or define the VM again.",
    );
  }
}

/** Returns the NIC's bridge on this host. A libvirt network may use a different bridge on each host. */
export async function localBridge({ source, network }: VmNic, resources: LibvirtObjects): Promise<string> {
  const xml = network === undefined ? null : await resources.network(network);
  return xml === null ? source : readNetwork(xml).bridge;
}

/** Whether a gate that was set up for a network of the kind `other` also covers a NIC on one of `kind`. */
export function isGatedAlike(kind: string, other: string | null): boolean {
  return hasBridge(kind) && (kind === "openvswitch") === (other === "openvswitch");
}
