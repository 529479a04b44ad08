import { existsSync, mkdirSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { findNode, loadConfiguration, refuseDangerous } from "@quorate/answers";
import {
  type ConfigRef,
  ConfigRefSchema,
  EvaluatorStateSchema,
  type NodeId,
  QuorateError,
} from "@quorate/contracts";
import { initialState } from "@quorate/core-quorum";
import { documentDigest, encodeText } from "@quorate/corosync-conf";
import { holdDirectory, readStateFile, writeFileDurablySync, writeStateFileSync } from "@quorate/runtime";
import { hostAddresses } from "../host-addresses.ts";
import { createClusterKeys } from "../keys/cluster-keys.ts";

export interface InitOptions {
  config: string;
  nodeId: NodeId;
  stateDir: string;
  keysDir: string;
  force: boolean;
}

/**
 * Writes keys that are missing and this node's first state. Answers what it did, one line each. Throws QuorateError
 * ALREADY_RUNNING where the node runs: it would write what it remembers over the new state.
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
  const held = await holdDirectory(stateDir);
  try {
    const known = Math.max(
      knownTerm(() => readStateFile(evaluatorFile, EvaluatorStateSchema)),
      knownTerm(() => readStateFile(join(configDir, "running.json"), ConfigRefSchema)),
    );
    const made = createClusterKeys(resolve(options.keysDir), config);
    // With --force: the history of documents would else be newer than the first one.
    rmSync(configDir, { recursive: true, force: true });
    mkdirSync(configDir, { recursive: true, mode: 0o700 });
    const ref: ConfigRef = { term: 0, version: config.configVersion, digest: documentDigest(text) };
    // The document first: state without a document would be a node that cannot start and cannot be made again.
    writeFileDurablySync(runningConf, encodeText(text), { mode: 0o600 });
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

/** What is damaged says nothing; the other file, and the other nodes, know as much. */
function knownTerm(read: () => { term: number } | null): number {
  try {
    return read()?.term ?? 0;
  } catch (error) {
    if (error instanceof QuorateError) return 0;
    throw error;
  }
}

/** Nothing more than a note: keys may be made on any machine. */
function wrongHostNote(nodeId: NodeId, ring0: string): string {
  const again = "quorate init --force --node-id N, before it is started";
  return `note: this host does not have ${ring0}, the address of node ${nodeId}. If it is another node: ${again}`;
}
