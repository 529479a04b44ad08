import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import {
  type StepArguments,
  type ClusterConfig,
  QuorateError,
  type StoredMessage,
  carryShortForm,
  carryVoterState,
  readShortVoterState,
  readVoterState,
} from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { hostConfig, readSentRevision } from "@quorate/corosync-conf";
import {
  DISK_SETTLE_US,
  QuorumLoop,
  type QuorumInput,
  type QuorumState,
  warmUpHandOvers,
  startQuorum,
  timingOf,
} from "@quorate/core-quorum";
import {
  ReportQueue,
  BoottimeJumpDetector,
  DiskWatch,
  Bus,
  EventPublisher,
  lockDirectory,
  InputRecorder,
  type Lifecycle,
  LoopClock,
  Metrics,
  monotonicUs,
  recordBus,
  readRunningConf,
  warmUpWhenSettled,
  type ServiceContext,
  serveRecording,
  StallWatch,
  TwoSlotStateFile,
  serveHealth,
} from "@quorate/runtime";
import { CpuWaits } from "./cpu-waits.ts";
import {
  EVALUATOR_STATE_FILE,
  persistForBoot,
  loadDurableState,
  withStoredBootState,
} from "./durable-state.ts";
import { EventDiff } from "./event-diff.ts";
import { diskReason, memoryProblem, statusReply, diskProblem } from "./host-problems.ts";

/** Wires the quorum core to the bus and to the disk. */
export async function runQuorumEvaluator(context: ServiceContext, lifecycle: Lifecycle): Promise<void> {
  const { nodeId, logger, stateDir, bootId, decisions } = context;
  lockDirectory(stateDir);
  const text = readRunningConf(context);
  const running = { config: hostConfig(text, context.runningConfFile), text };
  const { durable: onDisk, lost } = loadDurableState(stateDir, running, nodeId);
  const durable = withStoredBootState(onDisk, context.runDir, bootId);
  if (lost !== null) logger.error({ code: lost.code }, lost.message);

  const metrics = new Metrics("quorum-evaluator", nodeId);
  const { clusterName } = running.config;
  const bus = new Bus({
    credentials: context.credentials,
    clusterName,
    nodeId,
    name: "quorum-evaluator",
    logger,
    metrics,
  });
  lifecycle.onStop("bus", () => bus.close());
  const events = new EventPublisher({
    bus,
    service: "quorum-evaluator",
    runDir: context.runDir,
    logger,
    decisions,
  });
  const diff = new EventDiff(events);
  if (lost !== null) diff.amnesiaFound(lost);

  const persistSeconds = metrics.histogram(
    "quorate_persist_seconds",
    "Time to make a vote durable",
    [0.001, 0.002, 0.005, 0.01, 0.05, 0.2, 1],
  );
  const stateFile = new TwoSlotStateFile(join(stateDir, EVALUATOR_STATE_FILE));
  const boottime = new BoottimeJumpDetector();
  const cpuWaits = new CpuWaits();
  const stalls = new StallWatch(
    (reason) => decisions?.record({ reason }),
    (forUs) => cpuWaits.note(forUs, monotonicUs()),
  );
  recordBus(bus, decisions);
  const clock = new LoopClock((dueUs) => stalls.onTimerFired(dueUs));
  const reports = new ReportQueue();
  const recorder = new InputRecorder<QuorumState, StepArguments<QuorumInput>>({
    service: "quorum-evaluator",
    node: nodeId,
  });
  const readRevision = revisionReader(context);
  let diskError: Error | null = null;
  let unreadable = 0;
  const countUnreadable = <Read>(voterState: Read | null): Read | null => {
    if (voterState === null) unreadable += 1;
    return voterState;
  };
  const seed = createHash("sha256").update(`${nodeId} ${bootId} ${monotonicUs()}`).digest().readUInt32BE(0);
  const loop = new QuorumLoop(startQuorum(durable, { nowUs: monotonicUs(), bootId, seed }), running.config, {
    recorder,
    nowUs: clock.nowUs,
    isAhead: (instant) => Date.parse(instant) > Date.now(),
    wakeAfter: (delayUs, wake) => clock.wakeAfter(delayUs, wake),
    suspendedUs: () => boottime.check(),
    persist(state) {
      const fromMs = performance.now();
      stateFile.write(state);
      persistSeconds.observe((performance.now() - fromMs) / 1000);
    },
    persistForBoot: (state) => persistForBoot(context.runDir, state),
    onDiskError(error) {
      if ((error === null) !== (diskError === null)) decisions?.record({ reason: diskReason(error) });
      if (error !== null && diskError === null)
        logger.error(
          { error: error.message },
          "The disk refuses to store this node's votes. Until it accepts them, this node does not vote.",
        );
      diskError = error;
    },
    send(effect) {
      if (effect.kind === "ballot")
        bus.publishLocal("ballot", {
          stampUs: monotonicUs(),
          ballot: carryVoterState(effect.ballot),
          short: carryShortForm(effect.ballot, effect.shortFor),
        });
      else bus.publishLocal("grant", effect.grant);
    },
    publish: (message) => bus.publishLocal("quorum", message),
    logDecision(message, reasons) {
      const work = () => {
        decisions?.setContext({
          term: message.term,
          view: `${message.view.term}.${message.view.number}`,
          config: message.stored.version,
        });
        for (const reason of reasons) {
          logger.info({ code: reason.code, ...reason.facts }, reason.message);
          decisions?.record({ reason });
        }
        diff.publish(message, reasons);
      };
      // A call without reasons is usually the status that is repeated every token.
      if (reasons.length === 0) reports.addQuiet(work);
      else reports.add(work);
    },
    soon: setImmediate,
    later: (work) => reports.add(work),
    barrier: (answer) => void bus.barrier().then(answer),
    readVoterState: (carried) => countUnreadable(readVoterState(carried)),
    readShortVoterState: (carried, echo) => countUnreadable(readShortVoterState(carried, echo)),
    readRevision,
  });
  lifecycle.onStop("loop", () => {
    clock.stop();
    reports.flush();
  });

  bus.subscribeLocal("heard", (message) => loop.heard(message));
  bus.subscribeLocal("heard-short", (message) => loop.heardShort(message));
  bus.subscribeLocal("peers", (message) => loop.peers(message));
  bus.subscribeLocal("report", (message) => {
    loop.report(message);
    cpuWaits.noteReport(message, monotonicUs());
  });
  bus.subscribeLocal("stored", (message) => loop.stored(message));
  loop.start();
  const tokenMs = () => loop.snapshot.durable.voters.tokenMs;
  const disk: DiskWatch = new DiskWatch(
    stateDir,
    () => Math.max(1000, tokenMs()),
    (answer) =>
      loop.health(
        diskProblem(answer, stateDir) ??
          memoryProblem(readMemory()) ??
          cpuWaits.problem(monotonicUs(), tokenMs() * 1000),
        { isDiskSaturated: disk.isSaturated(DISK_SETTLE_US / 1000) },
      ),
  );
  lifecycle.onStop("disk watch", () => disk.stop());
  const warmUpDiff = new EventDiff({ publish: (...event) => events.warmUp(...event) });
  warmUpWhenSettled(
    lifecycle,
    warmUpHandOvers((message, reasons) => warmUpDiff.publish(message, reasons)),
  );
  serveRecording(bus, "quorum-evaluator", () => [recorder]);
  serveRequests(bus, loop, diff, () => diskError);
  metrics.total(
    "quorate_ballots_unreadable_total",
    "Voter states in a form that this version does not know",
    [],
    (emit) => emit({}, unreadable),
  );
  metrics.gauge("quorate_term", "The term this node is in", [], (gauge) =>
    gauge.set(loop.snapshot.durable.term),
  );
  metrics.gauge("quorate_is_master", "1 while this node is master", [], (gauge) =>
    gauge.set(loop.quorum?.role === "master" ? 1 : 0),
  );
  metrics.gauge("quorate_is_quorate", "1 while a quorum confirms this node (it has a lease)", [], (gauge) =>
    gauge.set(loop.quorum?.quorate === "yes" ? 1 : 0),
  );
  const health = serveHealth(context, {
    metrics,
    readiness: () => {
      if (!bus.connected) return { ok: false, message: "the local bus is away" };
      if (diskError !== null)
        return { ok: false, message: `the disk refuses the state: ${diskError.message}` };
      return { ok: true, message: loop.quorum?.reason.message ?? "starting" };
    },
  });
  lifecycle.onStop("health", () => health.close());
}

function serveRequests(bus: Bus, loop: QuorumLoop, diff: EventDiff, diskError: () => Error | null): void {
  bus.serve("quorum-evaluator", "status", () => statusReply(loop.currentStatus(), diskError()));
  bus.serve("quorum-evaluator", "move", ({ target, by }) => {
    const refusal = loop.step({ kind: "move", target, by });
    if (refusal === null) return { term: loop.snapshot.durable.term };
    switch (refusal.code) {
      case "NOT_MASTER":
        throw new QuorateError("NOT_MASTER", refusal.message, "Ask again: the master may just have changed.");
      case "NODE_UNKNOWN":
        throw new QuorateError("NODE_UNKNOWN", refusal.message, "`quorate nodes` lists the nodes.");
      default:
        throw new QuorateError("UNSAFE", refusal.message, "`quorate status` on that node says why.");
    }
  });
  bus.serve("quorum-evaluator", "drain", async ({ by }) => {
    if (!loop.snapshot.leaving) diff.drainRequested(by);
    loop.step({ kind: "drain" });
    // The token may have changed since the start.
    await drained(loop, timingOf(loop.snapshot.durable.voters.tokenMs).tokenUs * 2);
    return {};
  });
}

async function drained(loop: QuorumLoop, limitUs: number): Promise<void> {
  await poll(() => loop.isDrained, { everyMs: 10, limitMs: limitUs / 1000 });
}

function readMemory(): string {
  try {
    return readFileSync("/proc/meminfo", "utf8");
  } catch {
    return "";
  }
}

/** Returns a parser that caches the last revision, because the same one is announced repeatedly. */
function revisionReader({
  logger,
  runningConfFile,
}: ServiceContext): (message: StoredMessage) => ClusterConfig | null {
  let known: { digest: string; config: ClusterConfig } | null = null;
  return (message) => {
    const { digest, version } = message.ref;
    if (known?.digest === digest) return known.config;
    const read = readSentRevision(message, runningConfFile);
    if (read === null)
      logger.error(
        { version },
        "A stored configuration is damaged (wrong digest) or cannot be read. It is ignored.",
      );
    else known = { digest, config: read.config };
    return read?.config ?? null;
  };
}
