/** What can be known to be wrong before anything is touched. */
import type { ErrorCode } from "@quorate/contracts";
import type { HostFacts } from "./facts.ts";
import { interfaceWith, placeOf } from "./network.ts";
import type { Finding, Hosts, Wish } from "./wish.ts";

const DEBIAN_MINIMUM = 12;
const INSTALLED_KB = 300 * 1024;
const PACKAGE_KB = 100 * 1024;
const STATE_KB = 64 * 1024;
const CLOCKS_APART_MS = 5000;

interface Member {
  name: string;
  isVoter: boolean;
  facts: HostFacts;
}

type Add = (code: ErrorCode, host: string | null, what: string, remedy: string) => void;

export function findingsOf(wish: Wish, hosts: Hosts): Finding[] {
  const findings: Finding[] = [];
  const fatal: Add = (code, host, what, remedy) => findings.push({ code, host, what, remedy, isFatal: true });
  const note: Add = (code, host, what, remedy) => findings.push({ code, host, what, remedy, isFatal: false });
  const members = wish.hosts.flatMap(({ name, isVoter }): Member[] => {
    const facts = hosts.get(name);
    return facts === undefined ? [] : [{ name, isVoter, facts }];
  });
  for (const member of members) {
    findSystem(member, fatal);
    if (member.facts.memory.kind !== "used") findTaken(wish, member, fatal, note);
  }
  findTwice(members, fatal, note);
  findNetwork(wish, members, fatal, note);
  if (!members.some(({ facts }) => facts.memory.kind === "used")) findClaim(wish, members, fatal);
  findVotes(members, note);
  findClocks(members, note);
  return findings;
}

function findSystem({ name, facts }: Member, fatal: Add): void {
  const { system, architecture, roomKb, version } = facts;
  if (system.id !== "debian" || Number.parseInt(system.version, 10) < DEBIAN_MINIMUM) {
    fatal("USAGE", name, `runs ${system.name || "an unknown system"}`, "Quorate needs Debian 12 or 13.");
  }
  if (!["amd64", "arm64"].includes(architecture)) {
    fatal("USAGE", name, `has the architecture ${architecture}`, "Quorate needs amd64 or arm64.");
  }
  const isBare = version === null;
  const needs = {
    "/var/lib": STATE_KB,
    "/etc": 1024,
    "/usr": isBare ? INSTALLED_KB : 0,
    "/var/tmp": isBare ? PACKAGE_KB : 0,
  };
  for (const [directory, needed] of Object.entries(needs)) {
    const room = roomKb[directory] ?? Number.POSITIVE_INFINITY;
    if (room >= needed) continue;
    const missing = `has ${megabytes(room)} free in ${directory}; ${megabytes(needed)} are needed`;
    fatal("DISK_FULL", name, missing, `Free some space: df -h ${directory}`);
  }
}

function megabytes(kb: number): string {
  return `${Math.floor(kb / 1024)} MB`;
}

/** Ports, and programs that would want the same as we. */
function findTaken(wish: Wish, { name, facts }: Member, fatal: Add, note: Add): void {
  const isRunning = (unit: string) => facts.units[unit]?.isActive === true;
  if (isRunning("corosync")) {
    const remedy =
      "Both use UDP port 5405. Stop the old cluster on all hosts first (from-corosync.md, Moving over): " +
      "systemctl disable --now pacemaker corolistener corosync.";
    fatal("PORT_TAKEN", name, "runs corosync", remedy);
  }
  if (isRunning("keepalived"))
    note("ADDRESS_IN_USE", name, "runs keepalived", `Make sure that it does not manage ${wish.address}.`);
  const taken = facts.listeners.filter(
    ({ protocol, port, program }) =>
      program !== "corosync" &&
      port === (protocol === "udp" ? wish.clusterPorts.heartbeats : wish.clusterPorts.routes),
  );
  for (const { protocol, port, program } of taken) {
    const remedy = `Find it and stop it: ss -lnp 'sport = :${port}'`;
    fatal("PORT_TAKEN", name, `has ${program ?? "a program"} on ${protocol} port ${port}`, remedy);
  }
  const { service } = wish;
  if (service !== null && facts.units[service.replace(/\.service$/, "")]?.isThere !== true) {
    fatal("USAGE", name, `has no unit ${service}`, `Install the service there, or correct --service.`);
  }
}

function findTwice(members: readonly Member[], fatal: Add, note: Add): void {
  for (const [index, { name, facts }] of members.entries()) {
    const before = members.slice(0, index);
    const same = before.find((other) => other.facts.bootId === facts.bootId);
    if (same !== undefined) fatal("USAGE", name, `is the same host as ${same.name}`, "Name each host once.");
    else if (before.some((other) => other.facts.hostName === facts.hostName)) {
      const remedy = "Quorate uses ids, but people would confuse them: hostnamectl set-hostname NAME";
      note("USAGE", name, `has the same host name as another one: ${facts.hostName}`, remedy);
    }
  }
}

function findNetwork(wish: Wish, members: readonly Member[], fatal: Add, note: Add): void {
  const places = members.flatMap(({ name, isVoter, facts }) => {
    const place = placeOf(facts, wish.address);
    if (place !== null) return [{ name, isVoter, ...place }];
    const own = facts.interfaces.flatMap((each) =>
      each.addresses.map(({ address, prefixLength }) => `${address}/${prefixLength} on ${each.name}`),
    );
    const has = own.length === 0 ? "It has no address" : `It has ${own.join(", ")}`;
    fatal("INTERFACE_MISSING", name, `has no address in the network of ${wish.address}`, `${has}.`);
    return [];
  });
  const leading = places.filter(({ isVoter }) => !isVoter);
  const [first] = leading;
  const other = leading.find(({ device }) => device !== first?.device);
  if (first !== undefined && other !== undefined) {
    const remedy =
      "The interface of the cluster address must have the same name on all hosts. A bridge does that, for example vmbr0.";
    const what = `has ${wish.address}'s network on ${other.device}, and ${first.name} on ${first.device}`;
    fatal("INTERFACE_MISSING", other.name, what, remedy);
  }
  const odd = places.find(({ mtu }) => mtu !== first?.mtu);
  if (first !== undefined && odd !== undefined) {
    const remedy = "Give all hosts of a network the same MTU, or large frames get lost.";
    note("USAGE", odd.name, `has an MTU of ${odd.mtu}, and ${first.name} of ${first.mtu}`, remedy);
  }
}

/** Only before the cluster has begun: later it is the cluster itself that has the address. */
function findClaim(wish: Wish, members: readonly Member[], fatal: Add): void {
  for (const { name, facts } of members) {
    const own = interfaceWith(facts, wish.address);
    if (own === undefined) continue;
    const remedy =
      "Only Quorate may set it. Remove it from /etc/network/interfaces (and from keepalived), then: " +
      `ip address del ${wish.address}/${own.addresses.find(({ address }) => address === wish.address)?.prefixLength} dev ${own.name}`;
    fatal("ADDRESS_IN_USE", name, `has ${wish.address} on ${own.name}`, remedy);
    return;
  }
  const macs = new Set(members.flatMap(({ facts }) => facts.interfaces.map(({ mac }) => mac)));
  const asking = members.find(({ facts }) => facts.claim !== null && !macs.has(facts.claim));
  if (asking === undefined) return;
  const remedy = "Choose another address, or remove it from that machine.";
  const what = `finds that a machine with the MAC address ${asking.facts.claim} answers for ${wish.address}`;
  fatal("ADDRESS_IN_USE", asking.name, what, remedy);
}

function findVotes(members: readonly Member[], note: Add): void {
  if (members.length >= 3) return;
  const what =
    members.length === 1
      ? "There is only one host: if it fails, no other takes over."
      : "There are only two hosts: if either fails, the other stops too, because it has no majority.";
  const remedy =
    "Add a third vote: afterwards with `quorate invite --witness`, on any small machine; or now with a host that only votes: --voter HOST. Power devices also work: witness.md, two_node";
  note("NOT_QUORATE", null, what, remedy);
}

function findClocks(members: readonly Member[], note: Add): void {
  const ahead = members.map(({ facts }) => facts.clockAheadMs);
  const apart = Math.max(...ahead) - Math.min(...ahead);
  if (!(apart > CLOCKS_APART_MS)) return;
  const each = members.map(({ name, facts }) => `${name} by ${Math.round(facts.clockAheadMs / 1000)} s`);
  const remedy =
    "Failover does not depend on the clocks, but times in logs do. Use a time service (chrony). " +
    `Ahead of this machine: ${each.join(", ")}.`;
  note("USAGE", null, `The hosts' clocks are ${Math.round(apart / 1000)} s apart.`, remedy);
}
