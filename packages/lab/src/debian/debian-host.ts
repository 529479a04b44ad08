/** One Debian host with systemd as PID 1. It can boot, reboot itself, lose power and run commands. */
import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { invariant, QuorateError } from "@quorate/contracts";
import { ShellHost } from "../test-bed.ts";
import { type CommandOptions, type CommandResult, tryCommand } from "../command.ts";
import { ASSETS } from "../paths.ts";
import { waitForInitChild, isAlive, type ProcessId, waitUntil } from "../processes.ts";
import type { PortRecord } from "../record.ts";
import { cutPower, ipBatch, removeLinks } from "../switch.ts";

export const HOST_SCRIPT = join(ASSETS, "debian-host.sh");
/** All hosts of a bed have this directory in common, like a cluster file system. */
export const SHARED_DIRECTORY = "/srv/shared";

/** The simulated firmware delay between shutdown and boot. It is longer than a token, as on any real computer. */
const FIRMWARE_MS = 3000;
const BOOT_LIMIT_MS = 90_000;
const ANSWER_LIMIT_MS = 2000;
/** In the syntax of tmpfs's size option. */
const DISK_SIZE = "1500m";
const CONSOLE_TAIL_CHARS = 20_000;

export type DebianHostPlan = {
  id: number;
  name: string;
  port: PortRecord;
  /** The directory with an unpacked Debian system, shared read-only by all hosts. */
  tree: string;
  /** The checkout that is mounted read-only at /root/quorate, or null for none. */
  checkout: string | null;
};

/** The process that holds the switch's network namespace and the hosts' disks, and the directory of those disks. */
export type DebianBedResources = { holder: ProcessId; directory: string };

export class DebianHost extends ShellHost {
  readonly id: number;
  readonly name: string;
  readonly address: string;
  readonly #plan: DebianHostPlan;
  readonly #resources: DebianBedResources;
  #init: ProcessId | null = null;
  #ended: Promise<void> = Promise.resolve();
  /** The most recent output of the host's PID 1. */
  #console = "";
  #isCut = false;

  constructor(plan: DebianHostPlan, resources: DebianBedResources) {
    super();
    this.id = plan.id;
    this.name = plan.name;
    this.address = plan.port.address;
    this.#plan = plan;
    this.#resources = resources;
  }

  get isOn(): boolean {
    return this.#init !== null;
  }

  /** The path at which this computer sees a file of the running host. */
  pathOf(file: string): string {
    invariant(this.#init !== null, "only a host that runs has files");
    return `/proc/${this.#init.pid}/root${file}`;
  }

  /** Gives the running host a further network card, which is lost at its next boot. Its cable leads to `bridge`, or nowhere. */
  async plug(device: string, bridge: string | null): Promise<void> {
    invariant(this.#init !== null, "only a host that runs gets a network card");
    const port = `${this.#plan.port.name}-${device}`;
    await ipBatch(this.#resources.holder.pid, [
      `link add ${port} type veth peer name ${device} netns ${this.#init.pid}`,
      `link set ${port} ${bridge === null ? "" : `master ${bridge}`} up`,
    ]);
    await this.run(`ip link set ${device} up`);
  }

  /** Powers the host on, and resolves when systemd has finished starting. */
  async boot(): Promise<void> {
    invariant(this.#init === null, "a host that runs is not switched on");
    this.#isCut = false;
    await this.#boot();
    await this.ready();
  }

  async #boot(): Promise<void> {
    const { name, tree, checkout, port } = this.#plan;
    const { holder, directory } = this.#resources;
    const boot = ["sh", HOST_SCRIPT, "boot", directory, name, port.address, tree, DISK_SIZE, checkout ?? ""];
    const enter = ["nsenter", "--target", String(holder.pid), "--mount", "--"];
    // The host and everything on it die with the process that started it.
    const child = spawn("setpriv", ["--pdeathsig", "KILL", ...enter, ...boot], { cwd: "/" });
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding("utf8").on("data", (text: string) => {
        this.#console = (this.#console + text).slice(-CONSOLE_TAIL_CHARS);
      });
    }
    child.stdin.on("error", () => {});
    this.#ended = this.#follow(child);
    const init = await waitForInitChild(child.pid ?? 0);
    if (init === null) throw this.#failed("did not boot");
    this.#init = init;
    await ipBatch(holder.pid, [
      `link add ${port.name} type veth peer name eth0 address ${port.mac} netns ${init.pid}`,
      `link set ${port.name} master ${port.bridge} up`,
    ]);
    child.stdin.end("plugged\n");
  }

  /**
   * `systemctl reboot` ends the host's init with SIGHUP, and the host then boots again. After any other exit it stays
   * off.
   */
  async #follow(child: ChildProcess): Promise<void> {
    const signal = await new Promise((resolve) => {
      child.once("error", () => resolve(null));
      child.once("exit", (code, by) => resolve(by ?? (code === 129 ? "SIGHUP" : null)));
    });
    this.#init = null;
    if (this.#isCut) return;
    await removeLinks(this.#resources.holder.pid, [this.#plan.port.name]).catch(() => undefined);
    if (signal !== "SIGHUP") return;
    await sleep(FIRMWARE_MS);
    if (!this.#isCut) void this.#boot().catch(() => undefined);
  }

  /** Waits until systemd reports that start-up has finished, even if some units failed. */
  async ready(): Promise<void> {
    const isUp = async () => {
      if (this.#init === null) return false;
      // A query sent while systemd is starting can hang for a minute, so use a short timeout and retry.
      const output = await this.try("systemctl is-system-running", { timeoutMs: ANSWER_LIMIT_MS });
      return /running|degraded/.test(output.stdout);
    };
    if (!(await waitUntil(isUp, BOOT_LIMIT_MS, 200))) throw this.#failed("is not up");
  }

  /** Runs `systemctl reboot`, and resolves when the host is up again. */
  async reboot(): Promise<void> {
    const before = this.#init;
    await this.try("systemctl reboot");
    const isNew = () => this.#init !== null && this.#init.pid !== before?.pid;
    if (!(await waitUntil(isNew, BOOT_LIMIT_MS * 2, 100))) throw this.#failed("did not reboot");
    await this.ready();
  }

  async cutPower(): Promise<void> {
    this.#isCut = true;
    const { port } = this.#plan;
    if (this.#init !== null) cutPower(this.#resources.holder.pid, [port], this.#init);
    await this.#ended;
    await removeLinks(this.#resources.holder.pid, [port.name]);
  }

  /** The script runs in the checkout if the host has one. */
  async try(script: string, options: CommandOptions = {}): Promise<CommandResult> {
    const init = this.#init;
    if (init === null || !isAlive(init)) {
      throw new QuorateError("USAGE", `${this.name} has no power`, "Boot it first.");
    }
    const enter = ["nsenter", "--target", String(init.pid)];
    enter.push("--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup", "--time", "--");
    const home = this.#plan.checkout === null ? "/root" : "/root/quorate";
    const login = ["env", "-i", `--chdir=${home}`, "HOME=/root", "USER=root", "LANG=C.UTF-8", "TERM=dumb"];
    login.push("PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin");
    return await tryCommand([...enter, ...login, "bash", "-c", script], { timeoutMs: 120_000, ...options });
  }

  #failed(what: string): QuorateError {
    return new QuorateError("TOOL_FAILED", `${this.name} ${what}: ${this.#console}`, "See its console.");
  }
}
