import { setTimeout as delay } from "node:timers/promises";
import {
  assertNever,
  type ClusterConfig,
  hasRoutes,
  type ReceivedReason,
  type StepArguments,
  type NodeId,
  QuorateError,
  type ReportMessage,
} from "@quorate/contracts";
import {
  createFailoverState,
  type FailoverConfig,
  type FailoverEvent,
  type FailoverInput,
  FailoverLoop,
  type FailoverState,
  failoverConfigOf,
  type GrantName,
  isTakenDown,
  type Step,
} from "@quorate/core-failover";
import { type LinkEvent, NO_ROUTING_CHANGES, type PowerDevice } from "@quorate/host";
import { ReportQueue, InputRecorder, type Logger, LoopClock } from "@quorate/runtime";
import { type Drivers, type ServiceDrivers, sameServiceDrivers, sameService } from "./drivers.ts";
import { executeStep } from "./executor.ts";

export interface ActuatorOptions {
  nodeId: NodeId;
  config: ClusterConfig;
  drivers: Drivers;
  logger: Logger;
  nowUs(): number;
  kernelPauseUs(): number;
  closed: GrantName | null;
  persistClosed(closed: GrantName): void;
  /** See `ExecutorDeps.relocate`. */
  relocate(term: number): Promise<void>;
  /** Receives the reason for each decision of the core. */
  onReason?(reason: ReceivedReason): void;
  /** Called when the loop's timer fires, with the time at which it was due. */
  onTimerFired?(dueUs: number): void;
  publishReport(report: ReportMessage): void;
  publishEvent(event: FailoverEvent): void;
}

/** The failover loop with its drivers. This is the whole service for the cluster address, without the bus. */
export class Actuator {
  readonly loop: FailoverLoop;
  readonly #options: ActuatorOptions;
  #config: ClusterConfig;
  #serviceDrivers: ServiceDrivers;
  #stopService: () => void = () => {};
  readonly #listening: Array<() => void> = [];
  readonly #clock: LoopClock;
  /** The core's recent inputs and decisions, for `quorate record`. */
  readonly recorder: InputRecorder<FailoverState, StepArguments<FailoverInput>>;
  readonly #reports = new ReportQueue();
  readonly #inFlight = new Set<Promise<void>>();
  readonly #stopping = new AbortController();

  constructor(options: ActuatorOptions) {
    this.#options = options;
    this.#config = options.config;
    this.recorder = new InputRecorder({ service: "failover-actuator", node: options.nodeId });
    this.#serviceDrivers = options.drivers.serviceDriversOf(options.config);
    const { drivers, logger } = options;
    const deps = {
      drivers,
      serviceDrivers: () => this.#serviceDrivers,
      persistClosed: options.persistClosed,
      powerDevice: (node: NodeId) => this.#powerDevice(node),
      stopping: this.#stopping.signal,
      relocate: options.relocate,
      unexpected: (step: Step, error: unknown) => {
        const stack = error instanceof Error ? error.stack : String(error);
        logger.error({ step: step.kind, stack }, "an operation failed unexpectedly");
      },
    };
    this.#clock = new LoopClock(options.onTimerFired);
    this.loop = new FailoverLoop(createFailoverState(this.#coreConfig(), options.nowUs(), options.closed), {
      recorder: this.recorder,
      nowUs: options.nowUs,
      wakeAfter: (delayUs, wake) => this.#clock.wakeAfter(delayUs, wake),
      suspendedUs: options.kernelPauseUs,
      extensions: drivers.extensionThread?.address,
      begin: (step, answer) => {
        const work = executeStep(step, deps).then(answer);
        this.#inFlight.add(work);
        void work.finally(() => this.#inFlight.delete(work));
      },
      publish: options.publishReport,
      notify: (reasons, events) =>
        this.#reports.add(() => {
          for (const reason of reasons) {
            logger.info({ code: reason.code, ...reason.facts }, reason.message);
            options.onReason?.(reason);
          }
          for (const event of events) options.publishEvent(event);
        }),
    });
  }

  /** Inspects the host and starts the loop. Missing tools do not make it fail; the report names them. */
  start(): void {
    const { drivers, logger } = this.#options;
    this.#listening.push(
      drivers.linkMonitor.listen((event) => this.#onLinkEvent(event)),
      drivers.announcer.listen(({ address, mac }) =>
        this.loop.input({ kind: "foreign-claim", address, mac }),
      ),
    );
    this.#listenToService();
    const logFailure = (what: string) => (error: unknown) =>
      logger.warn({ error: String(error) }, `${what}; polling instead`);
    drivers.linkMonitor
      .start()
      .then(() => this.loop.input({ kind: "changed", what: "everything" }))
      .catch(logFailure("changes of addresses and links are not reported by the kernel"));
    // The announcer is started in advance, because starting it during a failover would delay taking the address.
    drivers.announcer.watch([]).catch(logFailure("the announcer did not start"));
    this.loop.input({ kind: "tick" });
  }

  /**
   * The core polls routes only while some are configured or known. An earlier incarnation may have left some that the
   * configuration has lost since, so this looks for them once. It starts processes.
   */
  async findLeftoverRoutes(): Promise<void> {
    const { routing } = this.#options.drivers;
    if (hasRoutes(this.#config)) return;
    const found = await routing.change(NO_ROUTING_CHANGES).catch(() => null);
    if (found !== null && found.entries.length > 0) this.loop.input({ kind: "changed", what: "routes" });
    else if (!hasRoutes(this.#config)) await routing.close();
  }

  /**
   * Closes the gate and releases all resources, the managed service last. Resolves when that is done, or after
   * `limitMs`. The bus should stay connected meanwhile, because the next master learns of the progress from the report.
   */
  async takeDown(limitMs: number): Promise<void> {
    const { nowUs, logger } = this.#options;
    const endUs = nowUs() + limitMs * 1000;
    this.loop.input({ kind: "stop" });
    while (!isTakenDown(this.loop.state, nowUs())) {
      if (nowUs() >= endUs) {
        logger.warn({ report: this.loop.report }, "not everything could be taken down in time");
        return;
      }
      await delay(5);
    }
  }

  /** Stops without touching the address, the gate or the service. A successor adopts them, or the lease expires. */
  async close(): Promise<void> {
    const { drivers } = this.#options;
    for (const end of this.#listening.splice(0)) end();
    this.#stopService();
    this.loop.stop();
    this.#clock.stop();
    this.#stopping.abort();
    await Promise.allSettled([...this.#inFlight]);
    this.#reports.flush();
    const closing = [drivers.gate, drivers.address, drivers.routing, drivers.announcer, drivers.linkMonitor];
    await Promise.allSettled([
      ...closing.map((driver) => driver.close()),
      this.#serviceDrivers.service?.close(),
    ]);
  }

  /** Switches to a new config revision. */
  async configure(config: ClusterConfig): Promise<void> {
    const before = this.#config;
    this.#config = config;
    if (!sameServiceDrivers(before, config)) await this.#replaceServiceDrivers(before);
    this.loop.input({ kind: "config", config: this.#coreConfig() });
  }

  #powerDevice(node: NodeId): PowerDevice {
    const device = this.#config.powerDevices?.find((each) => each.node === node);
    if (device !== undefined) return this.#options.drivers.vm.powerDevice(device);
    const message = `Node ${node} has no power device any more.`;
    throw new QuorateError("POWER_STILL_ON", message, "Add one to the section fencing.");
  }

  #coreConfig(): FailoverConfig {
    const { disarmedUntil } = this.#config;
    const disarmed = disarmedUntil !== undefined && Date.parse(disarmedUntil) > Date.now();
    return failoverConfigOf(this.#config, this.#options.nodeId, disarmed);
  }

  /**
   * Stops the service and removes the files that the new configuration replaces. The core then recreates them as
   * needed.
   */
  async #replaceServiceDrivers(before: ClusterConfig): Promise<void> {
    const { drivers, logger } = this.#options;
    const old = this.#serviceDrivers;
    const logFailure = (error: unknown) =>
      logger.warn({ error: String(error) }, "the remains of the old configuration could not be removed");
    this.#serviceDrivers = drivers.serviceDriversOf(this.#config);
    this.#listenToService();
    if (!sameService(before.managedService, this.#config.managedService) && old.service !== null) {
      const managed = before.managedService;
      const graceUs = managed.kind === "none" ? 0 : managed.stopTimeoutMs * 1000;
      await old.service.stop(graceUs).catch(logFailure);
    }
    await old.service?.close();
    for (const file of [old.lock, old.marker]) {
      if (file.path !== this.#serviceDrivers.lock.path && file.path !== this.#serviceDrivers.marker.path) {
        await file.remove().catch(logFailure);
      }
    }
    this.loop.input({ kind: "changed", what: "everything" });
  }

  #listenToService(): void {
    this.#stopService();
    const { service } = this.#serviceDrivers;
    this.#stopService =
      service?.listen(() => this.loop.input({ kind: "changed", what: "service" })) ?? (() => {});
  }

  #onLinkEvent(event: LinkEvent): void {
    switch (event.kind) {
      case "address":
        // Events are matched by device, because the kernel may spell the address differently.
        for (const ip of this.#config.clusterIps) {
          if (ip.device !== event.device) continue;
          this.loop.input({ kind: "changed", what: "address", address: ip.address, change: event.change });
        }
        return;
      case "link":
        for (const device of new Set(this.#config.clusterIps.map((ip) => ip.device)))
          if (device === event.device || device === event.master)
            this.loop.input({ kind: "changed", what: "link", device });
        return;
      case "restarted":
        return this.loop.input({ kind: "changed", what: "everything" });
      default:
        return assertNever(event);
    }
  }
}
