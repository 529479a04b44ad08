/**
 * The shell script of each setup step. Each script takes the host's lock and checks its preconditions again, because an
 * earlier attempt with a broken connection, or another operator, may still be working on the host.
 */
import type { ClusterConfig, NodeId } from "@quorate/contracts";
import { revisionBytes } from "@quorate/contracts/revision-text";
import { common, setup } from "../../scripts/index.embedded.ts";
import { lockedScript } from "./shell.ts";

export interface SecretFile {
  name: string;
  content: Uint8Array;
  mode: number;
}

interface Preparation {
  node: NodeId;
  document: string;
  keys: readonly SecretFile[];
  service: string | null;
}

/** Generates the host's own key, unless it already has one for this node id. The private half never leaves the host. */
export function ownKeyScript(node: NodeId): string {
  return lockedScript([setup.makeHostKey], { node });
}

/**
 * The keys are embedded in the script, which is sent over standard input, so they never appear in an argument or in a
 * file that others can read.
 */
export function prepareScript(preparation: Preparation): string {
  return preparationScript(preparation, setup.init);
}

/**
 * Prepares a node that has lost its state. It may have voted, so it gets only the configuration. It then has no vote
 * until a master that was elected without it readmits it.
 */
export function reviveScript(preparation: Preparation): string {
  return preparationScript(preparation, setup.revive);
}

/** Returns the arguments for the shell function `save_files`. */
export function fileArguments(files: readonly SecretFile[]): string[] {
  return files.flatMap(({ name, content, mode }) => [
    name,
    mode.toString(8),
    Buffer.from(content).toString("base64"),
  ]);
}

function preparationScript({ node, document, keys, service }: Preparation, lastPiece: string): string {
  const files = [
    ...keys,
    { name: "cluster.conf", content: revisionBytes(document), mode: 0o640 },
    { name: "node.env", content: Buffer.from(`QUORATE_NODE_ID=${node}\n`), mode: 0o644 },
  ];
  return lockedScript(
    [common.saveFiles, setup.prepare, lastPiece],
    { node, service: service ?? "" },
    fileArguments(files),
  );
}

/** `keys` is the digest of the other hosts' keys. It is checked because a concurrent setup may have changed them. */
export function startScript(keys: string): string {
  return lockedScript([common.keysDigest, setup.firstStart], { keys });
}

/** Gives a running node a rolling restart, after which its bus listens on every ring. */
export function restartBusScript({ routePort }: ClusterConfig): string {
  return lockedScript([setup.restartBus], { port: routePort });
}
