import { isIPv4, isIPv6 } from "node:net";
import { QuorateError } from "@quorate/contracts";
import type { StorageEndpoint } from "../storage/endpoints.ts";
import { VM_USER_FIRST, VM_USER_LAST, STORAGE_PROBE_USER, TAP_PREFIX } from "../definition/vm-number.ts";
import { normaliseAddress } from "@quorate/contracts/addresses";
import { isStorageNetwork } from "../tools/subnets.ts";
import {
  FIRST_ORPHAN_CHAIN,
  LEASED_CHAIN,
  ORPHAN_CHAINS,
  LEASE_OUTPUT,
  LEASE_SETS,
} from "./lease-ruleset.ts";
import { GROUP_SET_LINES, groupRule } from "./tap-groups.ts";
import type { GatedResources } from "./vm-filter.ts";
import {
  NETWORK_OUTPUT,
  NETWORK_SETS,
  networkChain,
  type NetworkElements,
  networkElements,
  renderNetworkChange,
} from "./network-ruleset.ts";

/**
 * The tables of the VM gate. Each is loaded from the same text that nft lists for it, apart from whitespace.
 *
 * The bridge table filters the frames of taps. Prerouting sees what a guest sends, and postrouting what is sent to it.
 * Two paths bypass those hooks: link-local frames for the host (LLDP, spanning tree) pass only input, and frames that
 * the bridge generates (spanning tree, multicast queries) pass only output.
 *
 * The inet table filters packets to storage with an allow list. A deny list would let orphans pass: the socket of a
 * process that was killed with bytes queued has no user, so a rule on the user does not match it. A bare RST passes,
 * because it carries no data and ends a connection that the storage would otherwise keep for ever. The storage probe
 * may send a SYN at any time, but neither an ACK nor data, so its connections are never established at the storage.
 */
export const VM_TABLES = ["bridge", "inet"] as const;
export type VmTable = (typeof VM_TABLES)[number];

const BRIDGE_HOOKS = [
  { hook: "prerouting", priority: -350, side: "iif" },
  { hook: "input", priority: -350, side: "iif" },
  { hook: "output", priority: -350, side: "oif" },
  { hook: "postrouting", priority: 350, side: "oif" },
] as const;

/**
 * Each version of the inet table contains the previous one. A running host may still have any of them, so a load
 * recognises each and adds the rest without closing a gate. Their text must never change.
 */
export const TableVersion = { basic: 0, networks: 1, leases: 2, bareAcks: 3, heldAttempts: 4 } as const;
export type TableVersion = (typeof TableVersion)[keyof typeof TableVersion];

/**
 * QEMU doubles its delay after each refused connection, up to 16 s. So the attempt of a VM whose gate is closed gets no
 * answer instead, and is ended when the gate opens.
 */
export const HOLD_ATTEMPTS_MARK = "meta skuid != @user drop";
const HOLD_ATTEMPTS = `tcp flags syn / fin,syn,rst,ack meta skuid ${VM_USER_FIRST}-${VM_USER_LAST} ${HOLD_ATTEMPTS_MARK}`;

function storageChain(holdsAttempts: boolean): readonly string[] {
  return [
    "chain storage {",
    ...(holdsAttempts ? [HOLD_ATTEMPTS] : []),
    "meta skuid @user accept",
    "tcp flags rst / fin,syn,rst accept",
    `meta skuid ${STORAGE_PROBE_USER} tcp flags syn / fin,syn,rst,ack accept`,
    `meta skuid ${STORAGE_PROBE_USER} drop`,
    "meta l4proto tcp reject with tcp reset",
    "}",
  ];
}

export interface BridgeForm {
  readonly hasGroups: boolean;
  /** Without it, the table blocks every port whose name has the taps' prefix, as releases before 1.1.0 wrote it. */
  readonly sparesOtherPorts: boolean;
}

const FIRST_BRIDGE_FORM: BridgeForm = { hasGroups: false, sparesOtherPorts: false };

/**
 * Matches the dot after a VM's number, which OpenStack's `qvb…` and `qvo…` lack. nft has wildcards only at the end of a
 * name, so this is a mask: a space keeps a bit that all hexadecimal digits have, and `~` leaves a dot only of a dot and
 * of a slash, which no name contains.
 */
const DOT_AFTER_NUMBER = '& "         ~" == "         ."';

function tapRule(side: "iif" | "oif", form: BridgeForm): string {
  const matches = [`"${TAP_PREFIX}*"`, ...(form.sparesOtherPorts ? [DOT_AFTER_NUMBER] : []), "!= @tap"];
  return `${matches.map((match) => `${side}name ${match}`).join(" ")} drop`;
}

const BODIES: Readonly<Record<VmTable, (version: TableVersion, form: BridgeForm) => readonly string[]>> = {
  bridge: (_version, form) => [
    // One permit serves both tables, since a transaction spans them.
    ...["set permit {", "type mark", "flags timeout", "}"],
    ...["set tap {", "type ifname", "flags timeout", "}"],
    ...(form.hasGroups ? GROUP_SET_LINES : []),
    ...BRIDGE_HOOKS.flatMap(({ hook, priority, side }) =>
      baseChain(hook, priority, [tapRule(side, form), ...(form.hasGroups ? [groupRule(side)] : [])]),
    ),
  ],
  inet: (version) => [
    ...["set storage4 {", "type ipv4_addr . inet_service", "}"],
    ...["set storage6 {", "type ipv6_addr . inet_service", "}"],
    ...["set user {", "type uid", "flags timeout", "}"],
    ...(version >= TableVersion.networks ? NETWORK_SETS : []),
    ...(version >= TableVersion.leases ? LEASE_SETS : []),
    ...baseChain("output", -350, [
      "ip daddr . tcp dport @storage4 jump storage",
      "ip6 daddr . tcp dport @storage6 jump storage",
      ...(version >= TableVersion.networks ? NETWORK_OUTPUT : []),
      ...(version >= TableVersion.leases ? LEASE_OUTPUT : []),
    ]),
    ...storageChain(version >= TableVersion.heldAttempts),
    ...(version >= TableVersion.networks ? networkChain() : []),
    ...(version >= TableVersion.leases ? LEASED_CHAIN : []),
    ...(version === TableVersion.leases ? FIRST_ORPHAN_CHAIN : []),
    ...(version >= TableVersion.bareAcks ? ORPHAN_CHAINS : []),
  ],
};

function baseChain(hook: string, priority: number, rules: readonly string[]): readonly string[] {
  return [`chain ${hook} {`, `type filter hook ${hook} priority ${priority}; policy accept;`, ...rules, "}"];
}

/** Returns the lines that `list table` must print, trimmed and without set elements. */
export function expectedVmTable(
  table: VmTable,
  version: TableVersion = TableVersion.basic,
  form = FIRST_BRIDGE_FORM,
): string {
  return [`table ${table} quorate_machines {`, ...BODIES[table](version, form), "}"].join("\n");
}

/** Returns a script that replaces the tables, with all gates closed. It must run as one transaction. */
export function renderVmTables(
  storage: readonly StorageEndpoint[],
  networks: NetworkElements,
  version: TableVersion,
  form = FIRST_BRIDGE_FORM,
): string {
  const lines = VM_TABLES.flatMap((table) => [
    // The table is declared first, so that deleting it does not fail if it is missing.
    ...removeTable(table),
    expectedVmTable(table, version, form),
  ]);
  lines.push(...renderStorageChange([], storageKeys(storage)));
  lines.push(...renderNetworkChange(networkElements([], []), networks));
  return `${lines.join("\n")}\n`;
}

/** Returns a script that replaces the bridge table's rules, and keeps its elements. It must run as one transaction. */
export function renderBridgeChange(form: BridgeForm): string {
  const flushes = BRIDGE_HOOKS.map(({ hook }) => `flush chain bridge quorate_machines ${hook}`);
  return [...flushes, expectedVmTable("bridge", TableVersion.basic, form)].join("\n");
}

/** Returns a script that adds the rule that holds attempts. It must run as one transaction. */
export function renderHoldAddition(): string {
  const table = ["table inet quorate_machines {", ...storageChain(true), "}"];
  return ["flush chain inet quorate_machines storage", ...table].join("\n");
}

export function renderVmRemoval(): string {
  return `${VM_TABLES.flatMap(removeTable).join("\n")}\n`;
}

function removeTable(table: VmTable): readonly string[] {
  return [`table ${table} quorate_machines {`, "}", `delete table ${table} quorate_machines`];
}

/** Returns the endpoints deduplicated and sorted, in nft's notation: `10.9.0.2 . 10809`. */
export function storageKeys(storage: readonly StorageEndpoint[]): readonly string[] {
  return [...new Set(storage.map(({ address, port }) => `${normaliseAddress(address)} . ${port}`))].sort();
}

/** Returns the commands that change the gated storage from one list to the other. */
export function renderStorageChange(before: readonly string[], after: readonly string[]): readonly string[] {
  const gone = before.filter((key) => !after.includes(key));
  const fresh = after.filter((key) => !before.includes(key));
  return [...elementLines("delete", gone), ...elementLines("add", fresh)];
}

function elementLines(verb: "add" | "delete", keys: readonly string[]): readonly string[] {
  const ofSet = (set: string, elements: readonly string[]): readonly string[] =>
    elements.length === 0 ? [] : [`${verb} element inet quorate_machines ${set} { ${elements.join(", ")} }`];
  const isIPv6Key = (key: string): boolean => key.includes(":");
  const keys4 = keys.filter((key) => !isIPv6Key(key));
  return [...ofSet("storage4", keys4), ...ofSet("storage6", keys.filter(isIPv6Key))];
}

const MAX_NICS = 64;

/** Validates the values that are inserted into nft scripts. A VM's name is never inserted, and needs no check. */
export function checkVms({
  gatedVms,
  storage,
  networks,
}: Omit<GatedResources, "unmanagedUsers" | "libvirtUser">): void {
  const numbers = new Map<number, string>();
  for (const { vm, number, nicCount } of gatedVms) {
    const inRange = Number.isInteger(number) && number >= 0 && number <= VM_USER_LAST - VM_USER_FIRST;
    if (!inRange)
      throw invalid(`The number of ${vm} is ${number}.`, "Take the number that vmNumber() gives.");
    if (!Number.isInteger(nicCount) || nicCount < 0 || nicCount > MAX_NICS) {
      throw invalid(`${vm} has ${nicCount} network interfaces.`, `Give it ${MAX_NICS} at most.`);
    }
    const other = numbers.get(number);
    if (other !== undefined) {
      throw invalid(`${other} and ${vm} have the same number.`, `Give ${vm} another UUID.`);
    }
    numbers.set(number, vm);
  }
  const invalidNetwork = networks.find((each) => !isStorageNetwork(each));
  if (invalidNetwork !== undefined) {
    const message = `"${invalidNetwork.network}" with the ports "${invalidNetwork.ports}" is no storage's network.`;
    throw invalid(message, "Name it as 10.0.9.0/24, and its ports as 3300,6800-7568.");
  }
  for (const { address, port } of storage) {
    // An IPv4-mapped IPv6 address would be gated in the wrong address family.
    if (!isIPv4(address) && (!isIPv6(address) || /%|^::ffff:/i.test(address))) {
      throw invalid(`"${address}" is not a storage's address.`, "Name it by a numeric IPv4 or IPv6 address.");
    }
    if (!Number.isInteger(port) || port < 1 || port > 65_535) {
      throw invalid(`${port} is not a port of ${address}.`, "A port is a number from 1 to 65535.");
    }
  }
}

function invalid(message: string, hint: string): QuorateError {
  return new QuorateError("CONFIG_INVALID", message, hint);
}
