import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  type RecordsDelta,
  RecordsNoticeSchema,
  type RecordWrite,
  vmSubject,
  type ClusterConfig,
  type GrantMessage,
  receivedCode,
  type VmsConfig,
  type NodeConfig,
  type NodeId,
  type PowerDeviceConfig,
  type QuorumMessage,
  type ReportMessage,
} from "@quorate/contracts";
import {
  createFenceAgent,
  createRealDrbd,
  type StorageDriver,
  vmNumber,
  vmUser,
  tapName,
} from "@quorate/host";
import {
  createFakeHypervisor,
  createFakeVmGate,
  createFakeStorageProbe,
  createFakeWatchdog,
  FakeVmKernel,
  FakeVms,
  FakeStorages,
  FakeWatchdogDevice,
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
import { Bus, createLogger, type Logger, monotonicUs } from "@quorate/runtime";
import { freePort } from "@quorate/runtime/test/free-port";
import { memoryDirectory, until } from "@quorate/testing";
import type { VmComponents } from "../../../src/vm/wiring/components.ts";
import { VmSubsystemController } from "../../../src/vm/subsystem-controller.ts";
import type { MemoryDrbd } from "./memory-drbd.ts";
import { SiteRecords } from "./site-records.ts";

export const TOKEN_MS = 400;
/** Ends a test whose request is never answered. It is no bound on speed, because these tests run in parallel. */
const ANSWER_LIMIT_MS = 20_000;
const STORAGE = { address: "10.99.0.1", port: 10_809 };
const CLUSTER = "VMmanager";
const BOOT_ID = "0123456789abcdef";

export const VMS_CONFIG: VmsConfig = {
  hypervisor: "qemu:///system",
  migrationPort: 16_509,
  storageSettleMs: 50,
  bootGraceMs: 0,
  shutdownGraceMs: 200,
  memoryPercent: 100,
  vcpuPercent: 400,
  maximumPerNode: null,
  liveMovesPerNode: 2,
  storage: [STORAGE],
  sharedMounts: [],
  together: [],
  apart: [],
};

export function configFor(ids: readonly NodeId[], change: Partial<ClusterConfig> = {}): ClusterConfig {
  return {
    clusterName: CLUSTER,
    configVersion: 1,
    tokenMs: TOKEN_MS,
    transport: "udpu",
    rings: [{ ring: 0, mcastport: 5405, ttl: 1 }],
    totalVotes: 3,
    quorumVotes: 2,
    ihttpdPorts: [],
    nodes: ids.map((id) => nodeOf(id)),
    clusterIps: [],
    managedService: { kind: "none" },
    machines: VMS_CONFIG,
    routePort: 7423,
    notHonoured: [],
    ...change,
  };
}

export function nodeOf(id: NodeId, change: Partial<NodeConfig> = {}): NodeConfig {
  return { id, addresses: [`10.92.0.${id}`], prio: 100, replication: true, votes: 1, ...change };
}

export const uuidOf = (index: number) => `00000000-0000-4000-8000-${String(index).padStart(12, "0")}`;

/** Returns a fully gated VM, with network storage and one tap. */
export function definitionOf(name: string, index: number): string {
  return `<domain type='qemu'><name>${name}</name><uuid>${uuidOf(index)}</uuid><memory unit='MiB'>96</memory>
<vcpu>1</vcpu><devices><disk type='network' device='disk'><source protocol='nbd' name='${name}'>
<host name='${STORAGE.address}' port='${STORAGE.port}'/></source><target dev='vda'/></disk>
<interface type='bridge'><source bridge='vmbr0'/></interface></devices></domain>`;
}

/** Like `definitionOf`, but with a local disk. */
export function localDefinitionOf(name: string, index: number): string {
  const disk = `<disk type='file' device='disk'><source file='/var/lib/vm/${name}'/><target dev='vda'/></disk>`;
  return definitionOf(name, index).replace(/<disk [^]*<\/disk>/, disk);
}

/** The quorum state that the scripted evaluator publishes. */
export interface QuorumState {
  term: number;
  number: number;
  leader: NodeId;
  members: readonly NodeId[];
  fenced: readonly NodeId[];
  out: boolean;
}

/** A test cluster whose nodes share one nats-server. */
export class VmSite {
  /** The directory is in memory, because a slow fsync would outlast the short leases of these hosts. */
  readonly directory = memoryDirectory("quorate-machines-");
  readonly records = new SiteRecords();
  readonly #hosts: VmHost[] = [];
  #url = "";
  #nats: ChildProcess | undefined;

  async start(): Promise<void> {
    const port = await freePort();
    this.#url = `nats://127.0.0.1:${port}`;
    const file = join(this.directory, "nats.conf");
    writeFileSync(
      file,
      `listen: "127.0.0.1:${port}"\nauthorization { user: "service", password: "secret" }\n`,
    );
    let log = "";
    this.#nats = spawn("nats-server", ["-c", file], { stdio: ["ignore", "ignore", "pipe"] });
    this.#nats.stderr?.setEncoding("utf8").on("data", (text: string) => {
      log += text;
    });
    await until("nats-server is ready", () => log.includes("Server is ready"));
  }

  async host(id: NodeId, config: ClusterConfig, drbd?: MemoryDrbd): Promise<VmHost> {
    const host = new VmHost(id, config, join(this.directory, String(id)), this.#url, this.records);
    host.drbd = drbd;
    this.#hosts.push(host);
    await host.open();
    return host;
  }

  async remove(): Promise<void> {
    for (const host of this.#hosts) await host.remove();
    const nats = this.#nats;
    if (nats !== undefined && nats.exitCode === null) {
      nats.kill("SIGKILL");
      await once(nats, "exit");
    }
    rmSync(this.directory, { recursive: true, force: true });
  }
}

/** Runs the actuator's VM subsystem with fake drivers, a real bus and a scripted evaluator. */
export class VmHost {
  readonly libvirt = new FakeVms();
  readonly kernel = new FakeVmKernel(monotonicUs);
  readonly storages = new FakeStorages();
  /** By the name of the kind. A change takes effect at once. */
  readonly storageDrivers = new Map<string, StorageDriver>();
  readonly watchdog = new FakeWatchdogDevice();
  readonly bus: Bus;
  readonly stateDir: string;
  /** Stands for `/` in the paths of libvirt's files. */
  readonly root: string;
  readonly firmwareDisk: FirmwareDisk;
  readonly startGuard: StartGuard;
  readonly logged: string[] = [];
  readonly id: NodeId;
  config: ClusterConfig;
  /** A kernel pause to report. It is reported once, as the real detector does. */
  pausedUs = 0;
  /** Without it, the host has the real driver and no copies. */
  drbd: MemoryDrbd | undefined;
  controller!: VmSubsystemController;
  /** These two play this host's config-distributor. */
  readRecords = (): { term: number; delta: RecordsDelta | null } => this.#records.read();
  commitRecords = async (commit: { writes: RecordWrite[]; texts: string[] }) => this.#records.commit(commit);
  readonly #records: SiteRecords;
  #quorumState: QuorumState | null = null;
  #fencedAtUs = 0;
  #publisher: NodeJS.Timeout | undefined;

  constructor(id: NodeId, config: ClusterConfig, directory: string, url: string, records: SiteRecords) {
    this.id = id;
    this.#records = records;
    this.config = config;
    this.root = join(directory, "root");
    this.firmwareDisk = new FirmwareDisk({ nowUs: monotonicUs }, this.root);
    this.startGuard = new StartGuard(
      { nowUs: monotonicUs },
      { stateDir: "/state", runDir: "/run", root: this.root },
    );
    this.stateDir = join(directory, "state");
    mkdirSync(this.stateDir, { recursive: true });
    this.bus = new Bus({
      credentials: { url, user: "service", password: "secret" },
      clusterName: CLUSTER,
      nodeId: id,
      name: "test",
      logger: createLogger({ service: "test", node: id, level: "silent" }),
    });
    this.bus.serve("config-distributor", "records-read", () => this.readRecords());
    this.bus.serve("config-distributor", "records-documents", ({ digests }) => ({
      texts: records.textsOf(digests),
    }));
    this.bus.serve("config-distributor", "records-commit", async (commit) => {
      const answer = await this.commitRecords(commit);
      this.bus.publish(vmSubject(CLUSTER, id, "records"), RecordsNoticeSchema, { ref: records.ref });
      return answer;
    });
  }

  /** Opens the subsystem, as at the start of the process. The fake host's state survives across calls. */
  async open(): Promise<void> {
    await until("the bus is there", () => this.bus.connected);
    const drivers = {
      hypervisor: () => createFakeHypervisor(this.libvirt),
      carrier: { inspect: async () => "up" as const },
      diskHolds: (runDir: string) => new DiskHolds({ nowUs: monotonicUs }, runDir),
      persistentDomains: () => new PersistentDomains({ nowUs: monotonicUs }, "test:///default"),
      gate: () => createFakeVmGate({ nowUs: monotonicUs }, { kernel: this.kernel }),
      powerDevice: (config: PowerDeviceConfig) => createFenceAgent({ nowUs: monotonicUs }, config),
      firmwareDisk: () => this.firmwareDisk,
      qemuImgWrapper: () => new QemuImgWrapper({ nowUs: monotonicUs }, { runDir: "/run", root: this.root }),
      moveSource: () => new MoveSource({ nowUs: monotonicUs }),
      moveTarget: () => new MoveTarget({ nowUs: monotonicUs }),
      diskPresence: () => new DiskPresence({ nowUs: monotonicUs }),
      daemonTest: () => async () => ({ outcome: "runs", failures: {} }) as const,
      startGuard: () => this.startGuard,
      storage: () => this.storageDrivers,
      drbd: (stateDirectory: string, onChange: () => void) =>
        this.drbd?.driver(stateDirectory, onChange) ??
        createRealDrbd({ nowUs: monotonicUs }, stateDirectory, onChange),
      storageProbe: () => createFakeStorageProbe(this.storages),
      watchdog: () => createFakeWatchdog(this.watchdog),
    };
    const context = {
      service: "failover-actuator" as const,
      nodeId: this.id,
      bootId: BOOT_ID,
      stateDir: this.stateDir,
      runDir: this.stateDir,
      keysDir: this.stateDir,
      configFile: "",
      runningConfFile: "",
      authkeyFile: "",
      healthBase: 0,
      credentials: { url: "", user: "", password: "" },
      logger: this.#logger(),
    };
    const { bus } = this;
    const reportChanged = () => {};
    const kernelPauseUs = () => {
      const { pausedUs } = this;
      this.pausedUs = 0;
      return pausedUs;
    };
    const options = { context, bus, drivers, logger: context.logger, reportChanged, kernelPauseUs };
    this.controller = new VmSubsystemController(
      { ...options, publishEvent: ({ name, reason }) => void this.logged.push(`${name} ${reason.code}`) },
      this.config,
      async () => [],
    );
    await this.controller.configure(this.config);
  }

  #logger(): Logger {
    const logger = createLogger({ service: "failover-actuator", node: this.id, level: "silent" });
    const keep = (facts: unknown, message?: string) =>
      void this.logged.push(`${JSON.stringify(facts)} ${message ?? ""}`);
    return Object.assign(logger, { info: keep, warn: keep, error: keep });
  }

  /** Restarts the subsystem as after SIGKILL, without releasing anything. */
  async restart(config = this.config): Promise<void> {
    await this.controller.close();
    this.config = config;
    await this.open();
  }

  get components(): VmComponents {
    const { subsystem } = this.controller;
    if (subsystem === null) throw new Error("there is no VM subsystem");
    return subsystem.components;
  }

  /** Returns the actuator's report for this term, with the VMs' state added. */
  reportUnder(term: number): ReportMessage {
    return this.controller.withVms({
      stampUs: monotonicUs(),
      term,
      generation: 1,
      gate: "shut",
      shutConfirmed: null,
      able: { ok: true, code: receivedCode(""), message: "" },
      cleanUnderTerm: term,
      address: "absent",
      service: "none",
      problems: [],
      guarantees: [],
    });
  }

  state(name: string): string {
    return this.libvirt.guests.get(name)?.state ?? "none";
  }

  passes(index: number): { network: boolean; storage: boolean } {
    const number = vmNumber(uuidOf(index));
    return {
      network: this.kernel.passesTap(tapName(number, 0)),
      storage: this.kernel.passesStorage(vmUser(number), STORAGE),
    };
  }

  isOpen(index: number): boolean {
    const { network, storage } = this.passes(index);
    return network && storage;
  }

  define(name: string, index: number, xml = definitionOf(name, index)) {
    return this.bus.request(
      "failover-actuator",
      "machine-define",
      this.id,
      { xml, prio: null, wanted: null },
      ANSWER_LIMIT_MS,
    );
  }

  setDesired(vm: string, wanted: "running" | "stopped" | "undefined") {
    return this.bus.request(
      "failover-actuator",
      "machine-wish",
      this.id,
      { vm, wanted, prio: null, move: null },
      ANSWER_LIMIT_MS,
    );
  }

  async ask() {
    return this.bus.request("failover-actuator", "machines", this.id, {}, ANSWER_LIMIT_MS);
  }

  /** Publishes grants and quorum state every T/10 until the next call. Null stops them, like a frozen evaluator. */
  publishQuorum(change: Partial<QuorumState> | null): void {
    clearInterval(this.#publisher);
    if (change === null) return;
    const before = this.#quorumState ?? {
      term: 1,
      number: 1,
      leader: this.id,
      members: [this.id],
      fenced: [],
      out: false,
    };
    this.#quorumState = { ...before, ...change };
    this.#records.term = Math.max(this.#records.term, this.#quorumState.term);
    if (this.#quorumState.fenced.length > 0 && before.fenced.length === 0) this.#fencedAtUs = monotonicUs();
    const send = () => {
      if (this.#quorumState !== null) this.#send(this.#quorumState);
    };
    send();
    this.#publisher = setInterval(send, TOKEN_MS / 10);
  }

  /** Makes the evaluator answer status requests without publishing its state. */
  answerStatus(state: QuorumState): void {
    this.bus.serve("quorum-evaluator", "status", () => ({ quorum: this.#messagesOf(state).quorum }));
  }

  #send(state: QuorumState): void {
    const { quorum, grant } = this.#messagesOf(state);
    this.bus.publishLocal("quorum", quorum);
    this.bus.publishLocal("grant", grant);
  }

  #messagesOf({ term, number, leader, members, fenced, out }: QuorumState) {
    const stampUs = monotonicUs();
    const role = leader === this.id ? ("master" as const) : ("slave" as const);
    const leaseEndUs = out ? 0 : stampUs + this.config.tokenMs * 950;
    const view = { term, number };
    const reason = { code: receivedCode("TEST"), message: "As the test says." };
    const grant: GrantMessage = {
      stampUs,
      term,
      generation: 1,
      role,
      masterLeaseEndUs: role === "master" ? leaseEndUs : 0,
      nodeLeaseEndUs: leaseEndUs,
      close: false,
      view,
      disarmed: false,
      reason,
    };
    const quorum: QuorumMessage = {
      stampUs,
      node: this.id,
      bootId: BOOT_ID,
      term,
      role,
      leader,
      masterLeaseEndUs: grant.masterLeaseEndUs,
      nodeLeaseEndUs: leaseEndUs,
      promise: null,
      view: { ...view, members: members.map((node) => ({ node, bootId: null })) },
      out,
      amnesic: false,
      votes: { total: 3, quorum: 2, present: members.length },
      quorate: "yes",
      fences: fenced.map((node) => ({ node, verdict: "yes" as const, atUs: this.#fencedAtUs })),
      stored: { term, version: 1, digest: "00".repeat(32) },
      committed: null,
      joint: false,
      disarmedUntil: null,
      readmit: [],
      problems: [],
      reason,
    };
    return { quorum, grant };
  }

  async remove(): Promise<void> {
    clearInterval(this.#publisher);
    await this.controller.close();
    await this.bus.close();
  }
}
