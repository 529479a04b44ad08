import { existsSync, mkdirSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { revisionBytes } from "@quorate/contracts/revision-text";
import { findNode, loadConfiguration, refuseDangerous } from "@quorate/queries";
import {
  type ConfigRef,
  ConfigRefSchema,
  EvaluatorStateSchema,
  type NodeId,
  QuorateError,
} from "@quorate/contracts";
import { initialState } from "@quorate/core-quorum";
import { revisionDigest } from "@quorate/corosync-conf";
import {
  lockDirectory,
  readStateFile,
  writeFileDurablySync,
  writeStateFileSync,
  hostAddresses,
  createClusterKeys,
} from "@quorate/runtime";

export interface InitOptions {
  config: string;
  nodeId: NodeId;
  stateDir: string;
  keysDir: string;
  force: boolean;
}

/**
 * Writes any missing keys and this node's initial state. Returns one line for each thing done. Throws QuorateError
 * ALREADY_RUNNING if the node is running, because it would overwrite the new state from memory.
 */
export async function initNode(options: InitOptions): Promise<string[]> {
  const { text, config } = loadConfiguration(options.config);
  refuseDangerous(config, options.config);
  const [ring0 = ""] = findNode(config, String(options.nodeId)).addresses;
  const stateDir = resolve(options.stateDir);
  const configDir = join(stateDir, "config");
  const runningConf = join(configDir, "running.conf");
  const evaluatorFile = join(stateDir, "evaluator.json");
  const existing = [evaluatorFile, runningConf].filter((path) => existsSync(path));
  if (existing.length > 0 && !options.force) {
    throw new QuorateError(
      "UNSAFE",
      `${existing.join(" and ")} already there. This node may have voted, and without its state it could vote twice.`,
      "Nothing was changed. If the old state is certainly not needed any more, add --force.",
    );
  }
  mkdirSync(stateDir, { recursive: true, mode: 0o700 });
  const held = lockDirectory(stateDir);
  try {
    const known = Math.max(
      knownTerm(() => readStateFile(evaluatorFile, EvaluatorStateSchema)),
      knownTerm(() => readStateFile(join(configDir, "running.json"), ConfigRefSchema)),
    );
    const made = createClusterKeys(resolve(options.keysDir), config);
    // With --force there may be old revisions, which would count as newer than the initial one.
    rmSync(configDir, { recursive: true, force: true });
    mkdirSync(configDir, { recursive: true, mode: 0o700 });
    const ref: ConfigRef = { term: 0, version: config.configVersion, digest: revisionDigest(text) };
    // The configuration is written first. With state but no configuration, a node could neither start nor be
    // initialised again.
    writeFileDurablySync(runningConf, revisionBytes(text), { mode: 0o600 });
    writeStateFileSync(join(configDir, "running.json"), ref);
    writeStateFileSync(evaluatorFile, initialState(config, ref, options.nodeId, known));
    return [
      ...made.map((name) => `made ${join(resolve(options.keysDir), name)}`),
      ...(made.length === 0
        ? []
        : [`copy all of ${resolve(options.keysDir)} to every other node, and keep the files' modes`]),
      `node ${options.nodeId} of ${config.clusterName} is prepared; its state is in ${stateDir}`,
      ...(hostAddresses().includes(ring0) ? [] : [wrongHostNote(options.nodeId, ring0)]),
    ];
  } finally {
    held.release();
  }
}

/**
 * Returns the term stored in a file, or 0 if the file is missing or damaged. The other file and the other nodes know
 * the term too.
 */
function knownTerm(read: () => { term: number } | null): number {
  try {
    return read()?.term ?? 0;
  } catch (error) {
    if (error instanceof QuorateError) return 0;
    throw error;
  }
}

/** This is a note and not an error, because keys may be created on any computer. */
function wrongHostNote(nodeId: NodeId, ring0: string): string {
  const again = "quorate init --force --node-id N, before it is started";
  return `note: this host does not have ${ring0}, the address of node ${nodeId}. If it is another node: ${again}`;
}
