import type { ClusterConfig } from "@quorate/contracts";
import { cutNetwork } from "../../scripts/index.embedded.ts";
import { lockedScript, shellScript } from "./shell.ts";

const TABLE = "inet quorate_drill";

/**
 * Blocks all cluster traffic between this host and the others, and all traffic of the cluster addresses on it. The
 * ports and addresses are in nftables sets whose elements expire, so the kernel ends the cut even if this command, its
 * connection or the host's processes die.
 */
export function cutScript({ rings, routePort, clusterIps }: ClusterConfig, seconds: number): string {
  const set = (name: string, type: string, elements: readonly (string | number)[]) => {
    const expiring = [...new Set(elements)].map((element) => `${element} timeout ${seconds}s`).join(", ");
    const content = expiring === "" ? "" : `\n    elements = { ${expiring} }`;
    return `  set ${name} {\n    type ${type}; flags timeout${content}\n  }\n`;
  };
  const chain = (hook: "input" | "output", device: string, own: string) => `  chain ${hook} {
    type filter hook ${hook} priority -400; policy accept
    ${device} "lo" accept
    udp dport @heartbeats drop; udp sport @heartbeats drop
    tcp dport @routes drop; tcp sport @routes drop
    ip ${own} @four drop; ip6 ${own} @six drop
  }
`;
  const addresses = (family: 4 | 6) => clusterIps.flatMap((ip) => (ip.family === family ? [ip.address] : []));
  const sets = [
    set(
      "heartbeats",
      "inet_service",
      rings.map(({ mcastport }) => mcastport),
    ),
    set("routes", "inet_service", [routePort]),
    set("four", "ipv4_addr", addresses(4)),
    set("six", "ipv6_addr", addresses(6)),
  ];
  const ruleset = `add table ${TABLE}
delete table ${TABLE}
table ${TABLE} {
${sets.join("")}${chain("input", "iifname", "daddr")}${chain("output", "oifname", "saddr")}}
`;
  return lockedScript([cutNetwork], { ruleset });
}

/** Removes the table. After the cut has expired, it only holds rules that match nothing. */
export const UNCUT_SCRIPT = shellScript([`nft delete table ${TABLE}`]);
