import { QuorateError, NODE_FEATURES, type Reason, type ReportMessage } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { hostConfig } from "@quorate/corosync-conf";
import { type FailoverEvent, warmUpTakeOvers } from "@quorate/core-failover";
import {
  BoottimeJumpDetector,
  Bus,
  EventPublisher,
  type HealthAnswer,
  type Lifecycle,
  Metrics,
  monotonicUs,
  readRunningConf,
  warmUpWhenSettled,
  type ServiceContext,
  serveRecording,
  StallWatch,
  serveHealth,
} from "@quorate/runtime";
import { Actuator } from "./actuator.ts";
import { findClaimant, ownInterfaces } from "./claimant.ts";
import { ClosedFile } from "./closed-file.ts";
import { ConfigIntake } from "./config-intake.ts";
import { LeaseGaps } from "./lease-gaps.ts";
import type { Drivers } from "./drivers.ts";
import { VmSubsystemController } from "./vm/subsystem-controller.ts";
import { eventMeter, exportMetrics, exportStorages } from "./metrics.ts";
import { exportReplications, seenReplications } from "./replication-metrics.ts";
import { createRealDrivers } from "./real-drivers.ts";
import { LinkChanges } from "./vm/watchers/link-changes.ts";

/** A clean stop includes stopping the managed service, which can be slow. */
export const STOP_LIMIT_MS = 58_000;
const TAKE_DOWN_LIMIT_MS = STOP_LIMIT_MS - 2_000;

/** Connects the failover core to the bus, the kernel and the run directory. */
export async function runFailoverActuator(
  context: ServiceContext,
  lifecycle: Lifecycle,
  drivers: Drivers = createRealDrivers(context),
): Promise<void> {
  await startFailoverActuator(context, lifecycle, drivers);
}

/** Like `runFailoverActuator`, but returns the running actuator. */
export async function startFailoverActuator(
  context: ServiceContext,
  lifecycle: Lifecycle,
  drivers: Drivers,
): Promise<Actuator> {
  const { nodeId, logger, decisions } = context;
  const text = readRunningConf(context);
  const config = hostConfig(text, context.runningConfFile);
  let running = config;
  const metrics = new Metrics("failover-actuator", nodeId);
  const bus = new Bus({
    credentials: context.credentials,
    clusterName: config.clusterName,
    nodeId,
    name: "failover-actuator",
    logger,
    metrics,
  });
  lifecycle.onStop("bus", () => bus.close());
  const events = new EventPublisher({
    bus,
    service: "failover-actuator",
    runDir: context.runDir,
    logger,
    decisions,
  });
  const stalls = new StallWatch((reason) => decisions?.record({ reason }));
  const meter = eventMeter(metrics);
  const boottime = new BoottimeJumpDetector();
  const closedFile = new ClosedFile(context.runDir);
  const actuator = new Actuator({
    nodeId,
    config,
    drivers,
    logger,
    nowUs: monotonicUs,
    kernelPauseUs: () => boottime.check(),
    closed: closedFile.read(logger),
    persistClosed: (closed) => closedFile.write(closed),
    relocate: (term) => vmController.relocated(term),
    onReason: (reason) => decisions?.record({ reason }),
    onTimerFired: (dueUs) => stalls.onTimerFired(dueUs),
    publishReport: (report) => void bus.publishLocal("report", complete(report)),
    publishEvent,
  });
  const { extensionThread } = drivers;
  function complete(report: ReportMessage): ReportMessage {
    const whole = vmController.withVms(report);
    if (extensionThread === undefined) return whole;
    return { ...whole, guarantees: [...whole.guarantees, ...extensionThread.guarantees] };
  }
  function publishEvent(event: FailoverEvent): void {
    meter(event);
    events.publish("failover", event.name, eventBody(event));
    if (event.name === "foreign_claim_seen") void logClaimant(event.reason.facts ?? {});
  }
  async function logClaimant({ address, mac }: NonNullable<Reason["facts"]>): Promise<void> {
    const claim = { address: String(address), mac: String(mac) };
    const reason = await findClaimant(claim, running, bus);
    logger.info({ code: reason.code, ...reason.facts }, reason.message);
    decisions?.record({ reason });
  }
  const vmController = new VmSubsystemController(
    {
      context,
      bus,
      drivers: drivers.vm,
      logger,
      publishEvent,
      reportChanged: () => actuator.loop.repeatReport(),
    },
    config,
    drivers.bridgeFilter,
  );
  // A successor must take over before the gates close, and it has the most time right after a renewal.
  lifecycle.onSuccession(() => untilRenewed(actuator, vmController));
  const linkChanges = new LinkChanges();
  const unlisten = drivers.linkMonitor.listen((event) => {
    const components = vmController.subsystem?.components;
    const isRelevant = linkChanges.isRelevant(event);
    if (isRelevant) components?.offers.own.linksChanged();
    const reactivated = linkChanges.reactivatedBridge(event);
    if (reactivated !== null) components?.upkeep.onBridgeReactivated(reactivated);
    if (event.kind !== "address") components?.upkeep.onLinksChanged({ mayBeNewBridge: isRelevant });
  });
  lifecycle.onStop("extension thread", async () => await extensionThread?.close());
  lifecycle.onStop("machines", async () => {
    unlisten();
    await vmController.close();
  });
  lifecycle.onStop("actuator", async () => {
    await actuator.takeDown(TAKE_DOWN_LIMIT_MS);
    await actuator.close();
  });
  exportMetrics(metrics, actuator.loop, drivers.gate, () => vmController.subsystem?.vmLoop);
  exportStorages(metrics, () => vmController.subsystem?.components);
  exportReplications(metrics, () => {
    const components = vmController.subsystem?.components;
    return components === undefined ? undefined : seenReplications(components);
  });

  const gaps = new LeaseGaps();
  bus.subscribeLocal("grant", (grant) => {
    actuator.loop.input({ kind: "grant", grant });
    const reason = gaps.follow(grant, running.tokenMs, vmController.leaseGraceMs);
    if (reason !== null) context.decisions?.record({ reason });
  });
  const intake = new ConfigIntake({
    text,
    fileName: context.runningConfFile,
    logger,
    configure: async (next) => {
      running = next;
      await actuator.configure(next);
      await vmController.configure(next);
    },
  });
  bus.subscribeLocal("config", (message) => void intake.receive(message));
  bus.onConnection((connected) => {
    if (connected) actuator.loop.repeatReport();
  });
  bus.serve("failover-actuator", "status", () => {
    const { report } = actuator.loop;
    if (report !== null)
      return {
        report: complete(report),
        features: NODE_FEATURES,
      };
    throw new QuorateError(
      "REQUEST_TIMEOUT",
      "The failover-actuator has just started and cannot answer yet.",
      "Ask again in a moment.",
    );
  });
  bus.serve("failover-actuator", "interfaces", () => ({ interfaces: ownInterfaces() }));
  bus.serve("failover-actuator", "machine-leave", (request) => vmController.leave(request));
  serveRecording(bus, "failover-actuator", () => [
    actuator.recorder,
    ...(vmController.subsystem?.recorders ?? []),
  ]);
  actuator.start();
  const opened = vmController.configure(config);
  await Promise.all([
    untilFirstGrantApplied(actuator),
    opened.then(() => vmController.subsystem?.gatesRenewed),
  ]);
  warmUpWhenSettled(
    lifecycle,
    warmUpTakeOvers((event) => void events.warmUp("failover", event.name, eventBody(event))),
  );
  // This spawns a process, so it must not run while a gate waits for its renewal. A failure is ignored here, because it
  // recurs and is reported when the address is needed.
  await Promise.allSettled(config.clusterIps.map((ip) => drivers.address.prepare(ip)));
  await actuator.findLeftoverRoutes();
  // Loading the thread takes CPU time that the first renewal must not wait for.
  extensionThread?.start(
    { credentials: context.credentials, clusterName: config.clusterName, nodeId },
    logger,
  );
  const health = serveHealth(context, {
    metrics,
    readiness: () => readiness(bus, actuator),
  });
  lifecycle.onStop("health", () => health.close());
  return actuator;
}

const FIRST_GRANT_TIMEOUT_MS = 2000;

/** Waits until the first grant has been acted on (on a master, until the gate is renewed), or until the timeout. */
async function untilFirstGrantApplied(actuator: Actuator): Promise<void> {
  const settled = () => {
    const { grant, holding, counters, operations } = actuator.loop.state;
    if (grant === null || Object.keys(operations).length > 0) return false;
    return holding === null || (counters["gate_renewals"] ?? 0) > 0;
  };
  await poll(settled, { everyMs: 20, limitMs: FIRST_GRANT_TIMEOUT_MS });
}

/** Waits for the next renewal of the open gates, which the next grant triggers. Returns at once if none is open. */
async function untilRenewed({ loop }: Actuator, { subsystem }: VmSubsystemController): Promise<void> {
  const vms = Object.values(subsystem?.vmLoop.host.vms ?? {});
  const isForVms = vms.some(({ open }) => open.storage || open.network);
  if (!isForVms && loop.state.holding === null) return;
  const renewals = () =>
    (isForVms ? subsystem?.vmLoop.host.counters : loop.state.counters)?.["gate_renewals"] ?? 0;
  const isInFlight = () =>
    subsystem?.vmLoop.host.operations["gates"] !== undefined || Object.keys(loop.state.operations).length > 0;
  const before = renewals();
  await poll(() => renewals() !== before && !isInFlight(), { everyMs: 5, limitMs: Infinity });
}

/**
 * The service is unready if it cannot control the kernel. Having no role, carrier or quorum does not make it unready.
 */
function readiness(bus: Bus, actuator: Actuator): HealthAnswer {
  const { report } = actuator.loop;
  if (!bus.connected) return { ok: false, message: "the local bus is away" };
  if (report === null) return { ok: false, message: "the host's state has not been read yet" };
  const facts = {
    gate: report.gate,
    address: report.address,
    service: report.service,
    able: report.able.code,
  };
  const cannot = ["NOT_ROOT", "TOOL_MISSING", "TOOL_FAILED", "STARTING"].includes(report.able.code);
  return { ok: !cannot, message: report.able.message, facts };
}

/**
 * The union type loses the link between `name`, `old` and `new`. The core's tests check each event against its schema.
 */
function eventBody({ old, new: now, reason }: FailoverEvent) {
  return { old, new: now, reason, facts: {} };
}
