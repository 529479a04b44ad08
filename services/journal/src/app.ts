import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { type Decision, JOURNAL_FILE, JOURNAL_SOCKET, type Reason } from "@quorate/contracts";
import { JOURNAL_BOUNDS, JournalStore } from "@quorate/journal-file";
import {
  holdDirectory,
  identifyProcess,
  type Lifecycle,
  Metrics,
  monotonicUs,
  pidFilePath,
  readPidFile,
  roomInBytes,
  type ServiceContext,
} from "@quorate/runtime";
import type { FastifyInstance } from "fastify";
import { AddressDoor } from "./address-door.ts";
import { ConsoleDoor } from "./console-door.ts";
import { Door } from "./door.ts";
import { HealthPorts } from "./health-ports.ts";
import { Intake } from "./intake.ts";
import { ClockWatch, RoomWatch, SupervisorWatch } from "./look-around.ts";
import { previousEnd } from "./previous-end.ts";

/** A wall clock that was set and set back within this may be missed. Costs a few ten microseconds. */
const LOOK_EVERY_MS = 2000;

/**
 * Keeps the node's journal: takes what the processes of this node decided, writes it down, answers nobody's safety
 * depends on it. Not on the bus: it has to hear what happens while the bus is down.
 */
export async function runJournal(context: ServiceContext, lifecycle: Lifecycle): Promise<void> {
  const { logger, nodeId, bootId, stateDir, runDir } = context;
  const path = join(stateDir, JOURNAL_FILE);
  const self = identifyProcess(process.pid);
  const run = `${bootId}/journal/${process.pid}-${self?.startTime ?? "0"}`;
  let seq = 0;
  let intake: Intake | null = null;
  const held: Decision[] = [];
  const record = (reason: Reason) => {
    seq += 1;
    logger.info({ code: reason.code, ...reason.facts }, reason.message);
    const decision = ownDecision(context, run, seq, reason);
    if (intake === null) held.push(decision);
    else intake.take(decision);
  };
  const open = (distrust: string | null): JournalStore => {
    const { store, setAside } = JournalStore.open(path, JOURNAL_BOUNDS, distrust);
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
  // The state folder itself is held by the quorum-evaluator.
  mkdirSync(join(stateDir, "log"), { recursive: true });
  await holdDirectory(join(stateDir, "log"));
  const store = firstOpen();
  const end = store === null ? null : previousEnd(store, bootId);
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
              message: "The disk accepts the journal again. What had waited is written now.",
            }
          : {
              code: "DISK_REFUSED",
              message: `The disk refuses the journal: ${problem}. New entries are kept in memory.`,
              facts: { problem },
            },
      ),
    onGap: (of, service, first, last) =>
      record({
        code: "DECISIONS_LOST",
        message: `${last - first + 1} decision${last === first ? "" : "s"} of ${service} were lost: the journal could not be reached when they were made.`,
        facts: { of, service, first, last },
      }),
  });
  for (const decision of held.splice(0)) intake.take(decision);
  const keeper = intake;
  lifecycle.onStop("journal", () => keeper.close());
  const door = new Door(intake, logger);
  await door.listen(join(runDir, JOURNAL_SOCKET));
  lifecycle.onStop("door", () => door.close());

  const consoleDoor = new ConsoleDoor({ runDir, stateDir, authkeyFile: context.authkeyFile, record });
  const addressDoor = new AddressDoor(context, consoleDoor, logger);
  keeper.onTaken((decision) => {
    consoleDoor.hear(decision);
    // An address may have come or gone.
    if (decision.service === "failover-actuator") addressDoor.look();
  });
  lifecycle.onStop("console", async () => {
    await addressDoor.close();
    await consoleDoor.close();
  });

  const clock = new ClockWatch();
  const supervisor = new SupervisorWatch();
  const pidFile = pidFilePath(runDir, "supervisor");
  const room = new RoomWatch(stateDir);
  const look = () => {
    const all = [
      clock.look(Date.now(), performance.now()),
      supervisor.look(readPidFile(pidFile)?.pid ?? null, !existsSync(pidFile)),
      room.look(roomInBytes(stateDir)),
    ];
    for (const seen of all) {
      if (seen !== null) record(seen);
    }
    keeper.look();
  };
  look();
  const metrics = new Metrics("journal", nodeId);
  metrics.total(
    "quorate_journal_decisions_total",
    "Decisions since the start of this process",
    ["what"],
    (say) => {
      const { given, written } = keeper.counters;
      say({ what: "given" }, given);
      say({ what: "written" }, written);
      say({ what: "refused" }, door.refused);
    },
  );
  metrics.gauge("quorate_journal_waiting", "Decisions that the disk has not taken yet", [], (gauge) =>
    gauge.set(keeper.waiting.length),
  );
  const readiness = () =>
    keeper.problem === null
      ? { ok: true, message: "decisions are written down" }
      : { ok: false, message: `the disk refuses the journal: ${keeper.problem}` };
  const extend = (server: FastifyInstance) => consoleDoor.open(server, "loopback");
  const { healthBase } = context;
  const ports = new HealthPorts({ runDir, healthBase, own: { metrics, readiness }, extend }, logger);
  await ports.look();
  lifecycle.onStop("health", () => ports.close());

  const timer = setInterval(() => {
    look();
    addressDoor.look();
    void ports.look();
  }, LOOK_EVERY_MS);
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
