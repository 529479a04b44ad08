import { resolve } from "node:path";
import {
  askVersions,
  localTime,
  locateNode,
  openBus,
  type NodeDirs,
  readConfigurationFile,
  readVersions,
  storedRef,
  takeSnapshot,
  versionList,
  type Versions,
} from "@quorate/queries";
import { EXIT_CODES, QuorateError } from "@quorate/contracts";
import { readHostConfig, renderCheck, renderShow, shownValues } from "@quorate/corosync-conf";
import { DEFAULT_RUN_DIR, readNodeFile } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";

/**
 * Reports all diagnostics, including warnings about a valid file. The exit code is 0, or 78 if a node would not start
 * with the file.
 */
export function checkFile(file: string): CommandResult {
  const result = readHostConfig(readConfigurationFile(file), file);
  const { text, exitCode } = renderCheck(file, result);
  const json = {
    ok: exitCode === EXIT_CODES.ok,
    diagnostics: result.ok ? result.warnings : result.diagnostics,
    config: result.ok ? result.config : null,
  };
  return { json, text, exit: exitCode };
}

/**
 * Shows this node's configuration: byte for byte as text, or parsed as JSON. With `effective` it lists every value in
 * effect, and whether it is set in the file, is a default or is derived from others.
 */
export async function showConfiguration(paths: NodeDirs, effective = false): Promise<CommandResult> {
  const snapshot = await takeSnapshot(paths);
  const { configText: text } = snapshot;
  // This must be an error: empty output that is redirected would produce an empty configuration file.
  if (text === null) {
    throw new QuorateError(
      "CONFIG_UNREADABLE",
      `This node has no readable configuration in ${snapshot.stateDir}.`,
      "`quorate status` says what is wrong. `quorate config show` works on the other nodes.",
    );
  }
  const json = {
    ref: storedRef(snapshot),
    source: snapshot.configSource,
    ageMs: snapshot.configAgeMs,
    config: snapshot.config,
  };
  if (!effective) return { json, text };
  const read = readHostConfig(text, "running.conf");
  // If the text does not parse there are no values to show. The snapshot's `config` is null then too.
  return read.ok
    ? { json: { ...json, values: shownValues(read) }, text: renderShow(read) }
    : { json: { ...json, values: [] }, text: "" };
}

/** Whether `stateDir` is not the running node's directory, for example a copy or the disk of another host. */
function isForeign({ stateDir, runDir = DEFAULT_RUN_DIR }: NodeDirs): boolean {
  if (stateDir === undefined) return false;
  try {
    return resolve(readNodeFile(runDir).stateDir) !== resolve(stateDir);
  } catch {
    return true;
  }
}

/** Lists the config revisions that this node has had. They are read from disk if the node is not running. */
export async function showHistory(paths: NodeDirs, limit: number): Promise<CommandResult> {
  const found = await findVersions(paths, limit);
  const json = versionList(found);
  const lines = json.map(({ ref, storedAt, from, reason, doubt }) => {
    const who = from === null ? "" : ` from node ${from}`;
    const doubtNote = doubt === null ? "" : ` (${doubt})`;
    return `version ${ref.version} term ${ref.term} ${ref.digest.slice(0, 12)} ${localTime(storedAt)}${who}: ${reason.message}${doubtNote}\n`;
  });
  return { json, text: [...lines, ...found.leftOut.map((why) => `left out: ${why}\n`)].join("") };
}

async function findVersions(paths: NodeDirs, limit: number): Promise<Versions> {
  if (paths.stateDir !== undefined && isForeign(paths)) return readVersions(paths.stateDir, limit);
  const where = locateNode(paths);
  try {
    const bus = await openBus(where);
    try {
      return await askVersions(bus, where.nodeId, limit);
    } finally {
      await bus.close();
    }
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code === "NOT_ROOT") throw error;
    return readVersions(where.stateDir, limit);
  }
}
