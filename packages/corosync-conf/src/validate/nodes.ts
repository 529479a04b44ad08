import type { NodeConfig } from "@quorate/contracts";
import { isLoopback, parseAddress, unusableReason } from "@quorate/contracts/addresses";
import type { Position } from "../diagnostic.ts";
import type { ConfSection } from "../syntax/document.ts";
import { lastKey, sectionsNamed } from "../syntax/document.ts";
import type { Findings } from "./findings.ts";
import { interfaceSections, linksOf, memberEntries, membersOf, nodeSections } from "../members.ts";
import { TypedSection, valuePosition } from "./typed-section.ts";

interface AddressPosition extends Position {
  readonly key: string;
}

/** A node together with the file positions that later diagnostics refer to. */
export interface LocatedNode {
  readonly config: NodeConfig;
  readonly position: Position;
  /** The position and key of each address, by ring. */
  readonly addressPositions: readonly AddressPosition[];
  /** Whether the file sets `prio` explicitly. */
  readonly hasPrio: boolean;
}

export interface NodeDefaults {
  readonly votes: number;
  readonly resolveName: ((name: string) => string | undefined) | undefined;
}

/** Reads the nodes from the nodelist, or else from corosync 1's members, sorted by id. Invalid nodes are left out. */
export function readNodes(root: ConfSection, defaults: NodeDefaults, findings: Findings): LocatedNode[] {
  const sections = nodeSections(root);
  const [nodelist, ...others] = sectionsNamed(root, "nodelist");
  for (const other of others) {
    const what = `there is already a nodelist, in line ${nodelist?.line}; corosync would merge the two`;
    findings.error(other, what, "put all nodes into one");
  }
  if (sections.length === 0) return readMembers(root, defaults, findings);
  for (const section of interfaceSections(root)) {
    for (const entry of memberEntries(section)) {
      findings.note(entry, `"memberaddr" has no effect`, "the nodes are those of the nodelist");
    }
  }
  const nodes: LocatedNode[] = [];
  const links = linksOf(root);
  for (const section of sections) {
    const node = readNode(section, links, defaults, findings);
    if (node !== undefined) nodes.push(node);
  }
  checkIds(nodes, findings);
  checkAddresses(nodes, links, findings);
  checkNames(nodes, findings);
  if (isNodelistRead(root, nodes)) checkSomeoneMayLead(nodes, findings);
  checkPrios(nodes, findings);
  checkSize(nodes, findings);
  return nodes.sort((a, b) => a.config.id - b.config.id);
}

/** Returns whether every listed node is valid. Checks that count nodes or votes would report false errors otherwise. */
export function isNodelistRead(root: ConfSection, nodes: readonly LocatedNode[]): boolean {
  const sections = nodeSections(root);
  return sections.length === 0 || sections.length === nodes.length;
}

function readNode(
  section: ConfSection,
  links: readonly number[],
  defaults: NodeDefaults,
  findings: Findings,
): LocatedNode | undefined {
  const typed = new TypedSection("nodelist.node", [section], findings, section);
  const id = typed.integer("nodeid");
  if (!typed.isWritten("nodeid")) reportMissingId(section, findings);
  const addresses: string[] = [];
  const addressPositions: AddressPosition[] = [];
  if (!typed.isWritten("ring0_addr")) {
    findings.error(
      section,
      "the node has no ring0_addr",
      "add ring0_addr: with the address at which the other nodes reach it",
    );
  }
  for (const [ring, link] of links.entries()) {
    const key = `ring${link}_addr`;
    const given = typed.string(key);
    if (given?.position === undefined) continue;
    const before = `ring${links[ring - 1]}_addr`;
    if (ring > 0 && !typed.isWritten(before) && typed.isWritten("ring0_addr")) {
      const what = `the node has ${key} but no ${before}, which other nodes have`;
      findings.error(given.position, what, "give all nodes the same rings, with the same numbers");
    }
    const address = resolved(given.value, key, given.position, defaults, findings);
    if (address === undefined) continue;
    addresses.push(address);
    addressPositions.push({ ...given.position, key });
  }
  if (id === undefined || addresses.length === 0) return undefined;
  const name = typed.string("name");
  const maintenance = typed.string("maintenance_until");
  const keys = typed.string("host_key");
  return {
    config: {
      id: id.value,
      addresses,
      ...(name === undefined ? {} : { name: name.value }),
      prio: typed.integerOrDefault("prio").value,
      replication: typed.booleanOrDefault("replication").value,
      ...(maintenance === undefined ? {} : { maintenanceUntil: maintenance.value }),
      votes: typed.integer("quorum_votes")?.value ?? defaults.votes,
      ...(keys === undefined ? {} : { keys: keys.value.split(" ") }),
    },
    position: typed.positionOf("nodeid"),
    addressPositions,
    hasPrio: typed.isWritten("prio"),
  };
}

function reportMissingId(section: ConfSection, findings: Findings): void {
  const address = parseAddress(lastKey(section, "ring0_addr")?.value ?? "");
  const derived =
    address?.family === 4
      ? `, for instance ${Number.parseInt(address.bits, 2)} (what corosync derives from its address)`
      : "";
  findings.error(
    section,
    "the node has no nodeid",
    `add nodeid: with a unique number, the same in every copy of this file${derived}`,
  );
}

function resolved(
  text: string,
  key: string,
  position: Position,
  defaults: NodeDefaults,
  findings: Findings,
): string | undefined {
  if (parseAddress(text) !== undefined) return text;
  const found = parseAddress(defaults.resolveName?.(text) ?? "");
  if (found !== undefined && unusableReason(found) === undefined) return found.text;
  findings.error(
    position,
    `"${key}" is the name "${text}", which has no address in /etc/hosts that other nodes can reach`,
    "write the address, or add the name to /etc/hosts on every node (not for 127.0.1.1); DNS is not used",
  );
  return undefined;
}

/** Reads the nodes of a corosync 1 file, which has member addresses and no nodelist. */
function readMembers(root: ConfSection, defaults: NodeDefaults, findings: Findings): LocatedNode[] {
  const members = membersOf(root);
  const entries = interfaceSections(root).flatMap(memberEntries);
  const taken = new Set(members.map((member) => member.entry));
  for (const entry of entries) {
    if (taken.has(entry)) continue;
    const what =
      parseAddress(entry.value)?.family === 6
        ? "a member with an IPv6 address has no node id"
        : "this member has no matching node";
    findings.error(entry, what, "write a nodelist with ring0_addr, ring1_addr and nodeid of each node");
  }
  if (entries.length === 0) {
    const position = sectionsNamed(root, "nodelist")[0] ?? { line: 1, column: 1 };
    const remedy =
      "list every node, as in: nodelist { / node { / nodeid: 1 / ring0_addr: 10.0.0.1 / } / } on lines of their own";
    findings.error(position, "the file names no node", remedy);
  }
  const nodes: LocatedNode[] = members.map(({ entry, address, nodeId }) => ({
    config: {
      id: nodeId,
      addresses: [address],
      prio: 1,
      replication: true,
      votes: defaults.votes,
    },
    position: valuePosition(entry),
    addressPositions: [{ ...valuePosition(entry), key: entry.key }],
    hasPrio: false,
  }));
  const [first] = members;
  if (first !== undefined) {
    const what = `there is no nodelist; the nodes are the members, with ids from their addresses (${first.address} is node ${first.nodeId})`;
    findings.warning(first.entry, what, "write a nodelist to choose their ids, priorities and votes");
  }
  checkAddresses(nodes, [0], findings);
  return nodes.sort((a, b) => a.config.id - b.config.id);
}

function checkIds(nodes: readonly LocatedNode[], findings: Findings): void {
  const seen = new Map<number, LocatedNode>();
  for (const node of nodes) {
    const earlier = seen.get(node.config.id);
    if (earlier === undefined) seen.set(node.config.id, node);
    else {
      const what = `nodeid ${node.config.id} is already in line ${earlier.position.line}`;
      findings.error(node.position, what, "give each node its own number");
    }
  }
}

function checkAddresses(nodes: readonly LocatedNode[], links: readonly number[], findings: Findings): void {
  const seen = new Map<string, Position>();
  for (const node of nodes) {
    for (const [ring, address] of node.config.addresses.entries()) {
      const position = node.addressPositions[ring] ?? node.position;
      const earlier = seen.get(address);
      if (earlier === undefined) seen.set(address, position);
      else
        findings.error(
          position,
          `the address ${address} is already in line ${earlier.line}`,
          "give each node its own address on each ring",
        );
      checkFamily(nodes, ring, address, position, findings);
    }
  }
  const onLoopback = nodes.find(({ config }) => config.addresses.some(isLoopbackText));
  if (nodes.length > 1 && onLoopback !== undefined) {
    findings.warning(
      onLoopback.position,
      `node ${onLoopback.config.id} has a loopback address`,
      "write an address that other hosts can reach, unless all nodes are to run on one host",
    );
  }
  const most = Math.max(0, ...nodes.map(({ config }) => config.addresses.length));
  for (const node of nodes) {
    const { id, addresses } = node.config;
    if (addresses.length === most) continue;
    findings.warning(
      node.position,
      `node ${id} has no ring${links[addresses.length]}_addr, others have`,
      "add it, or this node cannot use that ring",
    );
  }
}

function checkFamily(
  nodes: readonly LocatedNode[],
  ring: number,
  address: string,
  position: Position,
  findings: Findings,
): void {
  const first = nodes.find(({ config }) => config.addresses[ring] !== undefined);
  const firstAddress = first?.config.addresses[ring];
  if (firstAddress === undefined || firstAddress.includes(":") === address.includes(":")) return;
  const what = `the address ${address} and ${firstAddress} (line ${first?.addressPositions[ring]?.line}) are of different families`;
  const key = first?.addressPositions[ring]?.key;
  findings.error(position, what, `use IPv4 or IPv6 for all of ${key}`);
}

/** Warns of ambiguous names, because commands accept a node's id or its name. */
function checkNames(nodes: readonly LocatedNode[], findings: Findings): void {
  const ids = new Map(nodes.map((node) => [String(node.config.id), node]));
  const names = new Map<string, LocatedNode>();
  for (const node of nodes) {
    const { id, name } = node.config;
    if (name === undefined) continue;
    const sameName = names.get(name);
    const sameId = ids.get(name);
    const other = sameName ?? (sameId === node ? undefined : sameId);
    if (sameName === undefined) names.set(name, node);
    if (other === undefined) continue;
    const whose = other === sameName ? "the name" : "the id";
    findings.warning(
      node.position,
      `the name "${name}" of node ${id} is ${whose} of node ${other.config.id} too`,
      "give each node its own name: commands accept a node's id or name",
    );
  }
}

function checkSomeoneMayLead(nodes: readonly LocatedNode[], findings: Findings): void {
  const [first] = nodes;
  if (first === undefined || nodes.some(({ config }) => config.prio > 0)) return;
  findings.error(
    first.position,
    "every node has prio: 0, so none can become master",
    "give at least one node, better two, a higher priority",
  );
}

/** The largest cluster that has been tested (docs/evidence/figures.md). */
const NODES_TESTED = 32;

function checkSize(nodes: readonly LocatedNode[], findings: Findings): void {
  const beyond = nodes[NODES_TESTED];
  if (beyond === undefined) return;
  findings.warning(
    beyond.position,
    `${nodes.length} nodes are more than Quorate has been run with: 12 with the default token, ${NODES_TESTED} with a token of 30 s`,
    "split the hosts into several clusters, or raise the token and test failovers first: each node's load grows with their number",
  );
}

function checkPrios(nodes: readonly LocatedNode[], findings: Findings): void {
  const without = nodes.filter((node) => !node.hasPrio);
  if (without.length === 0 || without.length === nodes.length) return;
  for (const node of without) {
    findings.warning(
      node.position,
      `node ${node.config.id} has no prio, others have; it counts as ${node.config.prio}`,
      "add prio: to set when it becomes master",
    );
  }
}

function isLoopbackText(text: string): boolean {
  const address = parseAddress(text);
  return address !== undefined && isLoopback(address);
}
