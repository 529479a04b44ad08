import { QuorateError, type Reason } from "@quorate/contracts";
import { decodeText, encodeText, hostConfig } from "@quorate/corosync-conf";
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
  tellHealth,
} from "@quorate/runtime";
import { Actuator } from "./actuator.ts";
import { findClaimant, ownInterfaces } from "./claimant.ts";
import { ClosedFile } from "./closed-file.ts";
import { ConfigIntake } from "./config-intake.ts";
import type { Drivers } from "./drivers.ts";
import { VmsPart } from "./machines/machines-part.ts";
import { eventMeter, exportMetrics, exportStorages } from "./metrics.ts";
import { createRealDrivers } from "./real-drivers.ts";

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
  const text = decodeText(readRunningConf(context, encodeText));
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
    relocate: (term) => machines.relocated(term),
    onReason: (reason) => decisions?.record({ reason }),
    woke: (dueUs) => stalls.woke(dueUs),
    publishReport: (report) => void bus.publishLocal("report", machines.withVms(report)),
    publishEvent,
  });
  function publishEvent(event: FailoverEvent): void {
    meter(event);
    events.publish("failover", event.name, formOf(event));
    if (event.name === "foreign_claim_seen") void tellClaimant(event.reason.facts ?? {});
  }
  async function tellClaimant({ address, mac }: NonNullable<Reason["facts"]>): Promise<void> {
    const claim = { address: String(address), mac: String(mac) };
    const reason = await findClaimant(claim, running, bus);
    logger.info({ code: reason.code, ...reason.facts }, reason.message);
    decisions?.record({ reason });
  }
  const machines = new VmsPart(
    {
      context,
      bus,
      drivers: drivers.machines,
      logger,
      publishEvent,
      reportChanged: () => actuator.loop.repeatReport(),
    },
    config,
    drivers.bridgeFilter,
  );
  // A successor must take over before the gates close, and it has the most time right after a renewal.
  lifecycle.onSuccession(() => untilRenewed(actuator, machines));
  const unlisten = drivers.linkMonitor.listen((event) => {
    machines.room?.parts.offers.own.linksChanged();
    if (event.kind !== "address") machines.room?.parts.running.lookAtLinks();
  });
  lifecycle.onStop("machines", async () => {
    unlisten();
    await machines.close();
  });
  lifecycle.onStop("actuator", async () => {
    await actuator.takeDown(TAKE_DOWN_LIMIT_MS);
    await actuator.close();
  });
  exportMetrics(metrics, actuator.loop, drivers.gate, () => machines.room?.machines);
  exportStorages(metrics, () => machines.room?.parts.storages.reached ?? []);

  bus.subscribeLocal("grant", (grant) => actuator.loop.input({ kind: "grant", grant }));
  const intake = new ConfigIntake({
    text,
    fileName: context.runningConfFile,
    logger,
    configure: async (next) => {
      running = next;
      await actuator.configure(next);
      await machines.configure(next);
    },
  });
  bus.subscribeLocal("config", (message) => void intake.take(message));
  bus.onConnection((connected) => {
    if (connected) actuator.loop.repeatReport();
  });
  bus.serve("failover-actuator", "status", () => {
    const { report } = actuator.loop;
    if (report !== null) return { report: machines.withVms(report) };
    throw new QuorateError(
      "REQUEST_TIMEOUT",
      "The failover-actuator has just started and cannot answer yet.",
      "Ask again in a moment.",
    );
  });
  bus.serve("failover-actuator", "interfaces", () => ({ interfaces: ownInterfaces() }));
  bus.serve("failover-actuator", "machine-leave", (request) => machines.leave(request));
  serveRecording(bus, "failover-actuator", () => [actuator.recorder, ...(machines.room?.recorders ?? [])]);
  actuator.start();
  const opened = machines.configure(config);
  await Promise.all([firstLook(actuator), opened.then(() => machines.room?.kept)]);
  warmUpWhenSettled(
    lifecycle,
    warmUpTakeOvers((event) => void events.warmUp("failover", event.name, formOf(event))),
  );
  // This spawns a process, so it must not run while a gate waits for its renewal. A failure is ignored here, because it
  // recurs and is reported when the address is needed.
  await Promise.allSettled(config.clusterIps.map((ip) => drivers.address.prepare(ip)));
  const health = await tellHealth(context, {
    metrics,
    readiness: () => readiness(bus, actuator),
  });
  lifecycle.onStop("health", () => health.close());
  return actuator;
}

const FIRST_LOOK_LIMIT_MS = 2000;

/** Waits until the first grant has been acted on (on a master, until the gate is renewed), or until the timeout. */
async function firstLook(actuator: Actuator): Promise<void> {
  const endMs = performance.now() + FIRST_LOOK_LIMIT_MS;
  const settled = () => {
    const { grant, holding, counters, operations } = actuator.loop.state;
    if (grant === null || Object.keys(operations).length > 0) return false;
    return holding === null || (counters["gate_renewals"] ?? 0) > 0;
  };
  while (!settled() && performance.now() < endMs) await new Promise((resolve) => setTimeout(resolve, 20));
}

/** Waits for the next renewal of the open gates, which the next grant triggers. Returns at once if none is open. */
async function untilRenewed({ loop }: Actuator, { room }: VmsPart): Promise<void> {
  const vms = Object.values(room?.machines.host.vms ?? {});
  const isForVms = vms.some(({ open }) => open.storage || open.network);
  if (!isForVms && loop.state.holding === null) return;
  const renewals = () =>
    (isForVms ? room?.machines.host.counters : loop.state.counters)?.["gate_renewals"] ?? 0;
  const isUnderWay = () =>
    room?.machines.host.operations["gates"] !== undefined || Object.keys(loop.state.operations).length > 0;
  const before = renewals();
  while (renewals() === before || isUnderWay()) await new Promise((resolve) => setTimeout(resolve, 5));
}

/**
 * The service is unready if it cannot control the kernel. Having no role, carrier or quorum does not make it unready.
 */
function readiness(bus: Bus, actuator: Actuator): HealthAnswer {
  const { report } = actuator.loop;
  if (!bus.connected) return { ok: false, message: "the local bus is away" };
  if (report === null) return { ok: false, message: "nothing has been looked at yet" };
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
function formOf({ old, new: now, reason }: FailoverEvent) {
  return { old, new: now, reason, facts: {} };
}
