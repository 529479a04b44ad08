import { existsSync, rmSync } from "node:fs";
import { setPriority } from "node:os";
import { join } from "node:path";
import { issuedBy, type Issuer, QuorateError, type Reason } from "@quorate/contracts";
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
} from "@quorate/runtime";
import { evacuate } from "./evacuate.ts";
import { rotateLogs } from "./log-file.ts";
import { type NodeRunOptions, preflight, runFiles, writeRunFiles } from "./preflight.ts";
import { renewOutdated } from "./renew-outdated.ts";
import { keepStandby } from "./standby.ts";
import { stopWish } from "./stop-wish.ts";
import { SupervisedProcess } from "./supervised-process.ts";

/** How late the end of an adopted process may be noticed. Children of our own report it themselves. */
const ADOPTED_POLL_MS = 50;
const LOG_CHECK_MS = 10_000;
/** Handing over and leaving the view: a few round trips; more only when the others do not answer. */
const DRAIN_LIMIT_MS = 5000;
const STOP_LIMIT_MS = 5000;
/** The actuator waits for the managed service to stop. */
const ACTUATOR_STOP_LIMIT_MS = 60_000;

/**
 * Runs a node in the foreground until a signal ends it; resolves when everything has ended, or, for a restart, when all
 * may be left to the next supervisor.
 */
export async function runNode(asked: NodeRunOptions): Promise<void> {
  const logger = createLogger({ service: "supervisor", node: asked.nodeId });
  // Before anything is started: who is stopped in that moment has to stop what he started.
  const wished = stopWish(logger);
  const { config, programs, running, warnings } = await preflight(asked);
  const options = running.has("nats-server") ? { ...asked, busPort: servedPort(asked, warnings) } : asked;
  for (const warning of warnings) logger.warn(warning);
  const files = runFiles(options, config);
  writeRunFiles(options, files);
  const pidFile = pidFilePath(options.runDir, "supervisor");
  // Who was not killed takes the file away.
  const wasKilled = existsSync(pidFile);
  const self = identifyProcess(process.pid);
  if (self !== null) writePidFile(pidFile, self);
  await applyNatsServerConf(options, config);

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
  const supervised = programs.map(
    (program) =>
      new SupervisedProcess(program, options, {
        started(name, identity, previous) {
          const facts = { process: name };
          if (previous === null) {
            const reason = { code: "node_start", message: `${name} started (pid ${identity.pid}).` };
            events.publish("node", "process_started", { old: null, new: identity.pid, reason, facts });
            return;
          }
          const how = ends.get(name) ?? "ended";
          const message = `${name} (pid ${previous}) had ended (${how}) and was started again (pid ${identity.pid}).`;
          const reason = { code: "process_ended", message };
          events.publish("node", "process_restarted", { old: previous, new: identity.pid, reason, facts });
        },
        adopted(name, { pid }) {
          const message = `${name} (pid ${pid}) was already running and goes on.`;
          const reason = { code: "supervisor_restarted", message };
          events.publish("node", "process_adopted", { old: pid, new: pid, reason, facts: { process: name } });
        },
        renewed(name, { pid }, previous) {
          const message = `${name} (pid ${previous}) was replaced by a new process (pid ${pid}) without an interruption.`;
          const reason = { code: "process_renewed", message };
          const facts = { process: name };
          events.publish("node", "process_renewed", { old: previous, new: pid, reason, facts });
        },
        ended(name, pid, how, restartInMs) {
          ends.set(name, how.split(":", 1)[0] ?? how);
          logger.warn({ process: name, pid, restartInMs }, `${name} ended: ${how}`);
          const message = `${name} (pid ${pid}) ended: ${how}.`;
          decisions.record({
            reason: { code: "process_exit", message, facts: { process: name, pid, how, restartInMs } },
          });
          repairRunFiles(options, files, logger);
        },
      }),
  );
  preferSelf();
  const started = startReason(running.size, wasKilled, options.nodeId, config.clusterName);
  events.publish("node", "node_started", {
    old: null,
    new: "running",
    reason: started,
    facts: { bootId: bootId() },
  });
  for (const one of supervised) one.start(running.get(one.program.name) ?? null);

  // What was adopted is started anew when it ends, as a child of ours: then there is nothing left to look at.
  const poll = setInterval(() => {
    const adopted = supervised.filter((one) => one.needsPolling);
    for (const one of adopted) one.poll();
    if (adopted.length === 0) clearInterval(poll);
  }, ADOPTED_POLL_MS);
  const rotation = setInterval(() => rotateLogs(join(options.stateDir, "log")), LOG_CHECK_MS);

  const tell = (reason: Reason) => {
    logger.info({ code: reason.code }, reason.message);
    decisions.record({ reason });
  };
  const adopted = supervised.filter((one) => running.has(one.program.name));
  const { clusterName, tokenMs } = config;
  const renewal = new AbortController();
  const renewing = renewOutdated(
    { node: options, clusterName, tokenMs, bus, adopted, isRestart: !wasKilled, tell },
    renewal.signal,
  ).then(async () => {
    const actuator = supervised.find(({ program }) => program.name === "failover-actuator");
    if (actuator !== undefined) await keepStandby(actuator, { ...options, logger }, renewal.signal);
  });

  const wish = await wished;
  renewal.abort();
  await renewing;
  clearInterval(rotation);
  const ended = wish.issuer === null ? ` (${wish.by})` : "";
  if (wish.kind === "restart") {
    // Without it the next supervisor knows that this was ordered.
    rmSync(pidFile, { force: true });
    const message = `The supervisor of node ${node} is being restarted${ended}. All other processes run on.`;
    tell(issuedBy({ code: "restart_ordered", message }, wish.issuer));
    decisions.close();
    clearInterval(poll);
    await bus.close();
    return;
  }
  events.publish("node", "node_stopped", {
    old: "running",
    new: "stopped",
    reason: issuedBy(
      { code: "signal", message: `Node ${options.nodeId} is being stopped${ended}.` },
      wish.issuer,
    ),
    facts: {},
  });
  await evacuate(bus, options, logger);
  await leave(bus, options, wish.issuer, logger);
  await stopAll(supervised);
  decisions.close();
  await stopJournal(supervised);
  clearInterval(poll);
  await bus.close();
  rmSync(pidFile, { force: true });
  logger.info("everything has ended");
}

/** A message server that runs on keeps its port, and with it everybody who knows it by that. */
function servedPort({ runDir, busPort }: NodeRunOptions, warnings: string[]): number {
  let served = busPort;
  try {
    served = Number(new URL(readBusCredentials(runDir).url).port);
  } catch {
    // Lost with the run directory: as asked.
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
    const message = `The supervisor of node ${node} of ${cluster} was started again; ${alive} processes ran on meanwhile.`;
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

/** Hand over, then leave the view. Best effort: nobody's safety depends on a clean stop. */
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
      "could not leave cleanly; the other nodes will notice after a token",
    );
  }
}

/** The actuator first, while grants still come; membership, which says goodbye, before the bus. */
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

/** What a process needs for its start may be what it ended for. */
function repairRunFiles(
  options: NodeRunOptions,
  files: Parameters<typeof writeRunFiles>[1],
  logger: Logger,
): void {
  try {
    writeRunFiles(options, files);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    logger.error({ code: error.code, hint: error.hint }, error.message);
  }
}

/** The journal goes last: it has to hear how everybody else ended. */
async function stopJournal(supervised: SupervisedProcess[]): Promise<void> {
  await supervised.find((one) => one.program.name === "journal")?.stop(STOP_LIMIT_MS);
}

function preferSelf(): void {
  try {
    setPriority(0, -10);
  } catch {
    // A wish; refused in some containers.
  }
}
