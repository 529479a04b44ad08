import { isIPv4, isIPv6 } from "node:net";
import { QuorateError } from "@quorate/contracts";
import { normaliseAddress } from "@quorate/contracts/addresses";
import type { GateVip } from "./gate.ts";

/**
 * The tables of the address gate, all named `quorate`. Each is loaded from the same text that nft lists for it, apart
 * from whitespace, so that tampering shows up as a difference. The priorities -350 and 350 run before and after all the
 * usual chains, and nft prints them as numbers.
 *
 * arp, ip and ip6 filter what the host itself sends and receives as the VIP, on any device. The prerouting and
 * postrouting hooks also catch packets that NAT rewrites (published container ports). They drop only while the VIP is a
 * local address, so that a host that routes other hosts' traffic to the master does not block it.
 *
 * netdev filters gratuitous ARP on the egress hook of the VIP's devices. A process sends those frames through a packet
 * socket, which bypasses the arp table, and a frozen process could send them after its lease has ended.
 */
export const TABLES = ["arp", "ip", "ip6", "netdev"] as const;
export type TableFamily = (typeof TABLES)[number];

interface ChainText {
  readonly name: string;
  readonly hook: string;
  readonly rules: readonly string[];
}

const CHAINS: Readonly<Record<TableFamily, readonly ChainText[]>> = {
  arp: [
    {
      name: "input",
      hook: "type filter hook input priority -350; policy accept;",
      // The holder announces the VIP with the VIP as both sender and target. That must pass, so that this host learns
      // where it is.
      rules: ["arp daddr ip @vip arp saddr ip != @vip arp daddr ip != @lease drop"],
    },
    {
      name: "output",
      hook: "type filter hook output priority -350; policy accept;",
      rules: ["arp saddr ip @vip arp saddr ip != @lease drop"],
    },
  ],
  ip: internetChains("ip"),
  ip6: internetChains("ip6"),
  netdev: [],
};

function internetChains(family: "ip" | "ip6"): readonly ChainText[] {
  const to = `${family} daddr @vip ${family} daddr != @lease`;
  const from = `${family} saddr @vip ${family} saddr != @lease`;
  return [
    {
      name: "prerouting",
      hook: "type filter hook prerouting priority -350; policy accept;",
      rules: [`${to} fib daddr type local drop`],
    },
    { name: "input", hook: "type filter hook input priority -350; policy accept;", rules: [`${to} drop`] },
    {
      name: "output",
      hook: "type filter hook output priority -350; policy accept;",
      rules: [`${from} drop`],
    },
    {
      name: "postrouting",
      hook: "type filter hook postrouting priority 350; policy accept;",
      rules: [`${from} fib saddr type local drop`],
    },
  ];
}

const EGRESS_RULE = "arp saddr ip @vip arp saddr ip != @lease drop";

/** The tables that hold a lease element for an address of this family. */
export function leaseTables(family: 4 | 6): readonly TableFamily[] {
  return family === 4 ? ["arp", "ip", "netdev"] : ["ip6"];
}

function vipsOfTable(table: TableFamily, vips: readonly GateVip[]): readonly string[] {
  return vips
    .filter((vip) => leaseTables(vip.family).includes(table))
    .map((vip) => normaliseAddress(vip.address))
    .sort();
}

/**
 * Returns one table without elements. They are added separately, because nft reorders and wraps them in its listing.
 */
function tableBody(table: TableFamily): string[] {
  const type = table === "ip6" ? "ipv6_addr" : "ipv4_addr";
  const lines: string[] = [];
  // One permit serves all tables, because a transaction spans them. It is stored in the arp table, where it costs
  // nothing.
  if (table === "arp") lines.push("set permit {", "type mark", "flags timeout", "}");
  lines.push("set vip {", `type ${type}`, "}", "set lease {", `type ${type}`, "flags timeout", "}");
  for (const chain of CHAINS[table]) lines.push(`chain ${chain.name} {`, chain.hook, ...chain.rules, "}");
  return lines;
}

/** Returns the lines that `list table` must print, trimmed and without set elements. */
export function expectedTable(table: TableFamily): string {
  return [`table ${table} quorate {`, ...tableBody(table), "}"].join("\n");
}

/** Returns a script that replaces these tables, with the gate closed. It must run as one transaction. */
export function renderTables(tables: readonly TableFamily[], vips: readonly GateVip[]): string {
  const lines: string[] = [];
  for (const table of tables) {
    // The table is declared first, so that deleting it does not fail if it is missing.
    lines.push(`table ${table} quorate {`, "}", `delete table ${table} quorate`);
    lines.push(`table ${table} quorate {`, ...tableBody(table), "}");
    lines.push(...renderElements(table, vipsOfTable(table, vips)));
  }
  return `${lines.join("\n")}\n`;
}

/** Returns the commands that change a table's gated addresses to `vips`, without touching what is open. */
export function renderGatedChange(
  table: TableFamily,
  before: readonly string[],
  vips: readonly GateVip[],
): string[] {
  const after = vipsOfTable(table, vips);
  const gone = before.filter((address) => !after.includes(address));
  const fresh = after.filter((address) => !before.includes(address));
  const lines: string[] = [];
  if (gone.length > 0) lines.push(`delete element ${table} quorate vip { ${gone.join(", ")} }`);
  lines.push(...renderElements(table, fresh));
  return lines;
}

function renderElements(table: TableFamily, addresses: readonly string[]): string[] {
  return addresses.length === 0 ? [] : [`add element ${table} quorate vip { ${addresses.join(", ")} }`];
}

/**
 * Returns the chain that gates raw frames on one device. Chains are numbered, because a device name may not be a valid
 * chain name.
 */
export function egressChain(
  index: number,
  device: string,
): { name: string; expected: string; script: string } {
  const name = `egress${index}`;
  const body = [`type filter hook egress device "${device}" priority -350; policy accept;`, EGRESS_RULE];
  const expected = [`chain ${name} {`, ...body, "}"].join("\n");
  const script = ["table netdev quorate {", expected, "}"].join("\n");
  return { name, expected, script: `${script}\n` };
}

/** Validates the values that are inserted into nft scripts, so that none can inject nft syntax. */
export function checkVips(vips: readonly GateVip[]): void {
  for (const vip of vips) {
    const valid = vip.family === 4 ? isIPv4(vip.address) : isIPv6(vip.address) && !vip.address.includes("%");
    if (!valid) {
      throw new QuorateError(
        "CONFIG_INVALID",
        `"${vip.address}" is not an IPv${vip.family} address.`,
        "Correct address in the section cluster_ip.",
      );
    }
    if (!/^[A-Za-z0-9_.:@-]{1,15}$/.test(vip.device)) {
      throw new QuorateError(
        "CONFIG_INVALID",
        `"${vip.device}" cannot be a network interface's name.`,
        "Correct CloudIpDev in the section cluster_ip.",
      );
    }
  }
}
