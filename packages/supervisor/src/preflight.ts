import { existsSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { findNode, loadConfiguration, parseConfiguration, refuseDangerous } from "@quorate/queries";
import { type ClusterConfig, type NodeId, QuorateError, SERVICES } from "@quorate/contracts";
import {
  findUsers,
  healthPortOf,
  lockDirectory,
  type ProcessIdentity,
  pidFilePath,
  type RunningRevision,
  readHostKeys,
  readNodeFile,
  readPidFile,
  readRunningRevision,
  hostAddresses,
  checkClusterKeys,
} from "@quorate/runtime";
import { addressMissing, awaitsAddressText, newAddressOf, refuseCopy } from "./new-address.ts";
import { nodePrograms } from "./programs.ts";
import { makeDirectory } from "./run-files.ts";
import { findRunning } from "./supervised-process.ts";

export interface NodeRunOptions {
  config: string;
  nodeId: NodeId;
  stateDir: string;
  runDir: string;
  keysDir: string;
  busPort: number;
  healthBase: number;
  /**
   * When the node stops, VMs on this host's local disks keep running, behind closed gates. Commander derives this name
   * from `--keep-local-machines`.
   */
  keepLocalMachines?: boolean;
}

export interface Preflight {
  config: ClusterConfig;
  /** The processes that a previous supervisor left running, by program name. */
  running: Map<string, ProcessIdentity>;
  /** The address that this host has instead of the one in `config`. */
  newAddress: string | undefined;
  /** Problems that were not fatal, for example because the node's processes are running already. */
  warnings: string[];
}

/**
 * Checks everything that can be checked before any process starts. If a previous supervisor left processes running,
 * problems that only affect a start become warnings, so that those processes are not abandoned.
 */
export async function preflight(options: NodeRunOptions): Promise<Preflight> {
  if (process.getuid?.() !== 0) {
    throw new QuorateError(
      "NOT_ROOT",
      "`quorate node run` sets addresses and kernel filters and needs root.",
      "Run it as root, or start its systemd unit: systemctl start quorate",
    );
  }
  refuseSecond(options.runDir);
  holdRunDirectory(options.runDir);
  const running = findRunning(nodePrograms(options, findUsers()), options.runDir);
  const warnings: string[] = [];
  const attempt = async (check: () => void | Promise<void>, isHarmless = running.size > 0) => {
    try {
      await check();
    } catch (error) {
      if (!isHarmless || !(error instanceof QuorateError)) throw error;
      warnings.push(`${error.message} ${error.hint}`);
    }
  };
  const runningConf = join(options.stateDir, "config", "running.conf");
  const revision = readRunning(options);
  // A committed configuration takes precedence: a half-edited file must not keep a rebooted host from rejoining.
  const isCommitted = (revision.ref?.term ?? 0) > 0;
  let file: ClusterConfig | null = null;
  await attempt(
    () => {
      const { config } = loadConfiguration(options.config);
      file = config;
      refuseDangerous(config, options.config);
      findNode(config, String(options.nodeId));
    },
    running.size > 0 || isCommitted,
  );
  if (revision.refused !== null) warnings.push(`${revision.refused.message} ${revision.refused.hint}`);
  if (!existsSync(join(options.stateDir, "evaluator.json"))) {
    warnings.push(
      "evaluator.json is missing: the node has no vote until a master that was elected without it readmits it.",
    );
  }
  const { config } = parseConfiguration(revision.text, runningConf);
  await attempt(() => refuseDangerous(config, runningConf));
  const self = findNode(config, String(options.nodeId));
  await attempt(() => checkClusterKeys(options.keysDir));
  await attempt(() => void readHostKeys(options.keysDir, options.nodeId));
  const own = hostAddresses();
  const newAddress = mayTakeNewAddress(options.runDir, running) ? newAddressOf(self, file, own) : undefined;
  if (newAddress !== undefined) {
    await attempt(() => refuseCopy(self, config.routePort));
    warnings.push(awaitsAddressText(self.id, newAddress));
  }
  const address = newAddress ?? self.addresses[0] ?? "";
  await attempt(() => {
    if (!own.includes(address)) throw addressMissing(self, own, options.config);
  });
  if (!running.has("nats-server")) {
    await refuseTaken("127.0.0.1", options.busPort, "the local NATS server", "--bus-port");
    await attempt(() =>
      refuseTaken(address, config.routePort, "the bus between nodes", "another route port"),
    );
  }
  for (const service of SERVICES) {
    if (running.has(service) || options.healthBase === 0) continue;
    const port = healthPortOf(service, options.healthBase);
    // A service works without its health port, so this must not keep a rebooted host from rejoining.
    await attempt(() => refuseTaken("127.0.0.1", port, `${service}'s health port`, "--health-base"), true);
  }
  return { config, running, newAddress, warnings };
}

function refuseSecond(runDir: string): void {
  const other = readPidFile(pidFilePath(runDir, "supervisor"));
  if (other === null) return;
  throw new QuorateError(
    "ALREADY_RUNNING",
    `Process ${other.pid} runs this node already (run directory ${runDir}).`,
    `Stop it first: kill ${other.pid}. A second node on the same host needs its own --run-dir, --state-dir and ports.`,
  );
}

/**
 * Locks the run directory. The pid file is only informative; this lock still works if that file is deleted, and in a
 * container, where the other supervisor's processes are invisible.
 */
function holdRunDirectory(runDir: string): void {
  makeDirectory(join(runDir, "pids"), 0o755);
  // Other users can open the run directory itself, and so could lock it.
  makeDirectory(join(runDir, "lock"), 0o700);
  try {
    lockDirectory(join(runDir, "lock"));
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code !== "ALREADY_RUNNING") throw error;
    throw new QuorateError(
      "ALREADY_RUNNING",
      `Another process runs this node already (run directory ${runDir}).`,
      "It is the host's own service or in another container: systemctl status quorate; docker ps. Stop it first, or this one.",
      { cause: error },
    );
  }
}

function readRunning(options: NodeRunOptions): RunningRevision {
  try {
    return readRunningRevision({ stateDir: options.stateDir, configFile: options.config });
  } catch (error) {
    throw error instanceof QuorateError && error.code === "STATE_MISSING" ? stateMissing(options) : error;
  }
}

function stateMissing(options: NodeRunOptions): QuorateError {
  return new QuorateError(
    "STATE_MISSING",
    `${options.stateDir} contains no state. If this node has run before, it may have voted, so it does not start as a new one.`,
    `If the node is new: quorate init --config ${options.config} --node-id ${options.nodeId} ` +
      `--state-dir ${options.stateDir} --keys-dir ${options.keysDir}. If it has run before, do not run init, and do not restore ` +
      "an old copy, because it could vote twice: save the output of `quorate config show` on another node as " +
      `${options.stateDir}/config/running.conf, and nothing else.`,
  );
}

/** Running processes keep their address, unless they were started with a new one. */
function mayTakeNewAddress(runDir: string, running: Preflight["running"]): boolean {
  try {
    return running.size === 0 || readNodeFile(runDir).newAddress !== undefined;
  } catch {
    return false;
  }
}

/** Throws QuorateError PORT_TAKEN. */
async function refuseTaken(host: string, port: number, what: string, option: string): Promise<void> {
  const server = createServer();
  await new Promise<void>((resolve, reject) => {
    server.once("error", (error: NodeJS.ErrnoException) => {
      if (error.code !== "EADDRINUSE") resolve();
      else {
        reject(
          new QuorateError(
            "PORT_TAKEN",
            `Another program listens on ${host} port ${port}, which ${what} needs.`,
            `Find it: ss -ltnp 'sport = :${port}'. Stop it, or choose ${option}.`,
          ),
        );
      }
    });
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve()));
  });
}
