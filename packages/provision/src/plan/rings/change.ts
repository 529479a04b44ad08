/** Changes a cluster's configuration so that its rings beyond ring 0 are exactly the wanted networks. */
import type { ClusterConfig, ErrorCode, NodeId } from "@quorate/contracts";
import { isInNetwork } from "@quorate/contracts/addresses";
import {
  addToRing,
  formatDiagnostic,
  type ReadConfig,
  readClusterConfig,
  type ReadOptions,
  removeRing,
} from "@quorate/corosync-conf";
import { ownAddresses } from "../network.ts";
import { portsOf } from "../ports.ts";
import type { Cluster, Finding, Hosts } from "../spec.ts";
import { RINGS_MAX } from "./unused.ts";

export interface RingChange {
  /** Null if there is a fatal finding. */
  changed: Pick<Cluster, "document" | "config"> | null;
  findings: Finding[];
}

/** Rings that stay keep their order and their addresses. `wanted` may include the network of ring 0. */
export function changeRings(
  current: ReadConfig & ReadOptions & Pick<Cluster, "members">,
  wanted: readonly string[],
  hosts: Hosts,
): RingChange {
  const { config, members, resolveName } = current;
  const carries = (network: string, ring: number) =>
    config.nodes.some((node) => isInNetwork(node.addresses[ring] ?? "", network));
  const further = config.rings
    .slice(1)
    .map(({ ring }) => ({ ring, network: wanted.find((each) => carries(each, ring)) }));
  const networks = [
    ...further.flatMap(({ network }) => network ?? []),
    ...wanted.filter((network) => !config.rings.some(({ ring }) => carries(network, ring))),
  ];
  if (networks.length >= RINGS_MAX)
    return refusal("USAGE", `A cluster has at most ${RINGS_MAX} rings.`, "Name fewer networks.");
  const removed = further.flatMap(({ ring, network }) => (network === undefined ? ring : []));
  let document = removed.reduceRight(removeRing, current.document);
  const listed = new Map(
    config.nodes.map(({ id, addresses }) => [id, addresses.filter((_, ring) => !removed.includes(ring))]),
  );
  const findings: Finding[] = [];
  for (const [index, network] of networks.entries()) {
    const ring = index + 1;
    const added = new Map<NodeId, string>();
    // A node's rings have no gaps, so a host that lacks one gets no later one.
    for (const { host, node } of members.filter((each) => listed.get(each.node)?.length === ring)) {
      const address = addressIn(network, host, hosts, config);
      if (address === undefined) findings.push(lackNote(host, network));
      else {
        added.set(node, address);
        listed.get(node)?.push(address);
      }
    }
    const addresses = [...listed.values()].flatMap((each) => each[ring] ?? []);
    if (addresses.length < Math.min(2, listed.size))
      return refusal(
        "ADDRESS_MISSING",
        `Too few hosts have an address of their own in ${network}${ring === 1 ? "" : " and in the networks before it"}.`,
        "Name a network that the hosts share. To list a host's networks: ip -brief address",
      );
    if (new Set(addresses).size < addresses.length)
      return refusal(
        "ADDRESS_IN_USE",
        `Several hosts have the same address in ${network}, as on a private bridge.`,
        "Name a network that connects the hosts.",
      );
    document = addToRing(document, ring, added, portsOf(config).heartbeats);
  }
  const read = readClusterConfig(document.text, "the changed configuration", { resolveName });
  if (read.ok && read.config.rings.length === networks.length + 1)
    return { changed: { document: document.text, config: read.config }, findings };
  const why = read.ok ? "ring7_addr is in use" : read.diagnostics.map(formatDiagnostic).join("; ");
  return refusal(
    "CONFIG_INVALID",
    `The node list cannot take these rings: ${why}.`,
    "Edit the file: networks.md in the manual",
  );
}

function addressIn(network: string, host: string, hosts: Hosts, config: ClusterConfig): string | undefined {
  const facts = hosts.get(host);
  const own = facts === undefined ? [] : ownAddresses(facts, config);
  return own.find(({ address }) => isInNetwork(address, network))?.address;
}

function lackNote(host: string, network: string): Finding {
  const remedy = "Without that ring it is cut off sooner than the others: networks.md in the manual";
  return {
    code: "ADDRESS_MISSING",
    host,
    what: `has no address of its own in ${network}`,
    remedy,
    isFatal: false,
  };
}

function refusal(code: ErrorCode, what: string, remedy: string): RingChange {
  return { changed: null, findings: [{ code, host: null, what, remedy, isFatal: true }] };
}
