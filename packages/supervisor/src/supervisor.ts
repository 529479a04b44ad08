import { existsSync, rmSync } from "node:fs";
import { setPriority } from "node:os";
import { join } from "node:path";
import { issuedBy, type Issuer, QuorateError, type Reason, withRing0Address } from "@quorate/contracts";
import { serveHostStatus } from "@quorate/queries";
import { HostControl, MaintenanceAgent } from "@quorate/maintenance";
import {
  applyNatsServerConf,
  Bus,
  bootId,
  DecisionRecorder,
  EventPublisher,
  identifyProcess,
  type Logger,
  createLogger,
  pidFilePath,
  readBusCredentials,
  writePidFile,
  notifyFilePath,
} from "@quorate/runtime";
import { evacuate } from "./evacuate.ts";
import { rotateLogs } from "./log-file.ts";
import { keepPortTable } from "./port-table.ts";
import { type NodeRunOptions, preflight } from "./preflight.ts";
import { findTool, nodePrograms } from "./programs.ts";
import { protectRenewals, type RenewalProtection } from "./renewal-protection.ts";
import { isReplacingProcesses, restartOutdated } from "./restart-outdated.ts";
import { runFiles, writeRunFiles } from "./run-files.ts";
import { runningConfigReader } from "./running-config.ts";
import { keepStandby } from "./standby.ts";
import { waitForStopRequest } from "./stop-request.ts";
import { SupervisedProcess } from "./supervised-process.ts";
import { chooseUsers } from "./users.ts";

/** How late the exit of an adopted process may be noticed. The exit of a child process is reported at once. */
const ADOPTED_POLL_MS = 50;
const LOG_CHECK_MS = 10_000;
/** The handover and leaving the view take a few round trips, and longer only if the other nodes do not answer. */
const DRAIN_LIMIT_MS = 5000;
const STOP_LIMIT_MS = 5000;
/** The actuator waits for the managed service to stop. */
const ACTUATOR_STOP_LIMIT_MS = 60_000;

/**
 * Runs a node in the foreground until a signal arrives. After a stop it resolves when all processes have exited. After
 * a restart it resolves as soon as they can be left to the next supervisor.
 */
export async function runNode(asked: NodeRunOptions): Promise<void> {
  const logger = createLogger({ service: "supervisor", node: asked.nodeId });
  // The signal handlers are installed first, so that a stop during start-up still stops the processes that were
  // started.
  const stopRequested = waitForStopRequest(logger);
  const { config, running, newAddress, warnings } = await preflight(asked);
  const options = running.has("nats-server") ? { ...asked, busPort: servedPort(asked, warnings) } : asked;
  for (const warning of warnings) logger.warn(warning);
  const chosen = chooseUsers(options, config, findTool("nats-server"));
  const users = "users" in chosen ? chosen.users : undefined;
  const files = runFiles({ ...options, newAddress }, config, users);
  const writeFiles = () => writeRunFiles(options, files, users);
  writeFiles();
  const pidFile = pidFilePath(options.runDir, "supervisor");
  // A supervisor that exits cleanly removes its pid file.
  const wasKilled = existsSync(pidFile);
  const self = identifyProcess(process.pid);
  if (self !== null) writePidFile(pidFile, self);
  await applyNatsServerConf(
    options,
    newAddress === undefined ? config : withRing0Address(config, options.nodeId, newAddress),
  );
  const runningConfig = runningConfigReader(options.stateDir);
  const portTable = keepPortTable(() => ({ ...options, config: runningConfig(), users }), logger);

  const bus = new Bus({
    credentials: readBusCredentials(options.runDir),
    clusterName: config.clusterName,
    nodeId: options.nodeId,
    name: "supervisor",
    logger,
  });
  const { nodeId: node, runDir } = options;
  const decisions = new DecisionRecorder({ service: "supervisor", node, runDir });
  const events = new EventPublisher({ bus, service: "supervisor", runDir, logger, decisions });
  const ends = new Map<string, string>();
  let protection: RenewalProtection | null = null;
  const supervised = nodePrograms(options, users).map(
    (program) =>
      new SupervisedProcess(program, options, {
        started(name, identity, previous) {
          protection?.refresh();
          const facts = { process: name };
          if (previous === null) {
            const reason: Reason = { code: "node_start", message: `${name} started (pid ${identity.pid}).` };
            events.publish("node", "process_started", { old: null, new: identity.pid, reason, facts });
            return;
          }
          const how = ends.get(name) ?? "ended";
          const message = `${name} (pid ${previous}) had exited (${how}) and was restarted (pid ${identity.pid}).`;
          const reason: Reason = { code: "process_ended", message };
          events.publish("node", "process_restarted", { old: previous, new: identity.pid, reason, facts });
        },
        adopted(name, { pid }) {
          const message = `${name} (pid ${pid}) was already running and was kept.`;
          const reason: Reason = { code: "supervisor_restarted", message };
          events.publish("node", "process_adopted", { old: pid, new: pid, reason, facts: { process: name } });
        },
        renewed(name, { pid }, previous) {
          // Membership's login depends on the version that has started the server.
          if (name === "nats-server") repairRunFiles(writeFiles, logger);
          protection?.refresh();
          const message = `${name} (pid ${previous}) was replaced by a new process (pid ${pid}) without an interruption.`;
          const reason: Reason = { code: "process_renewed", message };
          const facts = { process: name };
          events.publish("node", "process_renewed", { old: previous, new: pid, reason, facts });
        },
        ended(name, pid, how, restartInMs, signal) {
          ends.set(name, how.split(":", 1)[0] ?? how);
          logger.warn({ process: name, pid, restartInMs }, `${name} ended: ${how}`);
          const message = `${name} (pid ${pid}) ended: ${how}.`;
          const facts = { process: name, pid, how, restartInMs, ...(signal !== null && { signal }) };
          decisions.record({ reason: { code: "process_exit", message, facts } });
          repairRunFiles(writeFiles, logger);
        },
      }),
  );
  raiseOwnPriority();
  const started = startReason(running.size, wasKilled, options.nodeId, config.clusterName);
  events.publish("node", "node_started", {
    old: null,
    new: "running",
    reason: started,
    facts: { bootId: bootId() },
  });
  for (const one of supervised) one.start(running.get(one.program.name) ?? null);

  // An adopted process that exits is restarted as a child, so polling ends when no adopted process is left.
  const poll = setInterval(() => {
    const adopted = supervised.filter((one) => one.needsPolling);
    for (const one of adopted) one.poll();
    if (adopted.length === 0) clearInterval(poll);
  }, ADOPTED_POLL_MS);
  const rotation = setInterval(() => rotateLogs(join(options.stateDir, "log")), LOG_CHECK_MS);

  const recordReason = (reason: Reason) => {
    logger.info({ code: reason.code }, reason.message);
    decisions.record({ reason });
  };
  if ("obstacle" in chosen) {
    const message = `The processes that read from the network run as root: ${chosen.obstacle}.`;
    recordReason({ code: "runs_as_root", message });
  }
  protection = protectRenewals(supervised, runDir, recordReason);
  const adopted = supervised.filter((one) => running.has(one.program.name));
  const { clusterName, tokenMs } = config;
  const restartControl = new AbortController();
  const restarting = restartOutdated(
    { node: options, clusterName, tokenMs, bus, adopted, isRestart: !wasKilled, recordReason },
    restartControl.signal,
  );
  // A standby is not loaded during the rolling restart, which loads successors of its own.
  const standbyControl = new AbortController();
  void restarting.then(() => keepStandby(supervised, { runningConfig, logger }, standbyControl.signal));

  serveHostStatus(bus, { nodeId: node, clusterName, stateDir: options.stateDir, runDir });
  const closing = new AbortController();
  const control = new HostControl(options.config);
  const maintenance = new MaintenanceAgent(
    {
      bus,
      runDir,
      notifyFile: notifyFilePath(options.config),
      control,
      signal: closing.signal,
      record: recordReason,
      isReplacingProcesses: () => isReplacingProcesses(runDir),
    },
    logger,
  );

  const stop = await stopRequested;
  const planned = maintenance.noteStop();
  const request = { ...stop, issuer: planned.by ?? stop.issuer };
  restartControl.abort();
  await restarting;
  clearInterval(rotation);
  const ended = request.issuer === null ? ` (${request.by})` : "";
  if (request.kind === "restart") {
    standbyControl.abort();
    closing.abort();
    // The missing pid file tells the next supervisor that this was a requested restart and not a crash.
    rmSync(pidFile, { force: true });
    const message = `The supervisor of node ${node} is being restarted${ended}. All other processes keep running.`;
    recordReason(issuedBy({ code: "restart_ordered", message }, request.issuer));
    decisions.close();
    clearInterval(poll);
    await bus.close();
    protection.end();
    // The next supervisor may be of a version that would never remove them.
    await portTable.end();
    return;
  }
  events.publish("node", "node_stopped", {
    old: "running",
    new: "stopped",
    reason: issuedBy(
      { code: "signal", message: `Node ${options.nodeId} is being stopped${ended}.` },
      request.issuer,
    ),
    facts: {},
  });
  await evacuate(bus, options, logger, planned.vmsLeftMs);
  standbyControl.abort();
  await maintenance.leaveLastIfMaster();
  await leave(bus, options, request.issuer, logger);
  await stopAll(supervised);
  closing.abort();
  protection.end();
  decisions.close();
  await Promise.all([stopJournal(supervised), portTable.end()]);
  clearInterval(poll);
  await bus.close();
  rmSync(pidFile, { force: true });
  logger.info("everything has ended");
}

/** Returns the port of the running nats-server. It stays in use, because the running processes are connected to it. */
function servedPort({ runDir, busPort }: NodeRunOptions, warnings: string[]): number {
  let served = busPort;
  try {
    served = Number(new URL(readBusCredentials(runDir).url).port);
  } catch {
    // The credentials were lost with the run directory, so the requested port is used.
  }
  if (served !== busPort) {
    warnings.push(
      `--bus-port ${busPort} takes effect once this node has been stopped. Until then it is ${served}.`,
    );
  }
  return served;
}

function startReason(alive: number, wasKilled: boolean, node: number, cluster: string): Reason {
  if (alive > 0 && !wasKilled) {
    const message = `The supervisor of node ${node} of ${cluster} was started again; ${alive} processes kept running meanwhile.`;
    return { code: "node_restart", message };
  }
  if (alive > 0) {
    const message = `The supervisor of node ${node} of ${cluster} had ended unexpectedly. A new one took over the ${alive} processes that still ran.`;
    return { code: "supervisor_restarted", message };
  }
  const started = `Node ${node} of ${cluster} was started`;
  return wasKilled
    ? {
        code: "node_start_after_kill",
        message: `${started} after all of its processes had been killed or had crashed; the host itself had stayed up.`,
      }
    : { code: "node_start", message: `${started}.` };
}

/** Hands over the master role and leaves the view. This is best effort: safety does not depend on a clean stop. */
async function leave(
  bus: Bus,
  options: NodeRunOptions,
  issuer: Issuer | null,
  logger: Logger,
): Promise<void> {
  const began = performance.now();
  try {
    const order = issuer === null ? {} : { by: issuer };
    await bus.request("quorum-evaluator", "drain", options.nodeId, order, DRAIN_LIMIT_MS);
    logger.info({ tookMs: Math.round(performance.now() - began) }, "handed over and left the cluster");
  } catch (error) {
    logger.warn(
      { error: (error as Error).message },
      "could not leave cleanly; the other nodes will notice after the token timeout",
    );
  }
}

/**
 * Stops the actuator first, while it still gets grants. Membership announces the departure, and stops before the bus.
 */
async function stopAll(supervised: SupervisedProcess[]): Promise<void> {
  const stop = async (names: readonly string[], limitMs: number) => {
    const chosen = supervised.filter((one) => names.includes(one.program.name));
    await Promise.all(chosen.map((one) => one.stop(limitMs)));
  };
  await stop(["failover-actuator"], ACTUATOR_STOP_LIMIT_MS);
  await stop(["quorum-evaluator", "config-distributor"], STOP_LIMIT_MS);
  await stop(["membership"], STOP_LIMIT_MS);
  await stop(["nats-server"], STOP_LIMIT_MS);
}

/** Restores the run files before a process is restarted, because their loss may be why it exited. */
function repairRunFiles(writeFiles: () => void, logger: Logger): void {
  try {
    writeFiles();
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    logger.error({ code: error.code, hint: error.hint }, error.message);
  }
}

/** The journal stops last, so that it records how all other processes ended. */
async function stopJournal(supervised: SupervisedProcess[]): Promise<void> {
  await supervised.find((one) => one.program.name === "journal")?.stop(STOP_LIMIT_MS);
}

function raiseOwnPriority(): void {
  try {
    setPriority(0, -10);
  } catch {
    // This is best effort: some containers refuse it.
  }
}
