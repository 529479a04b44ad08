/** Reads `gateway` and the sections `route` of a `cluster_ip`. */
import type { ClusterConfig, ClusterIp, Probe } from "@quorate/contracts";
import { isInNetwork } from "@quorate/contracts/addresses";
import { type ConfSection, sectionsNamed } from "../syntax/document.ts";
import type { Findings } from "./findings.ts";
import { TypedSection } from "./typed-section.ts";

/** The master lists its routes every second, and adds them one by one after a failover. */
const ROUTES_MAX = 64;

/** An address or network that the cluster itself must reach, and what it is, as in `the witness`. */
export interface OwnDestination {
  readonly address: string;
  readonly whose: string;
}

export function ownDestinations({
  witness,
  machines,
}: Pick<ClusterConfig, "witness" | "machines">): OwnDestination[] {
  const storage = [
    ...(machines?.storage ?? []).map(({ address }) => address),
    ...(machines?.storageNetworks ?? []).map(({ network }) => network),
  ];
  return [
    ...(witness === undefined ? [] : [{ address: witness.address, whose: "the witness" }]),
    ...storage.map((address) => ({ address, whose: "the storage of VMs" })),
    ...(machines?.rules ?? []).flatMap(({ vm, probe }) =>
      hostsOf(probe).map((address) => ({ address, whose: `which the probe of ${vm} checks` })),
    ),
  ];
}

function hostsOf(probe: Probe | undefined): string[] {
  if (probe === undefined || probe.kind === "agent") return [];
  return [probe.kind === "tcp" ? probe.host : new URL(probe.url).hostname.replace(/^\[(.*)\]$/, "$1")];
}

/** Reads the routes of all cluster addresses, which share the master's main table. */
export class RouteReader {
  readonly #findings: Findings;
  readonly #destinations: readonly OwnDestination[];
  /** The line of each route so far, by family and destination. */
  readonly #lines = new Map<string, number>();

  constructor(findings: Findings, destinations: readonly OwnDestination[]) {
    this.#findings = findings;
    this.#destinations = destinations;
  }

  /** `typed` has the keys of `section`. A gateway must not be one of `clusterAddresses`, which a master may have. */
  read(
    section: ConfSection,
    typed: TypedSection,
    ip: ClusterIp,
    clusterAddresses: ReadonlySet<string>,
  ): Pick<ClusterIp, "gateway" | "routes"> {
    const gateway = this.#readGateway(typed, "gateway", ip, clusterAddresses);
    const routes = sectionsNamed(section, "route").flatMap((part) => {
      const route = new TypedSection("cluster_ip.route", [part], this.#findings, part);
      const to = this.#readDestination(route, ip);
      if (!route.isWritten("via") && !typed.isWritten("gateway"))
        this.#findings.error(part, "the route has no gateway", "add via: with the address of the router");
      const via = this.#readGateway(route, "via", ip, clusterAddresses) ?? gateway;
      return to === undefined || via === undefined ? [] : { to, via };
    });
    return { ...(gateway === undefined ? {} : { gateway }), ...(routes.length === 0 ? {} : { routes }) };
  }

  #readGateway(
    typed: TypedSection,
    key: string,
    ip: ClusterIp,
    clusterAddresses: ReadonlySet<string>,
  ): string | undefined {
    const gateway = typed.string(key)?.value;
    if (gateway === undefined) return undefined;
    const remedy = `write the IPv${ip.family} address of a router on ${ip.device}`;
    const refuse = (why: string) =>
      this.#findings.error(typed.positionOf(key), `the gateway ${gateway} ${why}`, remedy);
    if (familyOf(gateway) !== ip.family) refuse(`is not of the same family as ${ip.address}`);
    else if (clusterAddresses.has(gateway))
      refuse("is an address of this cluster, which the master may have");
    return gateway;
  }

  #readDestination(route: TypedSection, ip: ClusterIp): string | undefined {
    const refuse = (what: string, remedy: string) =>
      this.#findings.error(route.positionOf("to"), what, remedy);
    if (!route.isWritten("to")) refuse("the route has no destination", "add to: with a network, or default");
    const written = route.string("to")?.value;
    if (written === undefined) return undefined;
    const to = written.endsWith("/0") ? "default" : written;
    const earlier = this.#lines.get(`${ip.family} ${to}`);
    const own = this.#destinations.find(({ address }) => to !== "default" && overlaps(address, to));
    if (written !== "default" && familyOf(written) !== ip.family) {
      refuse(
        `${written} is not of the same family as ${ip.address}`,
        `move the route to a cluster_ip with an IPv${familyOf(written)} address`,
      );
    } else if (earlier !== undefined) {
      refuse(`there is already a route to ${to} (line ${earlier})`, "delete one of them");
    } else if (own !== undefined) {
      refuse(
        `the route to ${to} covers ${own.address}, ${own.whose}, and connections to it would break whenever ${ip.address} moves`,
        "write smaller networks that leave it out, each in a route of its own",
      );
    } else if (this.#lines.size === ROUTES_MAX) {
      refuse(`there are more than ${ROUTES_MAX} routes`, "combine them into larger networks");
    }
    this.#lines.set(`${ip.family} ${to}`, earlier ?? route.position.line);
    return to;
  }
}

function familyOf(text: string): 4 | 6 {
  return text.includes(":") ? 6 : 4;
}

/** `other` is an address or a network. */
function overlaps(other: string, network: string): boolean {
  const baseOf = (text: string) => text.replace(/\/.*/, "");
  return isInNetwork(baseOf(other), network) || (other.includes("/") && isInNetwork(baseOf(network), other));
}
