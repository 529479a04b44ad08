import { QuorateError } from "@quorate/contracts";
import { z } from "zod";
import type { HostContext } from "../tools/host-context.ts";
import { runTool, runToolOrThrow, toolFailed } from "../tools/run-tool.ts";
import { bridgesDroppedBy, forwardChains, rulesIn } from "./forward-rules.ts";
import { legacyTable } from "./legacy-rules.ts";

/** A chain of the host's packet filter that drops the traffic between the ports of some bridges. */
export interface BridgeDrop {
  readonly bridges: readonly string[];
  /** As `nft list chain` takes it, for example `ip filter FORWARD`; or `FORWARD of iptables-legacy`. */
  readonly chain: string;
}

/** Finds the chains that drop IPv4 traffic on these bridges. Throws QuorateError when a tool fails. */
export type BridgeFilter = (bridges: readonly string[]) => Promise<BridgeDrop[]>;

const SETTING = "/proc/sys/net/bridge/bridge-nf-call-iptables";
const LEGACY_TABLES = "/proc/net/ip_tables_names";
/** The output limit is large enough for a firewall with many thousands of rules. */
const LISTING = { outputLimitBytes: 8 * 1024 * 1024 };
const LinksSchema = z.array(z.object({ ifname: z.string().optional() }));

/** Inspects nftables, which includes the rules of Debian's iptables, and the filter table of iptables-legacy. */
export function createBridgeFilter(context: HostContext): BridgeFilter {
  return async (devices) => {
    // The file is missing while the module br_netfilter is not loaded.
    if (devices.length === 0 || (await runTool(context, ["cat", SETTING])).output.trim() !== "1") return [];
    // Open vSwitch does not pass the packet filter, so only Linux bridges count.
    return await forwardDrops(context, async () => {
      const links = await runToolOrThrow(context, ["ip", "-json", "link", "show", "type", "bridge"]);
      const present = LinksSchema.parse(JSON.parse(links)).map(({ ifname }) => ifname);
      return devices.filter((device) => present.includes(device));
    });
  };
}

/**
 * Finds the chains that drop what the host forwards from these bridges. `bridgesOf` is called only if there are any
 * chains. Throws QuorateError.
 */
export async function forwardDrops(
  context: HostContext,
  bridgesOf: () => Promise<readonly string[]>,
): Promise<BridgeDrop[]> {
  const list = (...what: string[]) =>
    runToolOrThrow(context, ["nft", "--json", "--terse", "list", ...what], LISTING);
  try {
    const chains = forwardChains(await list("chains"));
    // Asking iptables-legacy for a table that is not in use would create it.
    const hasLegacy = /^filter$/m.test((await runTool(context, ["cat", LEGACY_TABLES])).output);
    if (chains.length === 0 && !hasLegacy) return [];
    const candidates = await bridgesOf();
    const drops: BridgeDrop[] = [];
    for (const chain of chains) {
      const bridges = bridgesDroppedBy(
        chain,
        rulesIn(await list("table", chain.family, chain.table)),
        candidates,
      );
      if (bridges.length > 0) drops.push({ bridges, chain: `${chain.family} ${chain.table} ${chain.name}` });
    }
    return hasLegacy ? [...drops, ...(await legacyDrops(context, candidates))] : drops;
  } catch (error) {
    if (!(error instanceof SyntaxError || error instanceof z.ZodError)) throw error;
    throw toolFailed("nft", `its listing cannot be read: ${error.message}`);
  }
}

async function legacyDrops(context: HostContext, candidates: readonly string[]): Promise<BridgeDrop[]> {
  const saved = await runToolOrThrow(context, ["iptables-legacy-save", "-t", "filter"], LISTING).catch(
    (error: unknown) => {
      // A container may have created the table on a host without the tool, which must not hide what nftables has.
      if (error instanceof QuorateError && error.code === "TOOL_MISSING") return "";
      throw error;
    },
  );
  const { policy, rules } = legacyTable(saved);
  const bridges = bridgesDroppedBy({ name: "FORWARD", policy }, rules, candidates);
  return bridges.length === 0 ? [] : [{ bridges, chain: "FORWARD of iptables-legacy" }];
}
