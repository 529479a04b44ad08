import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { Logger } from "@quorate/runtime";
import { type NodePorts, portRules, REMOVAL, TABLE } from "./port-rules.ts";
import { findTool } from "./programs.ts";

const VM_GATES = "inet quorate_machines";
const POLL_MS = 30_000;
const NFT_LIMIT_MS = 5000;

/** Loads the rules, and again when they change or a firewall has flushed them. The node also runs without them. */
export function keepPortTable(wanted: () => NodePorts, logger: Logger): { end(): Promise<void> } {
  let loaded = "";
  let problem = "";
  const reconcile = async () => {
    try {
      const ports = wanted();
      const tables = await nft("list tables");
      // A trial manages nothing, and promises to load no table.
      const { clusterIps, managedService } = ports.config;
      const isTrial = clusterIps.length === 0 && managedService.kind === "none" && !tables.includes(VM_GATES);
      const rules = isTrial ? REMOVAL : portRules(ports);
      const isLoaded = tables.includes(TABLE);
      if (isTrial ? isLoaded : !isLoaded || rules !== loaded) await nft(rules);
      [loaded, problem] = [rules, ""];
    } catch (error) {
      const { message, stderr } = error as Error & { stderr?: string };
      const cause = stderr?.trim() || message;
      if (cause !== problem) logger.warn(`Connections to the nats-server are not limited: ${cause}`);
      problem = cause;
    }
  };
  let inFlight = reconcile();
  const poll = setInterval(() => void (inFlight = inFlight.then(reconcile)), POLL_MS);
  return {
    async end() {
      clearInterval(poll);
      await inFlight;
      if (loaded !== REMOVAL) await nft(REMOVAL).catch(() => "");
    },
  };
}

async function nft(commands: string): Promise<string> {
  return (await promisify(execFile)(findTool("nft"), [commands], { timeout: NFT_LIMIT_MS })).stdout;
}
