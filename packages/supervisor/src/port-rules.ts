/**
 * Limits how often strangers and local users may connect to the nats-server, on which every lease depends. The server
 * counts a client against its limit before the login, and has no limit for routes (ADR 99). The health ports of the
 * processes that renew leases are limited too, because a flood would use up their share of real-time scheduling.
 *
 * A user who takes the port of the bus, the routes or the console while its process restarts cannot answer on it.
 */
import type { ClusterConfig } from "@quorate/contracts";
import { healthPortOf, type Users } from "@quorate/runtime";
import { RENEWING_SERVICES } from "./programs.ts";
import { serverUsers } from "./users.ts";

export const TABLE = "inet quorate_ports";
export const REMOVAL = `table ${TABLE}\ndelete table ${TABLE}\n`;
/** The server ends a connection without a login after at most 5 s, so each rule lets at most 70 of them wait. */
const OVER_LIMIT = "limit rate over 10/second burst 20 packets drop";
const HEALTH_OVER_LIMIT = "limit rate over 50/second burst 100 packets drop";
const SYN = "tcp flags & (syn | ack) == syn";

export interface NodePorts {
  readonly config: Pick<ClusterConfig, "routePort" | "nodes" | "clusterIps" | "managedService">;
  readonly busPort: number;
  readonly healthBase: number;
  readonly users: Users | undefined;
}

/** The nodes themselves are never limited, so a flood cannot keep them from connecting. */
export function portRules({ config, busPort, healthBase, users }: NodePorts): string {
  const addresses = config.nodes.flatMap((node) => node.addresses.map((each) => each.split("%")[0] ?? ""));
  const nodes = (...fields: ("saddr" | "daddr")[]) =>
    ["ip", "ip6"].flatMap((family) => {
      const own = new Set(addresses.filter((address) => address.includes(":") === (family === "ip6")));
      const matches = fields.map((field) => `${family} ${field} { ${[...own].join(", ")} }`);
      return own.size === 0 ? [] : [matches.join(" ")];
    });
  const noneOf = (...uids: (number | undefined)[]) =>
    `meta skuid != { ${[...new Set([0, ...uids.flatMap((uid) => uid ?? [])])].join(", ")} }`;
  const notServer = noneOf(...serverUsers());
  const otherUser = noneOf(...serverUsers(), users?.membership.uid);
  const route = `tcp dport ${config.routePort} ${SYN}`;
  const healthPorts = RENEWING_SERVICES.map((service) => healthPortOf(service, healthBase)).join(", ");
  const fromConsole = `tcp sport ${healthPortOf("journal", healthBase)} ip saddr 127.0.0.1`;
  const chains = {
    input: [...nodes("saddr", "daddr").map((both) => `${route} ${both} accept`), `${route} ${OVER_LIMIT}`],
    output: [
      `tcp dport ${busPort} ${SYN} ip daddr 127.0.0.1 ${otherUser} ${OVER_LIMIT}`,
      `tcp dport { ${healthPorts} } ${SYN} ip daddr 127.0.0.1 ${otherUser} ${HEALTH_OVER_LIMIT}`,
      // Local users, and guests behind NAT, reach other nodes with this node's address.
      ...nodes("daddr").map((node) => `${route} ${node} ${otherUser} ${OVER_LIMIT}`),
      `tcp sport ${busPort} ip saddr 127.0.0.1 ${notServer} drop`,
      ...nodes("saddr").map((node) => `tcp sport ${config.routePort} ${node} ${notServer} drop`),
      // An HTTP client sends its token first, so the handshake itself must fail, even one with a SYN cookie and no user.
      `${fromConsole} meta skuid 0 accept`,
      `${fromConsole} tcp flags & syn == syn drop`,
    ],
    forward: nodes("daddr").map((node) => `${route} ${node} ${OVER_LIMIT}`),
  };
  const body = Object.entries(chains).flatMap(([hook, rules]) => [
    `chain ${hook} {`,
    `type filter hook ${hook} priority filter; policy accept;`,
    ...rules,
    "}",
  ]);
  return `${REMOVAL}table ${TABLE} {\n${body.join("\n")}\n}\n`;
}
