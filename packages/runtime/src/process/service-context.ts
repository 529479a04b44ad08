import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { type NodeId, NodeIdSchema, QuorateError, type ServiceName } from "@quorate/contracts";
import { bootId } from "./clock.ts";
import { DecisionRecorder } from "../telemetry/decision-recorder.ts";
import { createLogger, LOG_LEVELS, type Logger } from "../telemetry/logger.ts";
import { readNodeFile, userDirectory } from "./node-file.ts";
import type { Users } from "./users.ts";
import { readRunningRevision } from "../storage/running-revision.ts";
import { type BusCredentials, readBusCredentials } from "../bus/credentials.ts";

/** The paths, settings and shared objects that a service receives at its start. */
export interface ServiceContext {
  service: ServiceName;
  nodeId: NodeId;
  bootId: string;
  stateDir: string;
  runDir: string;
  keysDir: string;
  configFile: string;
  /** `<state-dir>/config/running.conf`. */
  runningConfFile: string;
  /** `<keys-dir>/authkey`. */
  authkeyFile: string;
  /** The base from which every service's health port is derived. With 0, any free ports are used. */
  healthBase: number;
  credentials: BusCredentials;
  /** The users of the processes that give up root. Without them, those stay root. */
  users?: Users | undefined;
  /** See `NodeFile`. */
  newAddress?: string | undefined;
  logger: Logger;
  /** Sends decisions to the node's journal. Without it they are not recorded. */
  decisions?: DecisionRecorder;
}

export const DEFAULT_STATE_DIR = "/var/lib/quorate";
export const DEFAULT_RUN_DIR = "/run/quorate";
export const DEFAULT_KEYS_DIR = "/etc/quorate";
export const DEFAULT_CONFIG_FILE = "/etc/quorate/cluster.conf";
export const DEFAULT_HEALTH_BASE = 7400;

/** The list of the receivers of notifications lies beside the cluster's configuration file. */
export function notifyFilePath(configFile: string): string {
  return join(dirname(configFile), "notify.conf");
}

/**
 * Returns the text of the running config revision, and logs a copy that had to be rejected. Throws QuorateError
 * STATE_MISSING (an empty directory is not treated as a new node) or STATE_CORRUPT.
 */
export function readRunningConf(context: Pick<ServiceContext, "stateDir" | "configFile" | "logger">): string {
  const { stateDir, configFile, logger } = context;
  const { text, source, refused } = readRunningRevision({ stateDir, configFile });
  if (refused !== null)
    logger.warn({ code: refused.code, hint: refused.hint, witness: source }, refused.message);
  return text;
}

/**
 * Reads what the supervisor passes: `--node-id N --state-dir DIR --run-dir DIR`, `QUORATE_LOG_LEVEL`, and the
 * files of the run directory. Throws QuorateError with a remedy.
 */
export function loadServiceContext(
  service: ServiceName,
  argv: readonly string[] = process.argv.slice(2),
  env: NodeJS.ProcessEnv = process.env,
): ServiceContext {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      "node-id": { type: "string" },
      "state-dir": { type: "string", default: DEFAULT_STATE_DIR },
      "run-dir": { type: "string", default: DEFAULT_RUN_DIR },
    },
    strict: true,
  });
  const nodeId = NodeIdSchema.safeParse(Number(values["node-id"]));
  if (!nodeId.success) {
    throw new QuorateError(
      "USAGE",
      `${service}: --node-id must be a whole number from 1 to 4294967295.`,
      "Services are started by `quorate node run`; by hand: main.js --node-id N --state-dir DIR --run-dir DIR.",
    );
  }
  const stateDir = values["state-dir"];
  const runDir = values["run-dir"];
  const node = readNodeFile(runDir);
  const level = LOG_LEVELS.find((name) => name === env["QUORATE_LOG_LEVEL"]) ?? "info";
  // Membership gives up root, so it has a login and a socket of the journal to itself.
  const isUnprivileged = service === "membership" && node.users !== undefined;
  const ownDir = isUnprivileged ? userDirectory(runDir, "membership") : runDir;
  return {
    service,
    nodeId: nodeId.data,
    bootId: bootId(),
    stateDir,
    runDir,
    keysDir: node.keysDir,
    configFile: node.configFile,
    runningConfFile: join(stateDir, "config", "running.conf"),
    authkeyFile: join(node.keysDir, "authkey"),
    healthBase: node.healthBase,
    credentials: readBusCredentials(ownDir),
    users: node.users,
    newAddress: node.newAddress,
    logger: createLogger({ service, node: nodeId.data, level }),
    decisions: new DecisionRecorder({ service, node: nodeId.data, runDir: ownDir }),
  };
}
