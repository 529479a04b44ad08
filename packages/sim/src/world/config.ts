import { createHash } from "node:crypto";
import {
  type ClusterConfig,
  compareConfigRefs,
  type ConfigRef,
  type Reason,
  type VmsConfig,
  type NodeId,
  quorumOf,
} from "@quorate/contracts";
import type { RevisionTools, StoredRevision } from "@quorate/core-config";
import type { ClusterSetup } from "../options.ts";

/** The cluster address of every simulated cluster, and its network device. */
export const CLUSTER_IP = { address: "10.0.0.100", family: 4, device: "vmbr0", prefixLength: 24 } as const;
const ROUTES = { gateway: "10.0.0.254", routes: [{ to: "10.8.0.0/16", via: "10.0.0.253" }] };
export const SERVICE_PORT = 1500;

/** VM management is always enabled, so that the evaluator renews node leases as often as VM gates need. */
const VMS_CONFIG: VmsConfig = {
  hypervisor: "test:///default",
  migrationPort: 16_509,
  storageSettleMs: 0,
  bootGraceMs: 0,
  shutdownGraceMs: 0,
  memoryPercent: 100,
  vcpuPercent: 100,
  maximumPerNode: null,
  liveMovesPerNode: 1,
  storage: [],
  sharedMounts: [],
  together: [],
  apart: [],
};

const SERVICE_START_LIMIT_MS = 10_000;
const SERVICE_STOP_LIMIT_MS = 2_000;

export type ListedNode = { id: NodeId; prio: number; votes: number; maintenanceUntil?: string | undefined };

/**
 * Writes a configuration in a small grammar that is much faster to parse than cluster.conf. Its lines are `totem TOKEN
 * RINGS TRANSPORT [apart]`, `version N`, `node ID PRIO VOTES [DRAINED_UNTIL]`, `witness ID`, `two_node HEAD_START`, `routes` and, while
 * automation is off, `disarmed UNTIL`.
 */
export function formatConfig(version: number, setup: ClusterSetup, nodes: readonly ListedNode[]): string {
  const lines = nodes
    .toSorted((left, right) => left.id - right.id)
    .map((node) => `node ${node.id} ${node.prio} ${node.votes}`);
  return [
    `totem ${setup.tokenMs} ${setup.rings} ${setup.transport}${setup.addressApart === true ? " apart" : ""}`,
    `version ${version}`,
    ...lines,
    ...(setup.witness === undefined ? [] : [`witness ${setup.witness}`]),
    ...(setup.headStartMs === undefined ? [] : [`two_node ${setup.headStartMs}`]),
    ...(setup.routes === true ? ["routes"] : []),
    "",
  ].join("\n");
}

const configs = new Map<string, ClusterConfig>();
const digests = new Map<string, string>();
const CACHE_LIMIT = 500;

function cached<Value>(known: Map<string, Value>, text: string, make: (text: string) => Value): Value {
  let value = known.get(text);
  if (value === undefined) {
    if (known.size >= CACHE_LIMIT) known.clear();
    value = make(text);
    known.set(text, value);
  }
  return value;
}

/** Parses a configuration text. The result is cached and shared, so it must not be modified. */
export function configOf(text: string): ClusterConfig {
  return cached(configs, text, parse);
}

function parse(text: string): ClusterConfig {
  const nodes: ListedNode[] = [];
  let version = 0;
  let totem = ["1000", "1", "udpu"];
  let disarmedUntil: string | undefined;
  let witness: number | undefined;
  let headStartMs: number | undefined;
  let hasRoutes = false;
  for (const line of text.split("\n")) {
    const [keyword, ...rest] = line.split(" ");
    if (keyword === "totem") totem = rest;
    else if (keyword === "version") version = Number(rest[0]);
    else if (keyword === "disarmed") disarmedUntil = rest[0];
    else if (keyword === "witness") witness = Number(rest[0]);
    else if (keyword === "two_node") headStartMs = Number(rest[0]);
    else if (keyword === "routes") hasRoutes = true;
    else if (keyword === "node")
      nodes.push({
        id: Number(rest[0]),
        prio: Number(rest[1]),
        votes: Number(rest[2]),
        ...(rest[3] !== undefined && { maintenanceUntil: rest[3] }),
      });
    else if (line !== "") throw new Error(`the simulator's own document is broken: ${line}`);
  }
  nodes.sort((left, right) => left.id - right.id);
  const totalVotes = nodes.reduce((sum, node) => sum + node.votes, witness === undefined ? 0 : 1);
  const rings = Array.from({ length: Number(totem[1]) }, (_, ring) => ring);
  return {
    clusterName: "sim",
    configVersion: version,
    tokenMs: Number(totem[0]),
    transport: totem[2] === "udp" ? "udp" : "udpu",
    rings: rings
      .filter((ring) => ring > 0 || totem[3] !== "apart")
      .map((ring) => ({ ring, mcastport: 5405 + 2 * ring, ttl: 1 })),
    totalVotes,
    quorumVotes: headStartMs === undefined ? quorumOf(totalVotes) : 1,
    ihttpdPorts: [SERVICE_PORT],
    nodes: nodes.map((node) => ({
      ...node,
      addresses: rings.map((ring) => `10.${ring}.0.${node.id}`),
      replication: true,
    })),
    ...(witness === undefined ? {} : { witness: { id: witness, address: "192.0.2.9", port: 5409, key: "" } }),
    ...(headStartMs === undefined ? {} : { twoNode: { headStartMs } }),
    clusterIps: [{ ...CLUSTER_IP, ...(hasRoutes ? ROUTES : {}) }],
    machines: VMS_CONFIG,
    managedService: {
      kind: "unit",
      unit: "vmmgr.service",
      startTimeoutMs: SERVICE_START_LIMIT_MS,
      stopTimeoutMs: SERVICE_STOP_LIMIT_MS,
    },
    routePort: 7423,
    ...(disarmedUntil === undefined ? {} : { disarmedUntil }),
    notHonoured: [],
  };
}

function digestOf(text: string): string {
  return cached(digests, text, (each) => createHash("sha256").update(each).digest("hex"));
}

/** Returns the text with the line of one node replaced, or removed if `node` is null. */
export function withNode(text: string, id: NodeId, node: ListedNode | null): string {
  const otherLines = text.split("\n").filter((line) => line !== "" && !line.startsWith(`node ${id} `));
  if (node !== null)
    otherLines.push(`node ${id} ${node.prio} ${node.votes} ${node.maintenanceUntil ?? ""}`.trimEnd());
  return [...otherLines, ""].join("\n");
}

/** Returns the text with a different token. */
export function withToken(text: string, tokenMs: number): string {
  return text.replace(/^totem \d+/m, `totem ${tokenMs}`);
}

/** Returns the text with automation disarmed until the given time, or armed if `until` is null. */
export function withDisarmed(text: string, until: string | null): string {
  const otherLines = text.split("\n").filter((line) => line !== "" && !line.startsWith("disarmed "));
  return [...otherLines, ...(until === null ? [] : [`disarmed ${until}`]), ""].join("\n");
}

export const documentTools: RevisionTools = {
  digest: digestOf,
  read: (text) => ({ ok: true, config: configOf(text) }),
  withVersion: (text, version) => ({ ok: true, text: text.replace(/^version .*$/m, `version ${version}`) }),
  swapPrioWithHighest: (text, id) => {
    const { nodes } = configOf(text);
    const own = nodes.find((node) => node.id === id);
    const first = nodes.toSorted((left, right) => right.prio - left.prio || left.id - right.id)[0];
    if (own === undefined || first === undefined)
      return { ok: false, reason: { code: "NODE_UNKNOWN", message: `no node ${id}` } };
    if (first.id === id) return { ok: true, text };
    const prio = first.prio === own.prio ? own.prio + 1 : first.prio;
    const lowered = withNode(text, first.id, { ...first, prio: own.prio });
    return { ok: true, text: withNode(lowered, id, { ...own, prio }) };
  },
};

export function refOf(term: number, text: string): ConfigRef {
  return { term, version: configOf(text).configVersion, digest: digestOf(text) };
}

/** The config revision that `quorate init` writes. */
export function firstRevision(text: string): StoredRevision {
  const reason: Reason = { code: "INIT", message: "Written by `quorate init`." };
  return { ref: refOf(0, text), text, from: null, reason, stickinessDue: false };
}

/** The newest revision on the disks of these hosts. `hosts` must not be empty. */
export function newestRevision(hosts: readonly { disk: { revision: StoredRevision } }[]): StoredRevision {
  return hosts
    .map((host) => host.disk.revision)
    .reduce((newest, revision) => (compareConfigRefs(revision.ref, newest.ref) > 0 ? revision : newest));
}
