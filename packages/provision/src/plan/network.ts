import { isInNetwork } from "@quorate/contracts/addresses";
import type { HostFacts, HostInterface } from "./inspect/facts.ts";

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

export function interfaceWith(host: HostFacts, address: string): HostInterface | undefined {
  return host.interfaces.find(({ addresses }) => addresses.some((each) => each.address === address));
}
