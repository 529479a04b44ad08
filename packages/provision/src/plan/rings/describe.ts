/** Relates the rings of a configuration to the hosts' networks. */
import { interfaceWith, networkOf } from "../network.ts";
import type { Cluster, Hosts } from "../spec.ts";
import { guestDevicesBeside } from "./uplinks.ts";

export interface RingDescription {
  ring: number;
  /** Null if no inspected host has its address on this ring. */
  network: string | null;
  devices: string[];
  /** The bridges and macvtaps whose guests share a cable with this ring. */
  guestDevices: string[];
  /** The hosts that have their address on this ring. */
  endpoints: { host: string; address: string }[];
}

export function describeRings(
  { config, members }: Pick<Cluster, "config" | "members">,
  hosts: Hosts,
): RingDescription[] {
  return config.rings.map(({ ring }) => {
    const attached = members.flatMap(({ host, node }) => {
      const facts = hosts.get(host);
      const address = config.nodes.find(({ id }) => id === node)?.addresses[ring];
      const device = facts === undefined || address === undefined ? undefined : interfaceWith(facts, address);
      const own = device?.addresses.find((each) => each.address === address);
      return facts === undefined || device === undefined || own === undefined
        ? []
        : { host, facts, device: device.name, own };
    });
    return {
      ring,
      network: attached[0] === undefined ? null : networkOf(attached[0].own),
      devices: [...new Set(attached.map(({ device }) => device))],
      guestDevices: [...new Set(attached.flatMap(({ facts, device }) => guestDevicesBeside(facts, device)))],
      endpoints: attached.map(({ host, own }) => ({ host, address: own.address })),
    };
  });
}
