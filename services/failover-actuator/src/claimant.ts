import { readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { type ClusterConfig, type NodeId, QuorateError, type Reason } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";

export interface Interface {
  name: string;
  mac: string;
}

interface Claim {
  address: string;
  mac: string;
}

export interface KnownMacs {
  /** The interfaces of each host, or null for a host that did not answer. */
  hosts: ReadonlyMap<NodeId, readonly Interface[] | null>;
  /** The entries of this host's ARP table. */
  neighbours: readonly Claim[];
}

/** A host that does not answer within this time is looked up in the ARP table instead. */
const REQUEST_TIMEOUT_MS = 800;
const INTERFACES_MAX = 256;

export function ownInterfaces(): Interface[] {
  return Object.entries(networkInterfaces())
    .flatMap(([name, addresses = []]) => addresses.slice(0, 1).map(({ mac }) => ({ name, mac })))
    .filter(({ mac }) => mac !== "00:00:00:00:00:00")
    .slice(0, INTERFACES_MAX);
}

/**
 * Identifies the computer that claims the cluster address: a host of this cluster, on any interface, or a foreign one.
 */
export function claimantOf({ address, mac }: Claim, nodes: ClusterConfig["nodes"], known: KnownMacs): Reason {
  const reasonOf = (message: string, facts: Reason["facts"]): Reason => ({
    code: "CLAIMANT_KNOWN",
    message,
    facts: { address, mac, ...facts },
  });
  for (const [node, interfaces] of known.hosts) {
    const names = (interfaces ?? []).filter((each) => each.mac === mac).map(({ name }) => name);
    if (names.length === 0) continue;
    const device = names.join(", ");
    return reasonOf(`Node ${node} itself answers for ${address}, on ${device} (${mac}).`, { node, device });
  }
  const at = known.neighbours.find(
    (each) => each.mac === mac && nodes.some((node) => node.addresses.includes(each.address)),
  );
  const node = nodes.find(({ addresses }) => at !== undefined && addresses.includes(at.address))?.id;
  if (node !== undefined)
    return reasonOf(`Node ${node} itself answers for ${address}: ${mac} is where it has ${at?.address}.`, {
      node,
    });
  const silent = [...known.hosts].flatMap(([id, interfaces]) => (interfaces === null ? [id] : []));
  const caveat =
    silent.length === 0 ? "" : ` Not checked, because unreachable: node ${silent.join(", node ")}.`;
  return reasonOf(`${mac}, which answers for ${address}, is not a host of this cluster.${caveat}`, {
    node: null,
    unasked: silent.length === 0 ? null : silent.join(","),
  });
}

/** Identifies the claimant from the interfaces of all hosts and from the kernel's ARP table. */
export async function findClaimant(claim: Claim, { nodes }: ClusterConfig, bus: Bus): Promise<Reason> {
  const hosts = await Promise.all(
    nodes.map(async ({ id }) => {
      if (id === bus.nodeId) return [id, ownInterfaces()] as const;
      try {
        const answer = await bus.request("failover-actuator", "interfaces", id, {}, REQUEST_TIMEOUT_MS);
        return [id, answer.interfaces] as const;
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        return [id, null] as const;
      }
    }),
  );
  return claimantOf(claim, nodes, { hosts: new Map(hosts), neighbours: neighboursIn(neighbourTable()) });
}

function neighbourTable(): string {
  try {
    return readFileSync("/proc/net/arp", "utf8");
  } catch {
    return "";
  }
}

export function neighboursIn(table: string): Claim[] {
  return table.split("\n").flatMap((line) => {
    const [address = "", , , mac = ""] = line.trim().split(/\s+/);
    return /^[\da-f]{2}(?::[\da-f]{2}){5}$/.test(mac) ? [{ address, mac }] : [];
  });
}
