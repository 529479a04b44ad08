/** Registers `quorate node run`. Everything that this file imports stays in memory for as long as the node runs. */
import { resolve } from "node:path";
import { BUS_CLIENT_PORT } from "@quorate/contracts";
import {
  DEFAULT_CONFIG_FILE,
  DEFAULT_HEALTH_BASE,
  DEFAULT_KEYS_DIR,
  DEFAULT_RUN_DIR,
  DEFAULT_STATE_DIR,
} from "@quorate/runtime";
import type { Command } from "commander";
import { nodeId, wholeNumber } from "../argument-types.ts";
import { runNode } from "@quorate/supervisor";

/** The options that identify the local node and its files. */
export interface LocalNodeOptions {
  config: string;
  nodeId: number;
  stateDir: string;
  keysDir: string;
}

export function withLocalNodeOptions(command: Command): Command {
  return command
    .requiredOption("--config <file>", "the configuration file", DEFAULT_CONFIG_FILE)
    .option("--state-dir <dir>", "directory for state that survives a reboot", DEFAULT_STATE_DIR)
    .option("--keys-dir <dir>", "directory with the cluster's keys and certificates", DEFAULT_KEYS_DIR);
}

export function addNodeRun(node: Command): void {
  const run = withLocalNodeOptions(node.command("run"))
    .description("run this node in the foreground, until SIGTERM")
    .requiredOption("--node-id <id>", "this node's id in the node list", nodeId)
    .option("--run-dir <dir>", "directory for state that is discarded at boot", DEFAULT_RUN_DIR)
    .option("--bus-port <port>", "port of the local nats-server", wholeNumber(1, 65_535), BUS_CLIENT_PORT)
    .option(
      "--health-base <port>",
      "the five health ports follow this one; 0: any free ports",
      wholeNumber(0, 65_000),
      DEFAULT_HEALTH_BASE,
    )
    .option(
      "--keep-local-machines",
      "when the node stops, VMs that cannot be live-migrated run on, cut off until it is back",
    );
  run.action(async () => {
    const options = run.opts<
      LocalNodeOptions & { runDir: string; busPort: number; healthBase: number; keepLocalMachines?: boolean }
    >();
    await runNode({
      ...options,
      config: resolve(options.config),
      stateDir: resolve(options.stateDir),
      runDir: resolve(options.runDir),
      keysDir: resolve(options.keysDir),
    });
  });
}
