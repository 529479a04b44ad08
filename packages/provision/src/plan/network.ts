import type { ClusterConfig } from "@quorate/contracts";
import { isInNetwork, parseSubnet } from "@quorate/contracts/addresses";
import type { HostFacts, HostInterface, InterfaceAddress } from "./inspect/facts.ts";
import type { ClusterSpec, Hosts } from "./spec.ts";

/** A host's interface and address in the network of the cluster address. */
export interface NetworkAttachment {
  device: string;
  mtu: number;
  address: string;
  prefixLength: number;
}

/** Returns the host's first interface in that network. The cluster address itself does not count as the host's own. */
export function attachmentOf(host: HostFacts, clusterAddress: string): NetworkAttachment | null {
  for (const { name, mtu, addresses } of host.interfaces) {
    const own = addresses.find(
      ({ address, prefixLength }) =>
        address !== clusterAddress && isInNetwork(clusterAddress, `${address}/${prefixLength}`),
    );
    if (own !== undefined) return { device: name, mtu, ...own };
  }
  return null;
}

/**
 * Returns where each host of the spec is in the cluster's network, or null if they share none. Without a cluster address, that
 * is the network by which they were named, or else that of the default route, or else any.
 */
export function attachmentsOf(spec: ClusterSpec, hosts: Hosts): NetworkAttachment[] | null {
  const all = spec.hosts.flatMap(({ name }) => hosts.get(name) ?? []);
  const { address: clusterAddress } = spec;
  if (clusterAddress !== null) return all.flatMap((host) => attachmentOf(host, clusterAddress) ?? []);
  const typed = spec.hosts.map(({ name }) => name.replace(/^.*@/, ""));
  const ranked = all.map(({ interfaces, defaultDevice }) => {
    const rank = ({ address, device }: NetworkAttachment) =>
      typed.includes(address) ? 0 : device === defaultDevice ? 1 : 2;
    return interfaces
      .flatMap(({ name, mtu, addresses }) => addresses.map((own) => ({ device: name, mtu, ...own })))
      .sort((left, right) => rank(left) - rank(right));
  });
  for (const { address, prefixLength } of ranked[0] ?? []) {
    const chosen = ranked.flatMap(
      (own) => own.find((each) => isInNetwork(each.address, `${address}/${prefixLength}`)) ?? [],
    );
    // The bridges of libvirt and Docker have the same address on every host.
    if (new Set(chosen.map((each) => each.address)).size === all.length) return chosen;
  }
  return null;
}

/** Returns the address's network, as in `10.0.9.0/24`. */
export function networkOf({ address, prefixLength }: InterfaceAddress): string {
  return parseSubnet(`${address}/${prefixLength}`) ?? "";
}

/** Returns the addresses that stay with the host, static ones first. */
export function ownAddresses(host: HostFacts, { clusterIps }: ClusterConfig): InterfaceAddress[] {
  const own = host.interfaces
    .flatMap(({ addresses }) => addresses)
    .filter(({ address }) => !clusterIps.some((ip) => ip.address === address));
  return ["static", "dynamic"].flatMap((wanted) => own.filter(({ kind }) => kind === wanted));
}

export function interfaceWith(host: HostFacts, address: string): HostInterface | undefined {
  return host.interfaces.find(({ addresses }) => addresses.some((each) => each.address === address));
}
