/** Finds the networks that all hosts of a cluster share, but that are not its rings. */
import { type ClusterConfig, WITNESS_RING } from "@quorate/contracts";
import { isInNetwork } from "@quorate/contracts/addresses";
import type { HostFacts, HostInterface, InterfaceAddress } from "../inspect/facts.ts";
import { interfaceWith, networkOf, ownAddresses } from "../network.ts";
import type { Cluster, Hosts } from "../spec.ts";
import { shareUplink, uplinksOf } from "./uplinks.ts";

/** The last ring number is left to a witness. */
export const RINGS_MAX = WITNESS_RING;

export interface UnusedNetwork {
  network: string;
  /** Why it would make a poor ring, or null if it would make a good one. */
  drawback: string | null;
}

/** One host in one network. */
interface Attached {
  host: string;
  facts: HostFacts;
  device: HostInterface;
  addresses: InterfaceAddress[];
}

/**
 * Lists nothing unless all nodes, and at least two, were inspected. Private bridges and tunnels are left out. The
 * networks without a drawback can become rings together.
 */
export function unusedNetworks(
  { config, members }: Pick<Cluster, "config" | "members">,
  hosts: Hosts,
): UnusedNetwork[] {
  const inspected = members.flatMap(({ host }) => {
    const facts = hosts.get(host);
    return facts === undefined ? [] : { host, facts };
  });
  const [first] = inspected;
  if (first === undefined || inspected.length < Math.max(2, config.nodes.length)) return [];
  const used = config.nodes.flatMap(({ addresses }) => addresses);
  const networks = [...new Set(ownAddresses(first.facts, config).map(networkOf))]
    .filter((network) => !used.some((address) => isInNetwork(address, network)))
    // Of two networks on one cable the first is taken, and that should be the one with IPv4.
    .sort((left, right) => Number(left.includes(":")) - Number(right.includes(":")));
  const unused: UnusedNetwork[] = [];
  let rings = config.rings.length;
  for (const network of networks) {
    const all = inspected.flatMap((each) => attachedTo(network, each, config));
    const addresses = all.flatMap((each) => each.addresses.map(({ address }) => address));
    // The bridges of libvirt and Docker have the same address on several hosts.
    if (all.length < inspected.length || new Set(addresses).size < addresses.length) continue;
    const [drawback = null] = [
      ...all.flatMap((each) => drawbackOn(each, used) ?? []),
      ...(rings < RINGS_MAX ? [] : [`a cluster has at most ${RINGS_MAX} rings`]),
    ];
    unused.push({ network, drawback });
    if (drawback !== null) continue;
    used.push(...addresses);
    rings += 1;
  }
  return unused;
}

export function suitableNetworks(unused: readonly UnusedNetwork[]): string[] {
  return unused.flatMap(({ network, drawback }) => (drawback === null ? network : []));
}

function attachedTo(
  network: string,
  { host, facts }: Pick<Attached, "host" | "facts">,
  config: ClusterConfig,
): Attached[] {
  const addresses = ownAddresses(facts, config).filter(({ address }) => isInNetwork(address, network));
  const device = interfaceWith(facts, addresses[0]?.address ?? "");
  return device === undefined || uplinksOf(facts, device.name).length === 0
    ? []
    : [{ host, facts, device, addresses }];
}

function drawbackOn({ host, facts, device, addresses }: Attached, used: readonly string[]): string | null {
  const statics = addresses.filter(({ kind }) => kind === "static");
  if (statics.length === 0) return `${host} has only a dynamic address there, as from DHCP`;
  // IPv6 does not mark a further address, so a floating one looks like the host's own.
  if (statics.length > 1) return `${host} has several addresses there, and one may be floating`;
  if (!device.isUp || !device.hasCarrier) return `${host} has no link on ${device.name}`;
  for (const address of used) {
    const ringDevice = interfaceWith(facts, address);
    if (ringDevice?.kind === "virtual") return `it may carry the tunnel ${ringDevice.name} of ${host}`;
    if (ringDevice !== undefined && shareUplink(facts, device.name, ringDevice.name))
      return `${host} reaches it by the same cable as ${address}`;
  }
  return null;
}
