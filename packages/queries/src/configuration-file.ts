import { closeSync, existsSync, openSync, readSync } from "node:fs";
import { join } from "node:path";
import {
  type ClusterConfig,
  type NodeConfig,
  type NodeId,
  NodeIdSchema,
  QuorateError,
} from "@quorate/contracts";
import { canonicalAddress } from "@quorate/contracts/addresses";
import { revisionText } from "@quorate/contracts/revision-text";
import {
  bareWord,
  type ConfDocument,
  dangerousEntries,
  formatDiagnostic,
  nearestWord,
  readHostConfig,
  refusalError,
} from "@quorate/corosync-conf";

export interface LoadedConfiguration {
  text: string;
  config: ClusterConfig;
  document: ConfDocument;
  /** One line per warning. A valid file may still not mean what its author intended. */
  warnings: string[];
}

/** More than the largest valid file. The limit keeps a disk image or an endless device from being read in full. */
const CONFIGURATION_BYTES_MAXIMUM = 4 * 1024 * 1024 + 1;

function readAtMost(path: string, maximum: number): Buffer {
  const file = openSync(path, "r");
  try {
    const parts: Buffer[] = [];
    for (let left = maximum; left > 0;) {
      const part = Buffer.alloc(Math.min(left, 256 * 1024));
      const count = readSync(file, part, 0, part.length, null);
      if (count === 0) break;
      parts.push(part.subarray(0, count));
      left -= count;
    }
    return Buffer.concat(parts);
  } finally {
    closeSync(file);
  }
}

/** Reads the file without validating it. Throws QuorateError CONFIG_UNREADABLE. */
export function readConfigurationFile(path: string): string {
  try {
    return revisionText(readAtMost(path, CONFIGURATION_BYTES_MAXIMUM));
  } catch (error) {
    throw new QuorateError(
      "CONFIG_UNREADABLE",
      `Cannot read ${path}: ${(error as Error).message}.`,
      "Name a file in the format of corosync.conf, and check its path and mode.",
      { cause: error },
    );
  }
}

/** Reads and checks a file. Throws QuorateError CONFIG_UNREADABLE, CONFIG_SYNTAX or CONFIG_INVALID. */
export function loadConfiguration(path: string): LoadedConfiguration {
  return parseConfiguration(readConfigurationFile(path), path);
}

/** Like `loadConfiguration`, for text that is already in memory. `fileName` is only used in messages. */
export function parseConfiguration(text: string, fileName: string): LoadedConfiguration {
  const result = readHostConfig(text, fileName);
  if (!result.ok) throw refusalError(result);
  return {
    text,
    config: result.config,
    document: result.document,
    warnings: result.warnings.filter(({ severity }) => severity === "warning").map(formatDiagnostic),
  };
}

/** Returns the name that the user meant: an exact match, or else the only match that ignores case. */
export function matchName(names: readonly string[], wanted: string): string | undefined {
  if (names.includes(wanted)) return wanted;
  // macOS writes an accent as a separate combining character.
  const plain = (text: string) => text.normalize().toLowerCase();
  const [found, ...more] = new Set(names.filter((name) => plain(name) === plain(wanted)));
  return more.length === 0 ? found : undefined;
}

/**
 * Finds a node by id, then by name, then by any of its addresses. The order matters, because a name may look like
 * another node's id. Informal spellings are accepted too: `node-3`, a different case, or an address with a mask. Throws
 * QuorateError NODE_UNKNOWN.
 */
export function findNode(config: ClusterConfig, wanted: string): NodeConfig {
  const { nodes } = config;
  const bare = bareWord(wanted);
  const name = matchName(
    nodes.flatMap((each) => each.name ?? []),
    bare,
  );
  const address = canonicalAddress(bare) ?? bare;
  const number = /^(?:node[\s:_#-]*|#)?0*(\d+)$/i.exec(bare)?.[1];
  const node =
    nodes.find(({ id }) => String(id) === bare) ??
    nodes.find((each) => each.name === bare) ??
    nodes.find(({ addresses }) => addresses.includes(address)) ??
    nodes.find((each) => (name === undefined ? String(each.id) === number : each.name === name));
  if (node !== undefined) return node;
  const known = nodes.map(({ id, name, addresses }) => `${id} (${name ?? addresses[0]})`).join(", ");
  const near = nearestWord(
    bare,
    nodes.flatMap(({ name, addresses }) => [name ?? "", ...addresses]),
  );
  throw new QuorateError(
    "NODE_UNKNOWN",
    `No node ${wanted} is in the node list.`,
    `${near === undefined ? "" : `Did you mean ${near}? `}The list has: ${known}. Name a node by its id, name or address.`,
  );
}

/**
 * Resolves a node for a query about the past. An id is not checked, because the node may have left the node list.
 * Throws QuorateError NODE_UNKNOWN.
 */
export function nodeIdOf(wanted: string, config: ClusterConfig | null): NodeId {
  const parsed = NodeIdSchema.safeParse(/^\d+$/.test(wanted) ? Number(wanted) : Number.NaN);
  if (parsed.success) return parsed.data;
  if (config !== null) return findNode(config, wanted).id;
  throw new QuorateError(
    "NODE_UNKNOWN",
    `The node list cannot be read, so ${wanted} was not found.`,
    "Use the node's id instead.",
  );
}

/**
 * Reads the node's running configuration from disk, which also works while the node is down. Returns null on failure.
 */
export function runningConfiguration(stateDir: string): ClusterConfig | null {
  return configurationOf(runningText(stateDir));
}

/** Returns the unparsed text of the running configuration, or null if it cannot be read. */
export function runningText(stateDir: string): string | null {
  const path = join(stateDir, "config", "running.conf");
  if (!existsSync(path)) return null;
  try {
    return readConfigurationFile(path);
  } catch {
    return null;
  }
}

/** Parses the text of a configuration. Returns null if this version cannot parse it. */
export function configurationOf(text: string | null): ClusterConfig | null {
  if (text === null) return null;
  try {
    return parseConfiguration(text, "running.conf").config;
  } catch {
    return null;
  }
}

/** Throws QuorateError CONFIG_INVALID when the file asks for what would be dangerous to ignore. */
export function refuseDangerous(config: ClusterConfig, fileName: string): void {
  const dangerous = dangerousEntries(config);
  if (dangerous.length === 0) return;
  throw new QuorateError(
    "CONFIG_INVALID",
    dangerous.map((entry) => `${fileName}:${entry.line}:${entry.column}: ${entry.message}`).join("\n"),
    dangerous.map((entry) => entry.hint).join("\n"),
  );
}
