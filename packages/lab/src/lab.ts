/**
 * A lab is a set of hosts (three by default) and a client on one switch, each in its own namespaces. It does not touch
 * the computer's network, mounts or files, apart from the run and data directories named in its record.
 *
 * It requires root. Every method that changes the lab holds the lab's lock and updates the record.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { cpSync, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { QuorateError } from "@quorate/contracts";
import { clearLab, removeIfEmpty } from "./clear-lab.ts";
import { type CommandResult, inNamespaces, tryCommand } from "./command.ts";
import { buildGuestImage, requireGuestTools } from "./guest/image.ts";
import { startStorage } from "./guest/storage-host.ts";
import {
  bootHost,
  clockOffsetS,
  freezeHost,
  guestImageDirectory,
  hostDir,
  hostPath,
  killProcesses,
  namedProcess,
  type Spared,
  thawHost,
} from "./host.ts";
import {
  type HostProcess,
  isAlive,
  identifyProcess,
  processesOfHost,
  type ProcessId,
  untilGone,
  waitUntil,
} from "./processes.ts";
import {
  type HostRecord,
  type LabLocation,
  type LabRecord,
  type PortRecord,
  locationOf,
  type Rule,
  readRecord,
  readLeftovers,
  withLock,
  writeRecord,
} from "./record.ts";
import { firstRecord, type LabPlan } from "./plan.ts";
import { describeLab, type LabStatus } from "./status.ts";
import {
  applyRules,
  bridgeOf,
  buildSwitch,
  cutPower,
  holdNetwork,
  LAB_MARK,
  moveToBridge,
  plugHost,
  removeLinks,
  setLinks,
  STORAGE_PORT,
} from "./switch.ts";

/** In a lab with more hosts than this, the nodes start one at a time. */
const AT_ONCE = 8;
const BEGIN_LIMIT_MS = 30_000;

export class Lab {
  readonly place: LabLocation;

  private constructor(place: LabLocation) {
    this.place = place;
  }

  /** Opens an existing lab. Throws USAGE if there is none of that name. */
  static open(name: string): Lab {
    const lab = new Lab(locationOf(name));
    lab.record();
    return lab;
  }

  /**
   * Builds the network and boots every host, and removes everything again on failure. With `own` the lab belongs to
   * this process, and another process may clear it once this one has exited.
   */
  static async up(name: string, plan: LabPlan, { own = false } = {}): Promise<Lab> {
    requireRoot();
    if (plan.guests > 0) requireGuestTools(plan.root);
    const lab = new Lab(locationOf(name));
    await withLock(lab.place, async () => {
      if (readRecord(lab.place) !== null) {
        throw new QuorateError(
          "ALREADY_RUNNING",
          `lab ${name} is there already`,
          `Take it down first: quorate-lab down --lab ${name}`,
        );
      }
      const record = firstRecord(name, plan);
      if (own) record.owner = identifyProcess(process.pid);
      writeRecord(lab.place, record);
      for (const host of plan.hosts) {
        const directory = join(hostDir(record, host.id), "etc");
        mkdirSync(directory, { recursive: true });
        writeFileSync(join(directory, "cluster.conf"), host.program.configuration);
      }
      try {
        await lab.build(record);
        // Many hosts share two cores, so no node starts while other hosts are still being prepared.
        const waiting: { host: HostRecord; run: () => void }[] = [];
        for (const host of record.hosts) {
          const run = await lab.boot(record, host);
          if (record.hosts.length > AT_ONCE) waiting.push({ host, run });
          else run();
        }
        for (const { host, run } of waiting) {
          run();
          // Dozens of processes that start at once on two cores time out on each other.
          await waitUntil(() => namedProcess(host, "journal") !== null, BEGIN_LIMIT_MS, 100);
        }
      } catch (error) {
        await clearLab(lab.place, record);
        throw error;
      }
    });
    return lab;
  }

  /** Removes everything that the record lists or that carries the lab's marker. Succeeds if the lab does not exist. */
  static async down(name: string): Promise<void> {
    requireRoot();
    const place = locationOf(name);
    await withLock(place, () => clearLab(place, readLeftovers(place)));
    removeIfEmpty(dirname(place.runDir));
  }

  /** Takes down a lab whose owner exited without doing so. Throws ALREADY_RUNNING if the lab is in use. */
  static async clearAbandoned(name: string): Promise<void> {
    const record = readRecord(locationOf(name));
    if (record === null) return;
    if (record.owner === null || isAlive(record.owner)) {
      throw new QuorateError(
        "ALREADY_RUNNING",
        `lab ${name} is up already`,
        `Take it down (quorate-lab down --lab ${name}) or choose another name with --lab.`,
      );
    }
    await Lab.down(name);
  }

  record(): LabRecord {
    const record = readRecord(this.place);
    if (record === null) {
      throw new QuorateError(
        "USAGE",
        `there is no lab ${this.place.name}`,
        `Bring it up first: quorate-lab up --lab ${this.place.name}`,
      );
    }
    return record;
  }

  host(id: number): HostRecord {
    return hostOf(this.record(), id);
  }

  /** Lists the host's processes, including its PID 1. The list is empty while the host is off. */
  processes(id: number): HostProcess[] {
    return processesOfHost(this.host(id).init?.pid ?? 0);
  }

  switchPid(): number {
    return alivePid(this.record().switch, "switch");
  }

  clientPid(): number {
    return alivePid(this.record().client, "client host");
  }

  status(): LabStatus {
    return describeLab(this.record(), this.place.runDir);
  }

  /** Runs a command on the host and waits for it to exit. */
  async exec(id: number | "client", argv: readonly string[], timeoutMs = 30_000): Promise<CommandResult> {
    return await tryCommand(this.enterHost(id, argv), { timeoutMs, env: this.hostEnvironment() });
  }

  /** Runs `quorate ARGS` on the host. */
  quorate(id: number, args: readonly string[], timeoutMs?: number): Promise<CommandResult> {
    return this.exec(id, [...this.record().quorate, ...args], timeoutMs);
  }

  /** Starts a command on the host. With pipes it leads its own process group, so end it with `killGroup`. */
  spawn(id: number | "client", argv: readonly string[], stdio: "pipe" | "inherit" = "pipe"): ChildProcess {
    const [file, ...rest] = this.enterHost(id, argv);
    return spawn(file ?? "", rest, { stdio, detached: stdio === "pipe", env: this.hostEnvironment() });
  }

  /** Starts a command on the host and calls `onLine` for each line of its stdout. */
  follow(id: number | "client", argv: readonly string[], onLine: (line: string) => void): ChildProcess {
    const child = this.spawn(id, argv).on("error", () => {});
    if (child.stdout !== null) createInterface({ input: child.stdout }).on("line", onLine);
    return child;
  }

  /** The command line that enters a host. For the client it enters only the network namespace. */
  private enterHost(id: number | "client", argv: readonly string[]): string[] {
    if (id === "client") return inNamespaces(this.clientPid(), "network", argv);
    return inNamespaces(this.poweredInit(id), "all", argv);
  }

  /**
   * Cuts the host's power: its ports leave the switch and all its processes die at once. Returns the wall-clock time of
   * the cut in ms. The host's disk (/etc/quorate, /var/lib/quorate) is preserved.
   */
  async kill(id: number): Promise<number> {
    return this.change(async (record) => {
      const host = hostOf(record, id);
      if (host.init === null) return Date.now();
      cutPower(this.switchPid(), host.ports, host.init);
      const at = Date.now();
      const left = [host.init, host.holder].filter((process) => process !== null);
      await untilGone(left, 10_000, `host ${host.name} would not die`);
      await removeLinks(this.switchPid(), namesOf(host.ports));
      host.holder = null;
      host.init = null;
      host.frozen = false;
      return at;
    });
  }

  /** Sends a signal to one named process of the host (supervisor, nats-server or a service). Returns its pid. */
  async signalNamed(id: number, name: string, signal: NodeJS.Signals): Promise<number> {
    const found = namedProcess(this.host(id), name);
    if (found === null) {
      throw new QuorateError(
        "NODE_UNKNOWN",
        `host ${id} runs no process ${name}`,
        "Names are those of /run/quorate/pids/NAME.pid; see `quorate-lab status`.",
      );
    }
    process.kill(found.pid, signal);
    return found.pid;
  }

  /** Sends SIGKILL to all of the host's processes except spared ones and PID 1, which then restarts the node. */
  async killAll(id: number, spared: Spared): Promise<void> {
    await this.change(() => killProcesses(this.poweredInit(id), spared));
  }

  /** Powers a host on again, with a new boot id, a different monotonic clock and the same disk. */
  async start(id: number): Promise<void> {
    await this.change(async (record) => {
      const host = hostOf(record, id);
      if (host.init !== null && isAlive(host.init)) return;
      (await this.boot(record, host))();
    });
  }

  /** Sends SIGSTOP to all of the host's processes except spared ones and PID 1. */
  async freeze(id: number, spared?: Spared): Promise<void> {
    await this.change(async (record) => {
      const host = hostOf(record, id);
      host.frozen = true;
      writeRecord(this.place, record);
      await freezeHost(this.poweredInit(id), spared);
    });
  }

  async thaw(id: number): Promise<void> {
    await this.change(async (record) => {
      thawHost(this.poweredInit(id));
      hostOf(record, id).frozen = false;
    });
  }

  /** Takes the host's switch port down, so that its device loses carrier. A null `ring` cuts all its ports. */
  async cut(id: number, ring: number | null = null): Promise<void> {
    await this.change(async (record) => {
      const ports = portsOf(hostOf(record, id), ring);
      for (const port of ports) port.link = "cut";
      // The ports go down together. A master that kept one ring for a moment would use it to hand over.
      await setLinks(this.switchPid(), namesOf(ports), "down");
    });
  }

  /**
   * Moves the hosts' ports to a separate bridge without loss of carrier. These hosts can still reach each other. The
   * client stays with the remaining hosts.
   */
  async partition(ids: readonly number[], ring: number | null = null): Promise<void> {
    await this.change(async (record) => {
      const ports = ids.flatMap((id) => portsOf(hostOf(record, id), ring));
      for (const side of new Set(ports.map((port) => port.ring))) {
        const moved = ports.filter((port) => port.ring === side);
        const bridge = `side${side}-${Math.min(...ids)}`;
        for (const port of moved) {
          port.link = "partitioned";
          port.bridge = bridge;
        }
        await moveToBridge(this.switchPid(), moved, bridge);
      }
    });
  }

  /** Drops all frames from `from` to `to`. The opposite direction still works. */
  async oneway(from: number, to: number): Promise<void> {
    await this.addRule({ kind: "oneway", from, to });
  }

  /** Drops `percent` of the IP packets sent to the host, at random. */
  async loss(host: number, percent: number): Promise<void> {
    await this.addRule({ kind: "loss", host, percent });
  }

  /** Cuts the storage host off from one host, or from all by taking its port down. Connections are not reset. */
  async cutStorage(host: number | null = null): Promise<void> {
    if (host !== null) return this.addRule({ kind: "storage-cut", host });
    await this.change(async (record) => {
      if (record.storage === null)
        throw new QuorateError("USAGE", "the lab has no storage host", "Bring it up with --vms.");
      record.storage.link = "cut";
      await setLinks(this.switchPid(), [STORAGE_PORT], "down");
    });
  }

  /** Lets the host reach only the storage host on ring 0, the network of the cluster address and the VMs. */
  async leaveOnlyStorage(host: number): Promise<void> {
    await this.addRule({ kind: "storage-only", host });
  }

  /** Ends all network faults. Hosts that are off or frozen stay so. */
  async heal(): Promise<void> {
    await this.change(async (record) => {
      const switchPid = this.switchPid();
      record.rules = [];
      await applyRules(record, switchPid, []);
      await setLinks(switchPid, [bridgeOf(0)], "up");
      const sides = new Set<string>();
      for (const host of record.hosts) {
        for (const port of host.ports) {
          if (port.link === "partitioned") {
            sides.add(port.bridge);
            port.bridge = bridgeOf(port.ring);
            if (host.init !== null) await moveToBridge(switchPid, [port], port.bridge);
          }
          if (port.link === "cut" && host.init !== null) await setLinks(switchPid, [port.name], "up");
          port.link = "up";
        }
      }
      await removeLinks(switchPid, [...sides].sort());
      if (record.storage?.link !== "cut") return;
      await setLinks(switchPid, [STORAGE_PORT], "up");
      record.storage.link = "up";
    });
  }

  /** Turns the switch of ring 0 on or off. While it is off no frames pass, but every link keeps its carrier. */
  async setSwitch(up: boolean): Promise<void> {
    await this.change(() => setLinks(this.switchPid(), [bridgeOf(0)], up ? "up" : "down"));
  }

  private async addRule(rule: Rule): Promise<void> {
    await this.change(async (record) => {
      for (const id of rule.kind === "oneway" ? [rule.from, rule.to] : [rule.host]) hostOf(record, id);
      const rest = record.rules.filter(
        (old) => !(rule.kind === "loss" && old.kind === "loss" && old.host === rule.host),
      );
      record.rules = [...rest, rule];
      await applyRules(record, this.switchPid(), record.rules);
    });
  }

  private async change<Result>(body: (record: LabRecord) => Promise<Result>): Promise<Result> {
    requireRoot();
    return withLock(this.place, async () => {
      const record = this.record();
      const result = await body(record);
      writeRecord(this.place, record);
      return result;
    });
  }

  private async build(record: LabRecord): Promise<void> {
    record.switch = await holdNetwork(this.place.runDir);
    record.client = await holdNetwork(this.place.runDir);
    writeRecord(this.place, record);
    await buildSwitch(record, record.switch.pid, record.client.pid);
    if (record.guests === 0) return;
    await buildGuestImage(record.root, guestImageDirectory(record));
    record.storage = await startStorage(record, record.switch.pid, this.place.runDir);
    writeRecord(this.place, record);
  }

  /** Boots and prepares the host. The returned function starts the host's program. */
  private async boot(record: LabRecord, host: HostRecord): Promise<() => void> {
    host.boots += 1;
    host.clockOffsetS = clockOffsetS(host.id, host.boots);
    const booted = await bootHost(record, host, this.place.runDir);
    host.holder = booted.holder;
    host.init = booted.init;
    writeRecord(this.place, record);
    await plugHost(this.switchPid(), host, booted.init.pid);
    await booted.mount();
    if (!host.prepared) await this.prepare(record, host);
    writeRecord(this.place, record);
    return booted.run;
  }

  private async prepare(record: LabRecord, host: HostRecord): Promise<void> {
    const keysOf = (id: number) => join(hostDir(record, id), "etc", record.keysDir);
    const donor = record.hosts.find((other) => other.prepared && existsSync(keysOf(other.id)));
    if (donor !== undefined)
      cpSync(keysOf(donor.id), keysOf(host.id), { recursive: true, preserveTimestamps: true });
    for (const argv of host.prepare) {
      const result = await this.exec(host.id, argv);
      if (result.code !== 0) {
        throw new QuorateError(
          "TOOL_FAILED",
          `host ${host.name}: ${argv.join(" ")} ended with ${result.code}: ${(result.stderr || result.stdout).trim()}`,
          "The host cannot be prepared; run the command by hand with --help.",
        );
      }
    }
    host.prepared = true;
  }

  private hostEnvironment(): NodeJS.ProcessEnv {
    // Variables that are undefined here are not passed to the child.
    const { NO_COLOR, TERM } = process.env;
    const PATH = hostPath(this.record().root);
    return { PATH, LANG: "C.UTF-8", NO_COLOR, TERM, [LAB_MARK]: this.place.runDir };
  }

  private poweredInit(id: number): number {
    const host = this.host(id);
    if (host.init === null || !isAlive(host.init)) {
      throw new QuorateError("USAGE", `host ${id} has no power`, `Switch it on: quorate-lab start ${id}`);
    }
    return host.init.pid;
  }
}

function portsOf(host: HostRecord, ring: number | null): PortRecord[] {
  return host.ports.filter((port) => ring === null || port.ring === ring);
}

function hostOf(record: LabRecord, id: number): HostRecord {
  const host = record.hosts.find((candidate) => candidate.id === id);
  if (host === undefined) {
    const ids = record.hosts.map((candidate) => candidate.id).join(", ");
    throw new QuorateError("NODE_UNKNOWN", `the lab has no host ${id}`, `Its hosts: ${ids}`);
  }
  return host;
}

function namesOf(ports: readonly PortRecord[]): string[] {
  return ports.map(({ name }) => name);
}

function alivePid(process: ProcessId | null, what: string): number {
  if (process === null || !isAlive(process)) {
    throw new QuorateError("USAGE", `the lab's ${what} is gone`, "Take the lab down and up again.");
  }
  return process.pid;
}

export function requireRoot(): void {
  if (process.getuid?.() !== 0) {
    throw new QuorateError(
      "NOT_ROOT",
      "the lab makes network, mount and pid namespaces, which only root may",
      "Run the same command as root (sudo).",
    );
  }
}
