import type { ErrorCode } from "@quorate/contracts";
import type { Cluster, Finding, Hosts } from "../spec.ts";

/** Finds why the rings of a cluster that has begun cannot be changed now. Every node must be there to take the change. */
export function obstaclesToChange({ config, members }: Cluster, hosts: Hosts): Finding[] {
  return config.nodes.flatMap(({ id, addresses }) => {
    const host = members.find(({ node }) => node === id)?.host ?? null;
    const facts = hosts.get(host ?? "");
    const fatal = (code: ErrorCode, what: string, remedy: string): Finding => ({
      code,
      host,
      what,
      remedy,
      isFatal: true,
    });
    if (facts === undefined)
      return fatal(
        "USAGE",
        `Node ${id} (${addresses[0]}) is not one of the named hosts.`,
        "To change the rings, name all hosts.",
      );
    if (facts.units["quorate"]?.isActive !== true)
      return fatal(
        "STATE_MISSING",
        "does not run Quorate",
        "To change the rings, start it first: systemctl start quorate",
      );
    // With several rings, the node's nats-server needs its port on all addresses.
    const port = config.routePort;
    if (facts.listeners.filter((each) => each.protocol === "tcp" && each.port === port).length > 1)
      return fatal(
        "PORT_TAKEN",
        `has another program on TCP port ${port}`,
        `Find it and stop it: ss -ltnp 'sport = :${port}'`,
      );
    return [];
  });
}
