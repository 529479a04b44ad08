/** Registers the commands that prepare this host as a node and run it. */
import { resolve } from "node:path";
import { DEFAULT_CONFIG_FILE, DEFAULT_STATE_DIR } from "@quorate/runtime";
import type { Command } from "commander";
import { nodeId } from "../argument-types.ts";
import { beginCluster } from "../commands/cluster/first-host.ts";
import { initNode } from "../commands/node/init.ts";
import { showLapses } from "../commands/node/lapses.ts";
import { selfTest } from "../commands/node/self-test.ts";
import { loadGates, removeGates } from "../commands/node/gates.ts";
import { prepareRemoval } from "../commands/node/prepare-removal.ts";
import type { Output } from "../output.ts";
import { addNodeRun, type LocalNodeOptions, withLocalNodeOptions } from "./node-run.ts";
import { type SetAction, withNodeOptions } from "./registration.ts";

/** `node` is the `quorate node` command, which gets the subcommands. */
export function addOwnNode(program: Command, node: Command, output: Output, setAction: SetAction): void {
  const init = withLocalNodeOptions(program.command("init"))
    .summary("prepare this host as a node")
    .description("prepare this host as a node: create missing keys and its first state")
    .option("--node-id <id>", "this node's id in the node list", nodeId)
    .option("--force", "discard this node's stored votes", false)
    .option("--json", "print JSON");
  setAction(init, async () => {
    const options = init.opts<
      Partial<LocalNodeOptions> & Omit<LocalNodeOptions, "nodeId"> & { force: boolean }
    >();
    if (options.nodeId === undefined) return await beginCluster(options.config, output);
    const lines = await initNode({ ...options, nodeId: options.nodeId });
    return { json: lines, text: `${lines.join("\n")}\n` };
  });
  const testing = program
    .command("self-test")
    .summary("test that this host can enforce leases")
    .description(
      "let leases expire in scratch network namespaces, and see that an address and a tiny VM are cut off",
    )
    .option("--json", "print JSON");
  setAction(testing, async () => selfTest());
  const lapses = withNodeOptions(node.command("lapses"), "act")
    .summary("list when this host was without a lease")
    .description(
      "list when this host was without a lease in the past week, why, and which token would have avoided it",
    );
  setAction(lapses, showLapses);
  const gates = node
    .command("load-gates", { hidden: true })
    .summary("load the packet filter for VMs, at boot")
    .description("load the packet filter that cuts VMs off, before libvirt starts; run at boot")
    .requiredOption("--config <file>", "the configuration file", DEFAULT_CONFIG_FILE)
    .requiredOption("--node-id <id>", "this node's id in the node list", nodeId)
    .option("--state-dir <dir>", "directory for state that survives a reboot", DEFAULT_STATE_DIR)
    .option("--json", "print JSON");
  setAction(gates, async () => {
    const options = gates.opts<{ config: string; nodeId: number; stateDir: string }>();
    const { config, stateDir } = options;
    return loadGates({ ...options, config: resolve(config), stateDir: resolve(stateDir) });
  });
  const removal = withNodeOptions(node.command("prepare-removal", { hidden: true }), "act")
    .summary("make sure that no VM needs Quorate here")
    .description(
      "drain this host, or refuse if removing Quorate from it would harm a VM; the package runs this",
    )
    .option("--remove-gates", "once the node is stopped: remove its packet filters instead");
  setAction(removal, async (options) => {
    if (removal.opts<{ removeGates?: boolean }>().removeGates === true) return removeGates(options);
    return await prepareRemoval(options, (text) => {
      if (options.json !== true) output.write(text);
    });
  });
  addNodeRun(node);
}
