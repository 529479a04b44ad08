/**
 * Drops the packets of encrypted replications that are about to leave in clear. IPsec's policies prevent that too, and
 * outlast a flush of the firewall. This table is for a flush of the policies, as when an IPsec daemon stops.
 */
import { isIPv6 } from "node:net";
import { normaliseAddress } from "@quorate/contracts/addresses";
import { z } from "zod";
import type { HostContext } from "../../tools/host-context.ts";
import { runTool, runToolOrThrow } from "../../tools/run-tool.ts";

const TABLE = "inet quorate_replication";
const TOOL = { timeoutMs: 60_000, isLowPriority: true } as const;
const SETS = [
  { name: "sport4", type: "ipv4_addr", match: "ip saddr . tcp sport" },
  { name: "dport4", type: "ipv4_addr", match: "ip daddr . tcp dport" },
  { name: "sport6", type: "ipv6_addr", match: "ip6 saddr . tcp sport" },
  { name: "dport6", type: "ipv6_addr", match: "ip6 daddr . tcp dport" },
];

const ListingSchema = z.object({
  nftables: z.array(
    z.object({
      rule: z.unknown().optional(),
      set: z
        .object({
          name: z.string(),
          elem: z.array(z.object({ concat: z.tuple([z.string(), z.int()]) })).default([]),
        })
        .optional(),
    }),
  ),
});

interface Element {
  readonly set: string;
  readonly address: string;
  readonly port: number;
}

interface FilterChange {
  /** With `sport` the address is the source, and with `dport` the destination. */
  readonly add: readonly { side: "sport" | "dport"; address: string; port: number }[];
  readonly clearPorts: readonly number[];
}

/** Keeps what the change does not name. The table exists only while it has elements. Throws QuorateError. */
export async function changeClearTextFilter(
  host: HostContext,
  { add, clearPorts }: FilterChange,
): Promise<void> {
  const { elements: present, rules } = await readTable(host);
  const added = add.map(({ side, address, port }) => ({
    set: side + (isIPv6(address) ? 6 : 4),
    address,
    port,
  }));
  const wanted = [...present.filter(({ port }) => !clearPorts.includes(port)), ...added];
  const texts = (elements: readonly Element[]) =>
    new Set(elements.map(({ set, address, port }) => `add element ${TABLE} ${set} { ${address} . ${port} }`));
  const isSame = texts(wanted).symmetricDifference(texts(present)).size === 0;
  if (isSame && rules === (wanted.length === 0 ? 0 : SETS.length)) return;
  const table = [
    `add table ${TABLE}`,
    `add chain ${TABLE} output { type filter hook output priority 0; }`,
    ...SETS.flatMap(({ name, type, match }) => [
      `add set ${TABLE} ${name} { type ${type} . inet_service; }`,
      `add rule ${TABLE} output ${match} @${name} rt ipsec missing drop`,
    ]),
    ...texts(wanted),
  ];
  const script = [`add table ${TABLE}`, `delete table ${TABLE}`, ...(wanted.length === 0 ? [] : table)];
  await runToolOrThrow(host, ["nft", "-f", "-"], { ...TOOL, input: `${script.join("\n")}\n` });
}

async function readTable(host: HostContext): Promise<{ elements: Element[]; rules: number }> {
  const { exitCode, output } = await runTool(host, ["nft", "--json", `list table ${TABLE}`], TOOL);
  const listed = exitCode === 0 ? (ListingSchema.safeParse(JSON.parse(output)).data?.nftables ?? []) : [];
  return {
    elements: listed.flatMap(
      ({ set }) =>
        set?.elem.map(({ concat: [address, port] }) => ({
          set: set.name,
          address: normaliseAddress(address),
          port,
        })) ?? [],
    ),
    rules: listed.filter(({ rule }) => rule !== undefined).length,
  };
}
