import { isInNetwork } from "@quorate/contracts/addresses";
import {
  DEBIAN_LIBVIRT_USER,
  VM_USER_FIRST,
  VM_USER_LAST,
  STORAGE_PROBE_USER,
} from "../definition/vm-number.ts";
import type { StorageNetwork } from "../storage/endpoints.ts";
import { portRanges } from "../tools/subnets.ts";

/**
 * The rules that the inet table gains when the storage is a whole network, as with Ceph. The host may be part of that
 * Ceph cluster or run other Ceph clients, so sockets other than VMs' pass here if they have an owner. A socket without
 * one may be an orphan of a VM, and is refused. Only its bare FIN passes, because that carries no data, and every
 * connection that a daemon closes would otherwise stay open at the peer.
 * A user in the set `confined` can connect only to gated storage, so it cannot leave orphans to any other address.
 */
export const NETWORK_SETS: readonly string[] = [
  ...["set network4 {", "type ipv4_addr", "flags interval", "}"],
  ...["set network6 {", "type ipv6_addr", "flags interval", "}"],
  ...["set network_port {", "type inet_service", "flags interval", "}"],
  ...["set confined {", "type uid", "}"],
];

export const NETWORK_OUTPUT: readonly string[] = [
  "ip daddr @network4 tcp dport @network_port jump network",
  "ip6 daddr @network6 tcp dport @network_port jump network",
  "meta skuid @confined tcp flags syn / fin,syn,rst,ack reject with tcp reset",
];

/** The lengths of a TCP segment without data, with and without the timestamp option. */
const BARE_FINS = [
  "ip length 52 tcp doff 8",
  "ip length 40 tcp doff 5",
  "ip6 length 32 tcp doff 8",
  "ip6 length 20 tcp doff 5",
];

export const BARE_FIN_RULES = BARE_FINS.map((bare) => `tcp flags fin / fin,syn,rst ${bare} accept`);

/** The rules that refuse Debian's user of libvirt and then this host's, in any form that nft prints them. */
const LIBVIRT_USER_RULES = new RegExp(
  `^(.*skuid ${DEBIAN_LIBVIRT_USER} reject .*)\\n.*skuid (\\d+) reject .*$`,
  "m",
);

/** Without `libvirtUser` this is the chain that a running host may still have from any release. */
export function networkChain(libvirtUser: number | null = null): readonly string[] {
  return [
    "chain network {",
    "meta skuid @user accept",
    "tcp flags rst / fin,syn,rst accept",
    `meta skuid ${STORAGE_PROBE_USER} tcp flags syn / fin,syn,rst,ack accept`,
    `meta skuid ${STORAGE_PROBE_USER} drop`,
    `meta l4proto tcp meta skuid ${VM_USER_FIRST}-${VM_USER_LAST} reject with tcp reset`,
    // A managed VM that is started by hand must not reach its disk, because it may be running on another host.
    ...[DEBIAN_LIBVIRT_USER, ...(libvirtUser === null ? [] : [libvirtUser])].map(
      (user) => `meta l4proto tcp meta skuid ${user} reject with tcp reset`,
    ),
    // This matches any socket that has an owner. Kernel sockets and orphans have none.
    "meta skuid 0-4294967295 accept",
    ...BARE_FIN_RULES,
    "meta l4proto tcp reject with tcp reset",
    "}",
  ];
}

/** The user that needs a rule of its own, if any. Root gets none, because Ceph's tools and libvirt's pools run as root. */
export function libvirtUserToRefuse(networks: readonly StorageNetwork[], libvirtUser: number): number | null {
  return networks.length === 0 || libvirtUser === 0 || libvirtUser === DEBIAN_LIBVIRT_USER
    ? null
    : libvirtUser;
}

/** Splits a table's listing into the user that has a rule of its own, and the rest. */
export function splitLibvirtUser(skeleton: string): { libvirtUser: number | null; skeleton: string } {
  const user = LIBVIRT_USER_RULES.exec(skeleton)?.[2];
  return {
    libvirtUser: user === undefined ? null : Number(user),
    skeleton: skeleton.replace(LIBVIRT_USER_RULES, "$1"),
  };
}

/** Returns the commands that replace that rule. In one transaction they close and open nothing else. */
export function renderLibvirtUserChange(before: number | null, after: number | null): readonly string[] {
  if (before === after) return [];
  return [
    "flush chain inet quorate_machines network",
    "table inet quorate_machines {",
    ...networkChain(after),
    "}",
  ];
}

/** Returns a script that adds the network rules to a basic table, without closing anything. */
export function renderNetworkAddition(): string {
  const body = [...NETWORK_SETS, ...networkChain(), "chain output {", ...NETWORK_OUTPUT, "}"];
  return ["table inet quorate_machines {", ...body, "}"].join("\n");
}

/** Elements by set, as nft prints them. */
export type NetworkElements = Readonly<
  Record<"network4" | "network6" | "network_port" | "confined", readonly string[]>
>;

/** Whether the table needs the network rules. */
export function needsNetworks({ network4, network6, confined }: NetworkElements): boolean {
  return network4.length + network6.length + confined.length > 0;
}

/**
 * The ports of each network apply to all networks. Gating too much is harmless, because a VM with an open gate reaches
 * it anyway.
 */
export function networkElements(
  networks: readonly StorageNetwork[],
  confined: readonly number[],
): NetworkElements {
  const subnets = outermost([...new Set(networks.map(({ network }) => network))]).map((network) =>
    network.replace(/^([^:]+)\/32$|^(.*:.*)\/128$/, "$1$2"),
  );
  const isIPv6 = (network: string): boolean => network.includes(":");
  return {
    network4: subnets.filter((network) => !isIPv6(network)).sort(),
    network6: subnets.filter(isIPv6).sort(),
    network_port: joined(networks.flatMap(({ ports }) => portRanges(ports))).sort(),
    confined: confined.map(String).sort(),
  };
}

/** Nothing else writes these sets, so a set that differs is rewritten as a whole. */
export function renderNetworkChange(before: NetworkElements, after: NetworkElements): readonly string[] {
  return Object.entries(after).flatMap(([set, elements]) => {
    if (before[set as keyof NetworkElements].join() === elements.join()) return [];
    const name = `inet quorate_machines ${set}`;
    const fresh = elements.length === 0 ? [] : [`add element ${name} { ${elements.join(", ")} }`];
    return [`flush set ${name}`, ...fresh];
  });
}

/** Drops the networks that lie inside another, because nft rejects overlapping intervals. */
function outermost(networks: readonly string[]): readonly string[] {
  const lengthOf = (network: string): number => Number(network.split("/")[1]);
  return networks.filter((network) => {
    const [address = ""] = network.split("/");
    return !networks.some((other) => lengthOf(other) < lengthOf(network) && isInNetwork(address, other));
  });
}

function joined(ranges: readonly (readonly [number, number])[]): string[] {
  const found: [number, number][] = [];
  for (const [first, last] of [...ranges].sort(([left], [right]) => left - right)) {
    const before = found.at(-1);
    if (before !== undefined && first <= before[1] + 1) before[1] = Math.max(before[1], last);
    else found.push([first, last]);
  }
  return found.map(([first, last]) => (first === last ? `${first}` : `${first}-${last}`));
}
