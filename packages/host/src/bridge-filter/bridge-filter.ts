import { z } from "zod";
import type { HostContext } from "../tools/host-context.ts";
import { runTool, runToolOrThrow, toolFailed } from "../tools/run-tool.ts";
import { bridgesDroppedBy, forwardChains } from "./forward-rules.ts";

/** A chain of the host's packet filter that drops the traffic between the ports of some bridges. */
export interface BridgeDrop {
  readonly bridges: readonly string[];
  /** As `nft list chain` takes it, for example `ip filter FORWARD`. */
  readonly chain: string;
}

/** Finds the chains that drop IPv4 traffic on these bridges. Throws QuorateError when a tool fails. */
export type BridgeFilter = (bridges: readonly string[]) => Promise<BridgeDrop[]>;

const SETTING = "/proc/sys/net/bridge/bridge-nf-call-iptables";
/** A firewall with many thousands of rules fits. */
const LISTING = { outputLimitBytes: 8 * 1024 * 1024 };
const LinksSchema = z.array(z.object({ ifname: z.string().optional() }));

/** Sees what nftables has, which includes the rules of Debian's iptables but not those of iptables-legacy. */
export function createBridgeFilter(context: HostContext): BridgeFilter {
  const list = (...what: string[]) =>
    runToolOrThrow(context, ["nft", "--json", "--terse", "list", ...what], LISTING);
  return async (devices) => {
    // The file is missing while the module br_netfilter is not loaded.
    if (devices.length === 0 || (await runTool(context, ["cat", SETTING])).output.trim() !== "1") return [];
    try {
      const chains = forwardChains(await list("chains"));
      if (chains.length === 0) return [];
      // Open vSwitch does not pass the packet filter, so only Linux bridges count.
      const links = await runToolOrThrow(context, ["ip", "-json", "link", "show", "type", "bridge"]);
      const present = LinksSchema.parse(JSON.parse(links)).map(({ ifname }) => ifname);
      const candidates = devices.filter((device) => present.includes(device));
      const drops: BridgeDrop[] = [];
      for (const chain of chains) {
        const bridges = bridgesDroppedBy(chain, await list("table", chain.family, chain.table), candidates);
        if (bridges.length > 0)
          drops.push({ bridges, chain: `${chain.family} ${chain.table} ${chain.name}` });
      }
      return drops;
    } catch (error) {
      if (!(error instanceof SyntaxError || error instanceof z.ZodError)) throw error;
      throw toolFailed("nft", `its listing cannot be read: ${error.message}`);
    }
  };
}
