/**
 * A lab: three real hosts and a client on one switch, all in namespaces of their own; nothing touches the
 * machine's own network, mounts or folders beyond the run and data folders named in the record.
 * Needs root. Every method that changes the lab holds its lock; every change is in the record before it is made.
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
  nameProcess,
  processesOfHost,
  type ProcessName,
  untilGone,
  waitUntil,
} from "./processes.ts";
import {
  type HostRecord,
  type LabPlace,
  type LabRecord,
  type PortRecord,
  placeOf,
  type Rule,
  readRecord,
  readRemains,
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

/** More hosts than that begin one after the other. */
const AT_ONCE = 8;
const BEGIN_LIMIT_MS = 30_000;

export class Lab {
  readonly place: LabPlace;

  private constructor(place: LabPlace) {
    this.place = place;
  }

  /** An existing lab; USAGE error when there is none of that name. */
  static open(name: string): Lab {
    const lab = new Lab(placeOf(name));
    lab.record();
    return lab;
  }

  /**
   * Builds the network and boots every host. When it fails, what was made is taken away again. With `own` the lab belongs to
   * this process: once that is dead, anybody may take the lab down.
   */
  static async up(name: string, plan: LabPlan, { own = false } = {}): Promise<Lab> {
    requireRoot();
    if (plan.guests > 0) requireGuestTools(plan.root);
    const lab = new Lab(placeOf(name));
    await withLock(lab.place, async () => {
      if (readRecord(lab.place) !== null) {
        throw new QuorateError(
          "ALREADY_RUNNING",
          `lab ${name} is there already`,
          `Take it down first: quorate-lab down --lab ${name}`,
        );
      }
      const record = firstRecord(name, plan);
      if (own) record.owner = nameProcess(process.pid);
      writeRecord(lab.place, record);
      for (const host of plan.hosts) {
        const directory = join(hostDir(record, host.id), "etc");
        mkdirSync(directory, { recursive: true });
        writeFileSync(join(directory, "cluster.conf"), host.program.configuration);
      }
      try {
        await lab.build(record);
        // Where many share two cores, none runs while others are still made ready.
        const waiting: { host: HostRecord; run: () => void }[] = [];
        for (const host of record.hosts) {
          const run = await lab.boot(record, host);
          if (record.hosts.length > AT_ONCE) waiting.push({ host, run });
          else run();
        }
        for (const { host, run } of waiting) {
          run();
          // Programs that start by the dozen on two cores give each other up.
          await waitUntil(() => namedProcess(host, "journal") !== null, BEGIN_LIMIT_MS, 100);
        }
      } catch (error) {
        await clearLab(lab.place, record);
        throw error;
      }
    });
    return lab;
  }

  /** Takes away whatever the record and the mark name; fine when there is nothing. */
  static async down(name: string): Promise<void> {
    requireRoot();
    const place = placeOf(name);
    await withLock(place, () => clearLab(place, readRemains(place)));
    removeIfEmpty(dirname(place.runDir));
  }

  /** Takes down a lab whose owner died without doing so. ALREADY_RUNNING when it is in use. */
  static async clearAbandoned(name: string): Promise<void> {
    const record = readRecord(placeOf(name));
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

  /** What runs in the host, its PID 1 included; nothing while it has no power. */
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

  /** Runs a command in the host to its end. */
  async exec(id: number | "client", argv: readonly string[], timeoutMs = 30_000): Promise<CommandResult> {
    return await tryCommand(this.enterHost(id, argv), { timeoutMs, env: this.hostEnvironment() });
  }

  /** The same for `quorate ARGS`. */
  quorate(id: number, args: readonly string[], timeoutMs?: number): Promise<CommandResult> {
    return this.exec(id, [...this.record().quorate, ...args], timeoutMs);
  }

  /** Starts a command in the host. With pipes it leads its own group: end it by killGroup. */
  spawn(id: number | "client", argv: readonly string[], stdio: "pipe" | "inherit" = "pipe"): ChildProcess {
    const [file, ...rest] = this.enterHost(id, argv);
    return spawn(file ?? "", rest, { stdio, detached: stdio === "pipe", env: this.hostEnvironment() });
  }

  /** The same with pipes, for a command that tells things line by line. */
  follow(id: number, argv: readonly string[], onLine: (line: string) => void): ChildProcess {
    const child = this.spawn(id, argv).on("error", () => {});
    if (child.stdout !== null) createInterface({ input: child.stdout }).on("line", onLine);
    return child;
  }

  /** The command line that enters a host, or the client's network (all else there is the machine's). */
  private enterHost(id: number | "client", argv: readonly string[]): string[] {
    if (id === "client") return inNamespaces(this.clientPid(), "network", argv);
    return inNamespaces(this.poweredInit(id), "all", argv);
  }

  /**
   * Power cut: the ports leave the switch and every process dies at once. Returns that moment, wall clock in ms.
   * The host's disk (/etc/quorate, /var/lib/quorate) stays.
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

  /** kill -9 of everything in the host but its PID 1, which starts the node's command again, and what is spared. */
  async killAll(id: number, spared: Spared): Promise<void> {
    await this.change(() => killProcesses(this.poweredInit(id), spared));
  }

  /** Switches a host on again: new boot id, other clock, same disk. */
  async start(id: number): Promise<void> {
    await this.change(async (record) => {
      const host = hostOf(record, id);
      if (host.init !== null && isAlive(host.init)) return;
      (await this.boot(record, host))();
    });
  }

  /** SIGSTOP to every process of the host except its PID 1 and what is spared. */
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

  /** Link cut: the switch's port goes down, the host's device has no carrier. `ring` null: all its ports. */
  async cut(id: number, ring: number | null = null): Promise<void> {
    await this.change(async (record) => {
      const ports = portsOf(hostOf(record, id), ring);
      for (const port of ports) port.link = "cut";
      // Together: a master that has one ring left for a moment hands over by it.
      await setLinks(this.switchPid(), namesOf(ports), "down");
    });
  }

  /**
   * Silent partition: the hosts' ports leave the bridge together; among themselves they still talk, carriers
   * stay. The client stays with the others.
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

  /** What `from` sends no longer reaches `to`; the other direction does. */
  async oneway(from: number, to: number): Promise<void> {
    await this.addRule({ kind: "oneway", from, to });
  }

  /** Of 100 datagrams to the host, `percent` are dropped, each judged once. */
  async loss(host: number, percent: number): Promise<void> {
    await this.addRule({ kind: "loss", host, percent });
  }

  /** The storage host is silent: for one host, or for all (its port goes down). Connections stay as they are. */
  async cutStorage(host: number | null = null): Promise<void> {
    if (host !== null) return this.addRule({ kind: "storage-cut", host });
    await this.change(async (record) => {
      if (record.storage === null)
        throw new QuorateError("USAGE", "the lab has no storage host", "Bring it up with --vms.");
      record.storage.link = "cut";
      await setLinks(this.switchPid(), [STORAGE_PORT], "down");
    });
  }

  /** On the network of the address and the VMs the host reaches the storage host and nobody else. */
  async leaveOnlyStorage(host: number): Promise<void> {
    await this.addRule({ kind: "storage-only", host });
  }

  /** Ends every fault of the network. Hosts without power and frozen ones stay as they are. */
  async heal(): Promise<void> {
    await this.change(async (record) => {
      const switchPid = this.switchPid();
      record.rules = [];
      await applyRules(record, switchPid, []);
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

  /** The switch itself: while it is down nobody hears anybody, every carrier stays. */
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

  /** All but the host's own program, which runs when the result is called. */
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
    // What is undefined is not handed on.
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

function alivePid(process: ProcessName | null, what: string): number {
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
