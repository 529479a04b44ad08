import { join } from "node:path";
import {
  type ConfigRef,
  type NodeId,
  type PeersMessage,
  QuorateError,
  type Reason,
  type ReceivedReason,
} from "@quorate/contracts";
import {
  chooseRings,
  formatRef,
  type ConfigStoreGiven,
  ConfigStoreLoop,
  type ConfigStoreState,
  ringsToReset,
  type RouteRings,
  sameRef,
} from "@quorate/core-config";
import {
  applyNatsServerConf,
  breakRoute,
  Bus,
  EventPublisher,
  InputRecorder,
  type Lifecycle,
  LoopClock,
  Metrics,
  monotonicUs,
  reloadNatsServer,
  type ServiceContext,
  serveRecording,
  serveHealth,
  writeConsoleEndpoints,
  writeMembershipFiles,
} from "@quorate/runtime";
import { createRevisionTools } from "./revision-tools.ts";
import { RevisionStore } from "./revision-store.ts";
import { RecordReplica } from "./inventory.ts";
import { OperatorFile } from "./operator-file.ts";
import { OperatorFileLoop } from "./operator-file-loop.ts";
import { ConfigStoreEvents } from "./publish-events.ts";
import { commitBarrier, RecordsAndConfig } from "./records-and-config.ts";
import { RecordsFile } from "./records-file.ts";
import { Records } from "./records.ts";
import { createConfigStoreDeps } from "./config-store-deps.ts";
import { deleteUnneededKeys } from "./retired-keys.ts";
import { SharedCertificate } from "./shared-certificate.ts";
import { serveRootTasks } from "./root-tasks.ts";
import { serveDecisions } from "./serve-decisions.ts";
import { serveLogouts } from "./serve-logouts.ts";
import { maintenanceIn, serveMaintenance } from "./serve-maintenance.ts";
import { serveRecords } from "./serve-records.ts";

const SERVICE = "config-distributor";
/** How often the bus routes are checked, and the operator's file too, in case its watcher has failed. */
const COMPARE_MS = 5000;
/**
 * The revision on disk is verified only at every Nth periodic check, because it changes only when something is broken.
 */
const REPAIR_EVERY = 5;

/** Connects the config store to the disk, the bus, the operator's file and the local nats-server. */
export async function startDistributor(context: ServiceContext, lifecycle: Lifecycle): Promise<void> {
  const { logger, nodeId } = context;
  const tools = createRevisionTools();
  const { store, revision } = await RevisionStore.open(context, tools, logger);
  const verdict = tools.read(revision.text, context.runningConfFile);
  if (!verdict.ok) {
    throw new QuorateError(
      "CONFIG_INVALID",
      `The stored configuration cannot be used: ${verdict.reason.message}`,
      "If an older version of Quorate was installed over a newer one, install the newer one again.",
    );
  }
  const { clusterName } = verdict.config;
  const metrics = new Metrics(SERVICE, nodeId);
  const bus = new Bus({
    credentials: context.credentials,
    clusterName,
    nodeId,
    name: SERVICE,
    logger,
    metrics,
  });
  lifecycle.onStop("bus", () => bus.close());
  const publisher = new EventPublisher({
    bus,
    service: SERVICE,
    runDir: context.runDir,
    logger,
    decisions: context.decisions,
  });
  const events = new ConfigStoreEvents(publisher, tools, nodeId);
  const file = new OperatorFile(context.configFile);

  const outcomes = metrics.counter(
    "quorate_config_outcomes_total",
    "Fetches, proposals and writes by outcome",
    ["what", "outcome"],
  );
  const onOutcome = (what: "fetch" | "proposal" | "store", outcome: string) =>
    outcomes.inc({ what, outcome });
  const clock = new LoopClock();
  // The config store takes few steps, so this limit holds more than a minute of recording.
  const limits = { bytes: 250_000 };
  const recorder = new InputRecorder<ConfigStoreState, ConfigStoreGiven>(
    { service: SERVICE, node: nodeId },
    limits,
  );
  const recordsFile = new RecordsFile(join(context.stateDir, "inventory", "records.db"), logger);
  const records = new Records(bus, recordsFile, () => commitBarrier(loop));
  lifecycle.onStop("records", () => records.close());
  const withRecords = new RecordsAndConfig(bus, records);
  const deps = createConfigStoreDeps({
    bus,
    store,
    withRecords,
    tools,
    logger,
    clock,
    recorder,
    onOutcome,
    publishEvent: (event, reason, stored) => events.publish(event, reason, stored),
    stepped: () => afterStep(),
  });
  const loop: ConfigStoreLoop = new ConfigStoreLoop(nodeId, revision, verdict.config, deps);
  records.onStep(() => loop.records(records.state));
  const operatorFile = new OperatorFileLoop({
    file,
    store,
    tools,
    logger,
    state: () => loop.state,
    onNote: (note) => events.fileNote(note),
  });
  exportState(metrics, loop, operatorFile);

  const inventory = new RecordReplica(bus, context.stateDir, logger);
  inventory.configure(loop.state.config);
  lifecycle.onStop("inventory", () => inventory.close());

  const certificate = new SharedCertificate(bus, context, () => loop.state);
  lifecycle.onStop("certificate", () => certificate.close());

  let rings: RouteRings = new Map();
  /** The keys that peers announce in their heartbeats while their node list differs from this node's. */
  let peerKeys: ReadonlyMap<NodeId, string> = new Map();
  /**
   * Routes the bus over the same ring as the heartbeats. The old connection is broken first, because a nats-server that
   * still holds it would refuse the new one.
   */
  async function followHeartbeats({ peers }: PeersMessage): Promise<void> {
    const before = rings;
    rings = chooseRings(before, peers, monotonicUs());
    const known = peerKeys;
    peerKeys = new Map(peers.flatMap(({ node, key }) => (key === undefined ? [] : [[node, key] as const])));
    const hasNewKeys = [...peerKeys].some(([node, key]) => known.get(node) !== key);
    const { nodes, routePort } = loop.state.config;
    const left = nodes.flatMap(({ id, addresses }) =>
      ringsToReset(before, rings, id).flatMap((ring) => addresses[ring] ?? []),
    );
    if (left.length === 0 && !hasNewKeys) return;
    for (const address of left) await breakRoute(address, routePort).catch(noteNatsProblem);
    await compareRoutes();
  }

  let natsProblem: Reason | null = null;
  let isApplying = false;
  async function compareRoutes(): Promise<void> {
    if (isApplying) return;
    isApplying = true;
    try {
      const ringTo = (node: NodeId) => rings.get(node)?.ring ?? 0;
      writeConsoleEndpoints(context.runDir, loop.state.config);
      const changed = await applyNatsServerConf(context, loop.state.config, ringTo, peerKeys);
      if (changed) logger.info("the routes of the local nats-server changed and were loaded");
      writeMembershipFiles(context.runDir);
      natsProblem = null;
    } catch (error) {
      noteNatsProblem(error);
    } finally {
      isApplying = false;
    }
  }

  function noteNatsProblem(error: unknown): void {
    if (!(error instanceof QuorateError)) throw error;
    if (natsProblem === null) logger.warn({ code: error.code, hint: error.hint }, error.message);
    natsProblem = { code: error.code, message: `${error.message} ${error.hint}` };
  }

  async function repairRevision(): Promise<void> {
    try {
      await store.repair(loop.state.stored);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      logger.error({ code: error.code, hint: error.hint }, error.message);
    }
  }

  let seen = "";
  /** Reacts to a new revision or a new commit at once, instead of at the next periodic check. */
  function afterStep(): void {
    withRecords.follow(loop.state);
    certificate.follow();
    const { stored, quorum } = loop.state;
    const now = `${formatRef(stored.ref)} ${quorum?.committed === null || quorum === null ? "" : formatRef(quorum.committed)}`;
    if (now === seen) return;
    seen = now;
    operatorFile.check();
    inventory.configure(loop.state.config);
    void compareRoutes();
  }

  const problems = (): ReceivedReason[] => {
    const all = loop.problems();
    return natsProblem === null ? all : [...all, natsProblem];
  };
  serveRecording(bus, SERVICE, () => [recorder]);
  serveRequests(bus, loop, { store, records, certificate }, operatorFile, problems, onOutcome);
  serveMaintenance(bus, records, () => withRecords.require(loop.state));
  serveRecords(bus, records, recordsFile, () => loop.state.quorum?.leader ?? null);
  serveDecisions(bus, context.stateDir);
  serveLogouts(bus, context.stateDir);
  serveRootTasks(bus, context, () => loop.state.config);
  bus.subscribeLocal("quorum", (message) => loop.quorum(message));
  bus.subscribeLocal("peers", (message) => {
    loop.peers(message);
    void followHeartbeats(message);
  });
  bus.onConnection((connected) => {
    if (connected) loop.announce();
  });

  // A previous incarnation may have written the routes and died before it signalled the nats-server.
  reloadNatsServer(context.runDir);
  file.watch(() => operatorFile.check());
  let comparisons = 0;
  const compare = setInterval(() => {
    comparisons += 1;
    if (comparisons % REPAIR_EVERY === 0 && loop.state.persisting === null) void repairRevision();
    file.watch(() => operatorFile.check());
    operatorFile.check();
    void compareRoutes();
    const { stored, quorum, config } = loop.state;
    const isCommitted = quorum?.committed != null && sameRef(quorum.committed, stored.ref);
    if (isCommitted) void deleteUnneededKeys(bus, context, config);
  }, COMPARE_MS);
  lifecycle.onStop("timers", () => {
    clock.stop();
    clearInterval(compare);
    file.close();
  });
  loop.start();

  const health = serveHealth(context, {
    metrics,
    delayMs: 0,
    readiness: () => {
      const stored = loop.state.storeProblem;
      if (!bus.connected) return { ok: false, message: "the local nats-server does not answer" };
      if (stored !== null) return { ok: false, message: stored.message };
      const version = loop.state.stored.ref.version;
      return { ok: true, message: `runs on version ${version}`, facts: { problems: problems() } };
    },
  });
  lifecycle.onStop("health", () => health.close());
}

function serveRequests(
  bus: Bus,
  loop: ConfigStoreLoop,
  { store, records, certificate }: { store: RevisionStore; records: Records; certificate: SharedCertificate },
  operatorFile: OperatorFileLoop,
  problems: () => ReceivedReason[],
  onOutcome: (what: "proposal", outcome: string) => void,
): void {
  bus.serve(SERVICE, "status", () => ({
    stored: loop.state.stored.ref,
    committed: loop.state.quorum?.committed ?? null,
    fileNote: operatorFile.note,
    text: loop.state.stored.text,
    problems: problems(),
    maintenance: maintenanceIn(records.state.stored.table),
    certificate: certificate.status,
  }));
  bus.serve(SERVICE, "get", ({ term, ref }) => {
    const { stored, quorum } = loop.state;
    const refusal = loop.refusalToGet(term, ref);
    if (refusal === "NOT_MASTER") {
      throw new QuorateError(
        "NOT_MASTER",
        `Node ${bus.nodeId} is in term ${quorum?.term}, but the request came from term ${term}: its configuration may be old.`,
        "Nothing to do: it is asked again automatically.",
      );
    }
    if (refusal === "CONFIG_STALE") {
      throw new QuorateError(
        "CONFIG_STALE",
        `Node ${bus.nodeId} has ${formatRef(stored.ref)}, older than the ${formatRef(ref)} asked for.`,
        "Nothing to do: it is asked again automatically.",
      );
    }
    return { ref: stored.ref, text: stored.text, reason: stored.reason, records: records.ref ?? undefined };
  });
  bus.serve(
    SERVICE,
    "propose",
    ({ base, text, reason, forwarded }) =>
      new Promise<{ ref: ConfigRef }>((resolve, reject) => {
        loop.propose({ base, text, reason, forwarded: forwarded ?? false }, (result) => {
          onOutcome("proposal", result.ok ? "committed" : result.code);
          if (result.ok) resolve({ ref: result.ref });
          else reject(new QuorateError(result.code, result.message, result.hint));
        });
      }),
  );
  bus.serve(SERVICE, "history", ({ limit, hostKey }) => ({
    entries: store.history(limit),
    ...(hostKey !== undefined && { digestsWithKey: store.digestsWith(hostKey) }),
  }));
}

function exportState(metrics: Metrics, loop: ConfigStoreLoop, operatorFile: OperatorFileLoop): void {
  metrics.gauge("quorate_config_version", "Version of the running configuration", [], (gauge) =>
    gauge.set(loop.state.stored.ref.version),
  );
  metrics.gauge("quorate_config_term", "Term of the running configuration", [], (gauge) =>
    gauge.set(loop.state.stored.ref.term),
  );
  metrics.gauge(
    "quorate_config_committed_version",
    "Newest version known to be committed; -1: unknown",
    [],
    (gauge) => gauge.set(loop.state.quorum?.committed?.version ?? -1),
  );
  metrics.gauge("quorate_config_problems", "Number of current problems of this service", [], (gauge) =>
    gauge.set(loop.problems().length),
  );
  metrics.gauge(
    "quorate_config_file_differs",
    "1 while the file in /etc/quorate differs from the running configuration",
    [],
    (gauge) => gauge.set(operatorFile.note === null ? 0 : 1),
  );
}
