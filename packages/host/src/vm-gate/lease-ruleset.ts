import { BARE_FIN_RULES } from "./network-ruleset.ts";

/**
 * The part of the inet table that ties all IP traffic of a VM's process to the lease, wherever it goes (ADR 16). Users in
 * `leased` send only while their gate is open.
 *
 * The socket of a killed process has no user, but the kernel goes on sending what it had queued. So the kernel itself notes
 * the peer address and local port of each such connection in `flow4` and `flow6`, and refuses packets without a user that
 * match. A socket with queued data sends at least every two minutes, and each attempt renews its entry.
 */
const FLOW_TIMEOUT = "10m";

/** Only the kernel reads these. Listing them would hold up renewals: 10,000 entries take more than half a second. */
export const FLOW_SETS: readonly string[] = ["flow4", "flow6"];

function flowSet(name: string, type: string): readonly string[] {
  const options = ["size 65535", "flags dynamic,timeout", `timeout ${FLOW_TIMEOUT}`];
  return [`set ${name} {`, `type ${type} . inet_service`, ...options, "}"];
}

export const LEASE_SETS: readonly string[] = [
  ...["set leased {", "type uid", "}"],
  ...flowSet("flow4", "ipv4_addr"),
  ...flowSet("flow6", "ipv6_addr"),
];

export const LEASE_OUTPUT: readonly string[] = [
  "meta skuid @leased jump leased",
  "ip daddr . tcp sport @flow4 jump orphan",
  "ip6 daddr . tcp sport @flow6 jump orphan",
];

const NOTE_FLOW = ["update @flow4 { ip daddr . tcp sport }", "update @flow6 { ip6 daddr . tcp sport }"];

export const LEASED_CHAIN: readonly string[] = [
  "chain leased {",
  "tcp flags rst / fin,syn,rst accept",
  // A connection attempt has no data, and needs no entry.
  "meta skuid @user tcp flags syn / fin,syn,rst accept",
  "tcp flags syn / fin,syn,rst reject with tcp reset",
  "meta skuid @user meta l4proto != tcp accept",
  // When a set is full its update fails and the rule does not match, so a connection without an entry sends nothing.
  ...NOTE_FLOW.map((note) => `${note} meta skuid @user accept`),
  "meta l4proto tcp reject with tcp reset",
  "drop",
  "}",
];

function orphanChain(...exceptions: string[]): readonly string[] {
  return [
    "chain orphan {",
    // Another process may use the same port later.
    "meta skuid 0-4294967295 accept",
    "tcp flags rst / fin,syn,rst accept",
    ...BARE_FIN_RULES,
    ...NOTE_FLOW,
    ...exceptions,
    "meta l4proto tcp reject with tcp reset",
    "}",
  ];
}

/** The chain as releases before 1.1.0 wrote it. */
export const FIRST_ORPHAN_CHAIN = orphanChain();

/** The possible lengths of a TCP header, in words of four bytes. */
const HEADER_WORDS = [5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15];

/**
 * A connection has no user until its server has accepted it, and the kernel acknowledges the client's first bytes before
 * that. Live migrations reuse their port, so such an acknowledgement matches the entry of an earlier one. It passes, since it
 * has no data. It renews the entry first, because an orphan whose peer has stopped reading sends nothing else.
 */
export const ORPHAN_CHAINS: readonly string[] = [
  ...orphanChain("tcp flags ack / fin,syn,rst,ack jump bare_ack"),
  "chain bare_ack {",
  ...HEADER_WORDS.map((words) => `ip length ${20 + 4 * words} tcp doff ${words} accept`),
  ...HEADER_WORDS.map((words) => `ip6 length ${4 * words} tcp doff ${words} accept`),
  "}",
];

/** Returns a script that adds these rules to a table that has the network rules, without closing anything. */
export function renderLeaseAddition(): string {
  const body = [...LEASE_SETS, ...LEASED_CHAIN, ...ORPHAN_CHAINS, "chain output {", ...LEASE_OUTPUT, "}"];
  return ["table inet quorate_machines {", ...body, "}"].join("\n");
}

/** Returns a script that replaces `FIRST_ORPHAN_CHAIN`. It must run as one transaction. */
export function renderOrphanChange(): string {
  const table = ["table inet quorate_machines {", ...ORPHAN_CHAINS, "}"];
  return ["flush chain inet quorate_machines orphan", ...table].join("\n");
}

/** Users that must be in the set `leased`, and users that must not. */
export interface LeasedUsers {
  readonly leased: readonly number[];
  readonly exempt: readonly number[];
}

/** A user that is in neither list stays in the set: its VM may still run, even if its definition is lost. */
export function renderLeaseChange(
  before: readonly number[],
  { leased, exempt }: LeasedUsers,
): readonly string[] {
  const present = new Set(before);
  const line = (verb: string, users: readonly number[]) =>
    users.length === 0 ? [] : [`${verb} element inet quorate_machines leased { ${users.join(", ")} }`];
  return [
    ...line(
      "delete",
      exempt.filter((user) => present.has(user)),
    ),
    ...line(
      "add",
      leased.filter((user) => !present.has(user)),
    ),
  ];
}
