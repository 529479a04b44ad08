/**
 * Determines the cluster that the hosts should form: the one that they have already started, or else a new one from the
 * user's spec.
 */
import type { ClusterConfig } from "@quorate/contracts";
import {
  formatDiagnostic,
  hostsResolver,
  parseDocument,
  printDocument,
  readClusterConfig,
  refusalError,
  revisionDigest,
  setHostKeys,
} from "@quorate/corosync-conf";
import { adoptFile } from "./adopt.ts";
import type { HostFacts } from "./inspect/facts.ts";
import { findingsOf } from "./preflight.ts";
import { attachmentsOf } from "./network.ts";
import { DEFAULT_CLUSTER_PORTS } from "./ports.ts";
import { changeRings } from "./rings/change.ts";
import { obstaclesToChange } from "./rings/obstacles.ts";
import { hasLibvirt, withVmsSection } from "./vm-management.ts";
import type { Cluster, Finding, Hosts, ClusterSpec } from "./spec.ts";

const TOKEN_MS = 1000;
const FILE = "cluster.conf";

export interface SpecEvaluation {
  /** Null if there is a fatal finding. */
  cluster: Cluster | null;
  findings: Finding[];
}

export function evaluateSpec(spec: ClusterSpec, hosts: Hosts): SpecEvaluation {
  const findings = findingsOf(spec, hosts);
  if (findings.some(({ isFatal }) => isFatal)) return { cluster: null, findings };
  const used = spec.hosts.find(({ name }) => hosts.get(name)?.memory.kind === "used");
  if (used !== undefined) {
    const begun = begunCluster(spec, hosts, used.name);
    if (!("cluster" in begun)) return { cluster: null, findings: [...findings, begun] };
    // The preflight checks count only the named hosts, so they cannot know of a witness or of power devices.
    const { witness, twoNode } = begun.cluster.config;
    const hasThirdVote = witness !== undefined || twoNode !== undefined;
    return withRings(
      begun.cluster,
      spec,
      hosts,
      findings.filter(({ code }) => !(hasThirdVote && code === "NOT_QUORATE")),
    );
  }
  const made = spec.file === null ? newCluster(spec, hosts) : adoptFile(spec.file, spec, hosts);
  return Array.isArray(made)
    ? { cluster: null, findings: [...findings, ...made] }
    : withRings(withOwnKeys(withVmManagement(made, hosts), hosts), spec, hosts, findings);
}

function withRings(
  cluster: Cluster,
  { rings }: ClusterSpec,
  hosts: Hosts,
  earlier: Finding[],
): SpecEvaluation {
  if (rings === null) return { cluster, findings: earlier };
  const { document, config, members, hasBegun } = cluster;
  const resolveName = hostsResolver(hosts.get(members[0]?.host ?? "")?.hostsFile ?? "");
  const read = readClusterConfig(document, FILE, { resolveName });
  if (!read.ok) throw refusalError(read);
  const { changed, findings: found } = changeRings({ ...read, resolveName, members }, rings, hosts);
  if (changed?.document === document) return { cluster, findings: [...earlier, ...found] };
  const obstacles = hasBegun ? obstaclesToChange(cluster, hosts) : [];
  const findings = [...earlier, ...(obstacles.length > 0 ? obstacles : found)];
  if (changed === null || obstacles.length > 0) return { cluster: null, findings };
  const replacing = hasBegun ? { replaces: { digest: revisionDigest(document), config } } : {};
  return { cluster: { ...cluster, ...changed, ...replacing }, findings };
}

function withVmManagement(cluster: Cluster, hosts: Hosts): Cluster {
  if (cluster.config.machines !== undefined || ![...hosts.values()].some(hasLibvirt)) return cluster;
  const document = withVmsSection(cluster.document);
  return { ...cluster, document, config: configOf(document) };
}

/** Adds the host keys that exist so far. A host without one generates it before any configuration is written. */
function withOwnKeys(cluster: Cluster, hosts: Hosts): Cluster {
  const parsed = parseDocument(cluster.document, FILE);
  if (!parsed.ok) return cluster;
  const nodes = cluster.members.map(({ host, node }) => {
    const key = hosts.get(host)?.hostKeys.findLast((each) => each.node === node)?.key;
    return { id: node, keys: key === undefined ? null : [key] };
  });
  const edited = nodes.reduce((text, { id, keys }) => setHostKeys(text, id, keys), parsed.document);
  const document = printDocument(edited);
  return { ...cluster, document, config: configOf(document) };
}

function newCluster(spec: ClusterSpec, hosts: Hosts): Cluster {
  const attachments = attachmentsOf(spec, hosts);
  const { heartbeats, routes } = spec.clusterPorts;
  const hasOtherPorts = heartbeats !== DEFAULT_CLUSTER_PORTS.heartbeats;
  const members = spec.hosts.map(({ name, isVoter }, index) => {
    const facts = hosts.get(name);
    const attachment = attachments?.[index];
    return {
      host: name,
      isVoter,
      facts,
      place: attachment,
      node: index + 1,
      address: attachment?.address ?? "",
    };
  });
  const leader = members.find(({ isVoter }) => !isVoter)?.place;
  const names = members.map(({ facts }) => facts?.hostName ?? "");
  const document = [
    section(
      "totem",
      [
        ["version", 2],
        ["cluster_name", spec.clusterName],
        ["config_version", 1],
        ["transport", "udpu"],
        ["token", spec.tokenMs ?? TOKEN_MS],
      ],
      "",
      hasOtherPorts
        ? section(
            "interface",
            [
              ["ringnumber", 0],
              ["mcastport", heartbeats],
            ],
            "\t",
          )
        : "",
    ),
    hasOtherPorts ? section("bus", [["route_port", routes]]) : "",
    spec.address === null
      ? ""
      : section("cluster_ip", [
          ["address", spec.address],
          ["CloudIpDev", leader?.device ?? ""],
          ["CloudMask", spec.prefixLength ?? leader?.prefixLength ?? ""],
        ]),
    spec.ports.length === 0
      ? ""
      : section("ihttpd", [
          ["count", spec.ports.length],
          ...spec.ports.map((port, index): [string, number] => [`port${index}`, port]),
        ]),
    spec.service === null ? "" : section("managed_service", [["unit", spec.service]]),
    "nodelist {\n",
    ...members.map(({ node, address, isVoter }, index) =>
      section(
        "node",
        [
          ["ring0_addr", address],
          ["nodeid", node],
          ...(isUnique(names, index) ? [["name", names[index] ?? ""] as [string, string]] : []),
          ["prio", isVoter ? 0 : 100 - index],
        ],
        "\t",
      ),
    ),
    "}\n",
  ].join("");
  return { document, config: configOf(document), members, hasBegun: false };
}

function isUnique(names: readonly string[], index: number): boolean {
  const name = names[index] ?? "";
  return /^[\w.-]+$/.test(name) && names.filter((each) => each === name).length === 1;
}

function section(
  name: string,
  keys: readonly (readonly [string, string | number])[],
  indent = "",
  subsections = "",
): string {
  const lines = keys.map(([key, value]) => `${indent}\t${key}: ${value}\n`);
  return `${indent}${name} {\n${lines.join("")}${subsections}${indent}}\n`;
}

function configOf(document: string): ClusterConfig {
  const read = readClusterConfig(document, FILE);
  if (read.ok) return read.config;
  throw new Error(`an own document is refused: ${read.diagnostics.map(formatDiagnostic).join("; ")}`);
}

/**
 * Reads the cluster from the running configuration of the host `first`. Returns a finding if the hosts or the spec do
 * not match it.
 */
function begunCluster(spec: ClusterSpec, hosts: Hosts, first: string): { cluster: Cluster } | Finding {
  const known = hosts.get(first);
  const document = known?.memory.document ?? null;
  const read =
    document === null
      ? null
      : readClusterConfig(document, FILE, { resolveName: hostsResolver(known?.hostsFile ?? "") });
  const unsafe = (host: string, what: string, remedy: string): Finding => {
    return { code: "UNSAFE", host, what, remedy, isFatal: true };
  };
  if (document === null || read?.ok !== true) {
    return unsafe(
      first,
      "has been a node of a cluster, but its configuration cannot be read",
      `${REMOVE} To look at it first: quorate status`,
    );
  }
  const { config } = read;
  const members = [];
  for (const { name } of spec.hosts) {
    const facts = hosts.get(name);
    const node = config.nodes.find(({ id }) => id === facts?.memory.node);
    if (facts === undefined || node === undefined || facts.clusterMark !== known?.clusterMark)
      return strangerIn(config, first, name, facts);
    members.push({ host: name, node: node.id, address: node.addresses[0] ?? "" });
  }
  const addresses = config.clusterIps.map(({ address }) => address);
  if (spec.address !== null && !addresses.includes(spec.address)) {
    return unsafe(
      first,
      `is in the cluster ${config.clusterName} already, ${addresses.length === 0 ? "which has no address (section cluster_ip)" : `whose address is ${addresses.join(", ")}`}`,
      "To change that cluster: quorate config show > FILE, edit the file, quorate config apply FILE.",
    );
  }
  return { cluster: { document, config, members, hasBegun: true } };
}

const REMOVE =
  "If it is to leave that cluster, on another host of that: quorate node remove NODE. If nothing else is left of it, on the host: " +
  "systemctl disable --now quorate; rm -r /var/lib/quorate /etc/quorate.";

function strangerIn(
  config: ClusterConfig,
  first: string,
  name: string,
  facts: HostFacts | undefined,
): Finding {
  const own = facts?.interfaces.flatMap(({ addresses }) => addresses.map(({ address }) => address)) ?? [];
  const listed = config.nodes.find(({ addresses }) => addresses.some((address) => own.includes(address)));
  const finding = { code: "UNSAFE", isFatal: true } as const;
  if (facts?.memory.kind === "used") {
    return {
      ...finding,
      host: name,
      what: `is a node of another cluster than ${first}`,
      remedy: REMOVE,
    };
  }
  if (listed !== undefined) {
    return {
      ...finding,
      host: name,
      what: `is node ${listed.id} of the cluster ${config.clusterName} and has no state: its disk was replaced, or emptied`,
      remedy: `It may have voted, so it is no new node. On ${first}: quorate node add ${name}`,
    };
  }
  return {
    ...finding,
    host: name,
    what: `is not in the cluster ${config.clusterName}, to which ${first} belongs`,
    remedy: `To add it, on ${first}: quorate node add ${name}. To make a new cluster with ${first}: ${REMOVE}`,
  };
}
