/** Loads and removes the gates while the node does not run. The actuator's program does the work. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { EXIT_CODES, QuorateError } from "@quorate/contracts";
import type { NodeDirs } from "@quorate/queries";
import { DEFAULT_RUN_DIR, DEFAULT_STATE_DIR, lockDirectory } from "@quorate/runtime";
import { serviceEntry } from "@quorate/supervisor";
import type { CommandResult } from "../../output.ts";

/** Throws QuorateError NOT_ROOT. */
export function loadGates(options: { config: string; nodeId: number; stateDir: string }): CommandResult {
  requireRoot("load-gates");
  const { config, nodeId, stateDir } = options;
  return runActuator("load-gates", "--node-id", String(nodeId), "--config", config, "--state-dir", stateDir);
}

/** Throws QuorateError NOT_ROOT, or UNSAFE while the node runs. */
export function removeGates({ runDir, stateDir }: NodeDirs): CommandResult {
  requireRoot("prepare-removal --remove-gates");
  // The supervisor holds the first lock. The evaluator holds the second, also after the supervisor was killed.
  const directories = [runDir ?? DEFAULT_RUN_DIR, DEFAULT_RUN_DIR].map((each) => join(each, "lock"));
  const all = new Set([...directories, stateDir ?? DEFAULT_STATE_DIR]);
  const locks = [...all].filter((path) => existsSync(path)).map(lockOfStoppedNode);
  const result = runActuator("remove-gates");
  for (const lock of locks) lock.release();
  return result;
}

function lockOfStoppedNode(directory: string) {
  try {
    return lockDirectory(directory);
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code !== "ALREADY_RUNNING") throw error;
    throw new QuorateError(
      "UNSAFE",
      "A node runs on this host, and needs its gates.",
      "Stop it first: systemctl stop quorate, or docker compose down",
    );
  }
}

function requireRoot(command: string): void {
  if (process.getuid?.() !== 0)
    throw new QuorateError(
      "NOT_ROOT",
      `\`quorate node ${command}\` sets kernel filters and needs root.`,
      "Run it as root.",
    );
}

function runActuator(...args: string[]): CommandResult {
  const program = ["--disable-warning=ExperimentalWarning", serviceEntry("failover-actuator")];
  const { status, stdout } = spawnSync(process.execPath, [...program, ...args], {
    stdio: ["ignore", "pipe", "inherit"],
    encoding: "utf8",
  });
  const exit = Object.values(EXIT_CODES).find((code) => code === status) ?? EXIT_CODES.error;
  return { json: { said: stdout.trim() }, text: stdout, exit };
}
