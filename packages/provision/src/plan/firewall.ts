/** Opens the cluster's ports in firewalld or ufw: only to the hosts' own networks, for good, and without a reload. */
import { type ClusterConfig, quotedForShell, REPLICATION_PORTS } from "@quorate/contracts";
import { isInNetwork } from "@quorate/contracts/addresses";
import type { HostFacts } from "./inspect/facts.ts";
import { portsOf, vmPortsOf } from "./ports.ts";
import { shellScript } from "./scripts/shell.ts";
import type { Finding, Hosts } from "./spec.ts";

/** The hosts check their VMs' bridges from these addresses. */
const LINK_LOCAL = "fe80::/64";

interface Opening {
  device: string;
  source: string;
  protocol: "tcp" | "udp" | "esp";
  /** One port, or the first and the last. ESP has none. */
  ports: number[];
}

/** Returns the hosts that have a closed port, and a firewall in which Quorate can open it. */
export function firewalledHosts(findings: readonly Finding[], hosts: Hosts): string[] {
  return [...hosts].flatMap(([host, { firewall }]) =>
    firewall !== null && findings.some(({ closedOn }) => closedOn === host) ? host : [],
  );
}

export function openPortsScript(facts: HostFacts, config: ClusterConfig): string {
  const openings = openingsOf(facts, config);
  const commands =
    facts.firewall === "ufw"
      ? openings.map(ufwCommand)
      : [...Map.groupBy(openings, ({ device }) => device)].flatMap(firewalldCommands);
  return shellScript(["set -e", ...new Set(commands)]);
}

function openingsOf(facts: HostFacts, config: ClusterConfig): Opening[] {
  const { heartbeats, routes } = portsOf(config);
  const ranges = config.machines === undefined ? [] : vmPortsOf(facts);
  const tcp = [[routes], ...ranges.map(({ first, last }) => [first, last])];
  const isReplicating = ranges.some(({ first }) => first === REPLICATION_PORTS.first);
  return facts.interfaces.flatMap(({ name: device, addresses }) =>
    config.rings.flatMap(({ mcastport }, ring): Opening[] => {
      const nodes = config.nodes.flatMap((node) => node.addresses[ring] ?? []);
      const networks = addresses.map(({ address, prefixLength }) => `${address}/${prefixLength}`);
      const own = networks.find((network) => nodes.some((node) => isInNetwork(node, network)));
      if (own === undefined) return [];
      const sources = [own, ...nodes.filter((node) => !isInNetwork(node, own))];
      return [
        ...sources.flatMap((source): Opening[] => [
          { device, source, protocol: "udp", ports: [mcastport] },
          ...tcp.map((ports): Opening => ({ device, source, protocol: "tcp", ports })),
          ...(isReplicating && ring === 0 ? [{ device, source, protocol: "esp" as const, ports: [] }] : []),
        ]),
        { device, source: LINK_LOCAL, protocol: "udp", ports: [heartbeats] },
      ];
    }),
  );
}

function ufwCommand({ source, protocol, ports }: Opening): string {
  const port = protocol === "esp" ? "" : ` port ${ports.join(":")}`;
  const command = `ufw allow from ${source} to any${port} proto ${protocol} comment Quorate`;
  return source === LINK_LOCAL ? `if grep -q ^IPV6=yes /etc/default/ufw; then ${command}; fi` : command;
}

function firewalldCommands([device, openings]: [string, Opening[]]): string {
  const rules = openings.map(({ source, protocol, ports }) => {
    const from = `family=${source.includes(":") ? "ipv6" : "ipv4"} source address=${source}`;
    const what =
      protocol === "esp" ? "protocol value=esp" : `port port=${ports.join("-")} protocol=${protocol}`;
    return `--add-rich-rule='rule ${from} ${what} accept'`;
  });
  return `zone=$(firewall-cmd --get-zone-of-interface=${quotedForShell(device)}) || zone=$(firewall-cmd --get-default-zone)
for lasting in "" --permanent; do firewall-cmd $lasting --zone="$zone" ${rules.join(" ")}; done`;
}
