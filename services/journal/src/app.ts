import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { type Decision, isAuditCode, JOURNAL_FILE, JOURNAL_SOCKET, type Reason } from "@quorate/contracts";
import { JOURNAL_BOUNDS, JournalStore } from "@quorate/journal-file";
import {
  JournaldCopy,
  lockDirectory,
  identifyProcess,
  type Lifecycle,
  Metrics,
  monotonicUs,
  pidFilePath,
  readPidFile,
  freeSpaceBytes,
  serveHealth,
  type ServiceContext,
  userDirectory,
} from "@quorate/runtime";
import type { FastifyInstance } from "fastify";
import { AddressListener } from "./address-listener.ts";
import { ConsoleLoader } from "./console-loader.ts";
import { NotifierLoader } from "./notifier-loader.ts";
import { JournalSocket } from "./store/socket.ts";
import { Intake } from "./store/intake.ts";
import { ClockWatch, FreeSpaceWatch, SupervisorWatch } from "./host-monitors.ts";
import { AliveStamp, previousEnd } from "./store/unclean-shutdown.ts";

/**
 * The interval of the periodic checks, which take some tens of microseconds. A clock step that is undone within it may
 * be missed.
 */
const POLL_INTERVAL_MS = 2000;

/**
 * Runs the journal service, which receives the decisions of this node's processes and stores them. No safety property
 * depends on it. It does not use the bus for that, because it must record what happens while the bus is down.
 */
export async function runJournal(context: ServiceContext, lifecycle: Lifecycle): Promise<void> {
  const { logger, nodeId, bootId, stateDir, runDir } = context;
  const path = join(stateDir, JOURNAL_FILE);
  const self = identifyProcess(process.pid);
  const run = `${bootId}/journal/${process.pid}-${self?.startTime ?? "0"}`;
  let seq = 0;
  let intake: Intake | null = null;
  const pending: Decision[] = [];
  const journald = new JournaldCopy((problem) =>
    logger.warn({ problem }, "an audit record was not copied to journald"),
  );
  lifecycle.onStop("journald", () => journald.drained());
  const record = (reason: Reason) => {
    if (isAuditCode(reason.code)) journald.send(reason);
    seq += 1;
    logger.info({ code: reason.code, ...reason.facts }, reason.message);
    const decision = ownDecision(context, run, seq, reason);
    if (intake === null) pending.push(decision);
    else intake.take(decision);
  };
  const open = (knownDamage: string | null): JournalStore => {
    const { store, setAside } = JournalStore.open(path, JOURNAL_BOUNDS, knownDamage);
    if (setAside !== null) {
      record({
        code: "JOURNAL_SET_ASIDE",
        message: `The journal was damaged (${setAside}). It is kept as ${JOURNAL_FILE}.corrupt, and a new one was started.`,
      });
    }
    return store;
  };
  const firstOpen = (): JournalStore | null => {
    try {
      return open(null);
    } catch (error) {
      logger.error({ error: (error as Error).message }, "the journal cannot be opened; it is tried again");
      return null;
    }
  };
  // The journal locks the log directory, because the quorum-evaluator locks the state directory itself.
  mkdirSync(join(stateDir, "log"), { recursive: true });
  lockDirectory(join(stateDir, "log"));
  const store = firstOpen();
  const end = store === null ? null : previousEnd(store, { bootId, stateDir, nowMs: Date.now() });
  if (end !== null) record(end);
  store?.prune(Date.now());
  intake = new Intake(store, {
    node: nodeId,
    bootId,
    open,
    onDisk: (problem) =>
      record(
        problem === null
          ? {
              code: "DISK_ACCEPTED",
              message: "The journal can be written again. The buffered entries have been saved.",
            }
          : {
              code: "DISK_REFUSED",
              message: `The journal cannot be written: ${problem}. New entries are kept in memory.`,
              facts: { problem },
            },
      ),
    onGap: (of, service, first, last) =>
      record({
        code: "DECISIONS_LOST",
        message: `${last - first + 1} decision${last === first ? "" : "s"} of ${service} were lost: the journal could not be reached or written when they were made.`,
        facts: { of, service, first, last },
      }),
  });
  for (const decision of pending.splice(0)) intake.take(decision);
  const activeIntake = intake;
  lifecycle.onStop("journal", () => activeIntake.close());
  const socket = new JournalSocket(intake, logger, record);
  await socket.listen(join(runDir, JOURNAL_SOCKET));
  lifecycle.onStop("listener", () => socket.close());
  const membershipSocket = new JournalSocket(intake, logger, record, "membership");
  await membershipSocket.listen(join(userDirectory(runDir, "membership"), JOURNAL_SOCKET));
  lifecycle.onStop("membership's listener", () => membershipSocket.close());

  const consoleLoader = new ConsoleLoader({ runDir, stateDir, authkeyFile: context.authkeyFile, record });
  const addressListener = new AddressListener(context, consoleLoader, logger);
  const notifierLoader = new NotifierLoader(context, record);
  lifecycle.onStop("notifier", () => notifierLoader.close());
  activeIntake.onReceived((decision) => {
    notifierLoader.onDecision(decision);
    consoleLoader.onDecision(decision);
    // The actuator may have added or removed a cluster address.
    if (decision.service === "failover-actuator") addressListener.reconcile();
  });
  lifecycle.onStop("console", async () => {
    await addressListener.close();
    await consoleLoader.close();
  });

  const clock = new ClockWatch();
  const supervisor = new SupervisorWatch();
  const pidFile = pidFilePath(runDir, "supervisor");
  const freeSpace = new FreeSpaceWatch(stateDir);
  const stamp = new AliveStamp(stateDir, bootId);
  const runChecks = () => {
    const all = [
      clock.check(Date.now(), performance.now()),
      supervisor.check(readPidFile(pidFile)?.pid ?? null, !existsSync(pidFile)),
      freeSpace.check(freeSpaceBytes(stateDir)),
    ];
    for (const finding of all) {
      if (finding !== null) record(finding);
    }
    activeIntake.maintain();
    void stamp.renew(performance.now(), Date.now());
  };
  runChecks();
  const metrics = new Metrics("journal", nodeId);
  metrics.total(
    "quorate_journal_decisions_total",
    "Decisions since the start of this process",
    ["what"],
    (report) => {
      const { given, written } = activeIntake.counters;
      report({ what: "given" }, given);
      report({ what: "written" }, written);
      report({ what: "refused" }, socket.refused + membershipSocket.refused);
    },
  );
  metrics.gauge("quorate_journal_waiting", "Decisions that the disk has not taken yet", [], (gauge) =>
    gauge.set(activeIntake.waiting.length),
  );
  const readiness = () =>
    activeIntake.problem === null
      ? { ok: true, message: "decisions are written down" }
      : { ok: false, message: `the disk refuses the journal: ${activeIntake.problem}` };
  const extend = (server: FastifyInstance) => consoleLoader.mount(server, "loopback");
  const health = serveHealth(context, { metrics, readiness, extend, delayMs: 0 });
  lifecycle.onStop("health", () => health.close());

  const timer = setInterval(() => {
    runChecks();
    addressListener.reconcile();
    notifierLoader.reconcile();
  }, POLL_INTERVAL_MS);
  lifecycle.onStop("clock", () => clearInterval(timer));
}

function ownDecision(context: ServiceContext, run: string, seq: number, reason: Reason): Decision {
  return {
    run,
    seq,
    service: "journal",
    node: context.nodeId,
    bootId: context.bootId,
    wallMs: Date.now(),
    monoUs: monotonicUs(),
    code: reason.code,
    message: reason.message,
    facts: { ...reason.facts },
    event: null,
    old: null,
    new: null,
    eventId: null,
    causeId: null,
    term: null,
    view: null,
    config: null,
  };
}
