import { type ClusterConfig, type GrantMessage, receivedCode, type ReportMessage } from "@quorate/contracts";
import type { FailoverEvent, GrantName } from "@quorate/core-failover";
import { createFenceAgent, createRealDrbd } from "@quorate/host";
import {
  createFakeAddress,
  createFakeAnnouncer,
  createFakeCarrier,
  createFakeGate,
  createFakeHypervisor,
  createFakeLinkMonitor,
  createFakeLockFile,
  createFakeVmGate,
  createFakeReadinessProbe,
  createFakeRouting,
  createFakeService,
  createFakeStorageProbe,
  createFakeWatchdog,
  FakeFiles,
  FakeKernel,
  FakeRoutingTables,
  FakeVmKernel,
  FakeVms,
  FakeServiceProcess,
  FakeStorages,
  FakeWatchdogDevice,
  FakeTables,
} from "@quorate/host/fakes";
import {
  MoveSource,
  MoveTarget,
  DiskHolds,
  DiskPresence,
  FirmwareDisk,
  PersistentDomains,
  QemuImgWrapper,
  StartGuard,
} from "@quorate/host/resources";
import { createLogger, monotonicUs } from "@quorate/runtime";
import { temporaryDirectory, until } from "@quorate/testing";
import { Actuator } from "../src/actuator.ts";
import type { Drivers } from "../src/drivers.ts";

export const VIP = "10.92.0.100";
const TOKEN_MS = 400;

export const CONFIG: ClusterConfig = {
  clusterName: "VMmanager",
  configVersion: 1,
  tokenMs: TOKEN_MS,
  transport: "udpu",
  rings: [{ ring: 0, mcastport: 5405, ttl: 1 }],
  totalVotes: 3,
  quorumVotes: 2,
  ihttpdPorts: [1500],
  nodes: [{ id: 4, addresses: ["10.92.0.4"], prio: 100, replication: true, votes: 1 }],
  clusterIps: [{ address: VIP, family: 4, device: "vmbr0", prefixLength: 24 }],
  managedService: { kind: "command", command: "serve", startTimeoutMs: 5000, stopTimeoutMs: 1000 },
  routePort: 7423,
  notHonoured: [],
};

/** Runs the actuator on fake drivers, in real time. The fake host's state survives a restart of the actuator. */
export class FakeHost {
  readonly kernel = new FakeKernel(monotonicUs);
  readonly tables = new FakeTables(monotonicUs);
  readonly routing = new FakeRoutingTables({
    nowUs: monotonicUs,
    hasAddress: (address) => this.kernel.address(address) !== undefined,
  });
  readonly libvirt = new FakeVms();
  readonly vmKernel = new FakeVmKernel(monotonicUs);
  readonly files = new FakeFiles();
  readonly services = new Map<string, FakeServiceProcess>();
  readonly reports: ReportMessage[] = [];
  readonly events: FailoverEvent[] = [];
  closed: GrantName | null = null;
  diskIsFull = false;
  actuator: Actuator;
  readonly #root = temporaryDirectory();
  #granting: NodeJS.Timeout | undefined;

  constructor() {
    this.kernel.setDevice("vmbr0", true);
    this.actuator = this.#start();
  }

  #drivers(): Drivers {
    const context = { nowUs: monotonicUs };
    return {
      gate: createFakeGate(context, { tables: this.tables }),
      address: createFakeAddress(this.kernel),
      routing: createFakeRouting(this.routing),
      carrier: createFakeCarrier(this.kernel),
      announcer: createFakeAnnouncer(this.kernel, this.tables),
      linkMonitor: createFakeLinkMonitor(this.kernel),
      bridgeFilter: async () => [],
      vm: {
        hypervisor: () => createFakeHypervisor(this.libvirt),
        diskHolds: (runDir: string) => new DiskHolds(context, runDir),
        persistentDomains: () => new PersistentDomains(context, "test:///default"),
        carrier: createFakeCarrier(this.kernel),
        gate: () => createFakeVmGate(context, { kernel: this.vmKernel }),
        powerDevice: (config) => createFenceAgent(context, config),
        watchdog: () => createFakeWatchdog(new FakeWatchdogDevice()),
        firmwareDisk: () => new FirmwareDisk({ nowUs: monotonicUs }, "/nonexistent"),
        qemuImgWrapper: () => new QemuImgWrapper(context, { runDir: "/run", root: this.#root }),
        moveSource: () => new MoveSource(context),
        moveTarget: () => new MoveTarget(context),
        diskPresence: () => new DiskPresence(context),
        daemonTest: () => async () => ({ outcome: "runs", failures: {} }) as const,
        startGuard: () => new StartGuard(context, { stateDir: "/state", runDir: "/run", root: this.#root }),
        storage: () => new Map(),
        drbd: (stateDirectory, onChange) => createRealDrbd(context, stateDirectory, onChange),
        storageProbe: () => createFakeStorageProbe(new FakeStorages()),
      },
      readiness: createFakeReadinessProbe(({ address }) => this.answers(address)),
      serviceDriversOf: (config) => ({
        lock: createFakeLockFile(this.files, config.lockFile ?? "/run/quorate/service.lock"),
        marker: createFakeLockFile(this.files, "/run/quorate/relocated"),
        service:
          config.managedService.kind === "command"
            ? createFakeService(this.service(config.managedService.command))
            : null,
      }),
    };
  }

  #start(): Actuator {
    const actuator = new Actuator({
      nodeId: 4,
      config: CONFIG,
      drivers: this.#drivers(),
      logger: createLogger({ service: "failover-actuator", node: 4, level: "silent" }),
      nowUs: monotonicUs,
      kernelPauseUs: () => 0,
      closed: this.closed,
      persistClosed: (closed) => {
        if (this.diskIsFull) throw Object.assign(new Error("no space left"), { code: "ENOSPC" });
        this.closed = closed;
      },
      relocate: async () => {},
      publishReport: (report) => void this.reports.push(report),
      publishEvent: (event) => void this.events.push(event),
    });
    actuator.start();
    return actuator;
  }

  /** Restarts the actuator as after SIGKILL, without releasing anything. */
  async restart(): Promise<void> {
    await this.actuator.close();
    this.actuator = this.#start();
  }

  service(command: string): FakeServiceProcess {
    const known = this.services.get(command) ?? new FakeServiceProcess();
    this.services.set(command, known);
    return known;
  }

  answers(address: string): boolean {
    return this.kernel.address(address) !== undefined && this.tables.passes(address);
  }

  get report(): ReportMessage | undefined {
    return this.reports.at(-1);
  }

  /** Sends this grant every T/10 until the next call. Null stops the grants. */
  grant(what: Partial<GrantMessage> | null): void {
    clearInterval(this.#granting);
    if (what === null) return;
    const send = () => {
      const stampUs = monotonicUs();
      const role = what.role ?? "master";
      const leaseEndUs = role === "master" ? stampUs + TOKEN_MS * 950 : 0;
      const grant: GrantMessage = {
        stampUs,
        term: 1,
        generation: 1,
        role,
        masterLeaseEndUs: leaseEndUs,
        nodeLeaseEndUs: leaseEndUs,
        close: false,
        view: { term: 1, number: 1 },
        disarmed: false,
        reason: { code: receivedCode("TEST"), message: "As the test says." },
        ...what,
      };
      this.actuator.loop.input({ kind: "grant", grant });
    };
    send();
    this.#granting = setInterval(send, TOKEN_MS / 10);
  }

  until(what: string, condition: () => boolean): Promise<void> {
    return until(what, condition, { details: () => JSON.stringify(this.report) });
  }

  async stop(): Promise<void> {
    clearInterval(this.#granting);
    await this.actuator.close();
  }
}
