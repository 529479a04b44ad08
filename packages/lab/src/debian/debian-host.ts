/** One Debian host with systemd as PID 1: boots, reboots by itself, power cuts, and commands typed on it. */
import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { invariant, QuorateError } from "@quorate/contracts";
import { TypedHost } from "../bed.ts";
import { type CommandOptions, type CommandResult, tryCommand } from "../command.ts";
import { ASSETS } from "../paths.ts";
import { firstChildApart, isAlive, type ProcessName, waitUntil } from "../processes.ts";
import type { PortRecord } from "../record.ts";
import { cutPower, ipBatch, removeLinks } from "../switch.ts";

export const HOST_SCRIPT = join(ASSETS, "debian-host.sh");

/** From the end of a reboot's first half to the kernel: longer than a token, as with every real machine. */
const FIRMWARE_MS = 3000;
const BOOT_LIMIT_MS = 90_000;
const ANSWER_LIMIT_MS = 2000;
/** As tmpfs has it. */
const DISK_SIZE = "1500m";
const CONSOLE_KEPT = 20_000;

export type DebianHostPlan = {
  id: number;
  name: string;
  port: PortRecord;
  /** The folder with an unpacked Debian, shared by all hosts and never written to. */
  tree: string;
  /** Seen read-only at /root/quorate; null: this host has no checkout. */
  checkout: string | null;
};

/** What holds the switch's network and the hosts' disks, and where these are. */
export type DebianGround = { holder: ProcessName; folder: string };

export class DebianHost extends TypedHost {
  readonly id: number;
  readonly name: string;
  readonly address: string;
  readonly #plan: DebianHostPlan;
  readonly #ground: DebianGround;
  #init: ProcessName | null = null;
  #ended: Promise<void> = Promise.resolve();
  /** What its PID 1 printed, its newest part. */
  #console = "";
  #isCut = false;

  constructor(plan: DebianHostPlan, ground: DebianGround) {
    super();
    this.id = plan.id;
    this.name = plan.name;
    this.address = plan.port.address;
    this.#plan = plan;
    this.#ground = ground;
  }

  /** Power on; resolves when systemd has started everything. */
  async boot(): Promise<void> {
    invariant(this.#init === null, "a host that runs is not switched on");
    this.#isCut = false;
    await this.#boot();
    await this.ready();
  }

  async #boot(): Promise<void> {
    const { name, tree, checkout, port } = this.#plan;
    const { holder, folder: directory } = this.#ground;
    const boot = ["sh", HOST_SCRIPT, "boot", directory, name, port.address, tree, DISK_SIZE, checkout ?? ""];
    const enter = ["nsenter", "--target", String(holder.pid), "--mount", "--"];
    // Whoever started the host is its power supply: with him it ends, and with it all that runs in it.
    const child = spawn("setpriv", ["--pdeathsig", "KILL", ...enter, ...boot], { cwd: "/" });
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding("utf8").on("data", (text: string) => {
        this.#console = (this.#console + text).slice(-CONSOLE_KEPT);
      });
    }
    child.stdin.on("error", () => {});
    this.#ended = this.#follow(child);
    const init = await firstChildApart(child.pid ?? 0);
    if (init === null) throw this.#failed("did not boot");
    this.#init = init;
    await ipBatch(holder.pid, [
      `link add ${port.name} type veth peer name eth0 address ${port.mac} netns ${init.pid}`,
      `link set ${port.name} master ${port.bridge} up`,
    ]);
    child.stdin.end("plugged\n");
  }

  /** What `systemctl reboot` ends with is a SIGHUP to its init, and another boot; all else leaves it switched off. */
  async #follow(child: ChildProcess): Promise<void> {
    const signal = await new Promise((resolve) => {
      child.once("error", () => resolve(null));
      child.once("exit", (code, by) => resolve(by ?? (code === 129 ? "SIGHUP" : null)));
    });
    this.#init = null;
    if (this.#isCut) return;
    await removeLinks(this.#ground.holder.pid, [this.#plan.port.name]).catch(() => undefined);
    if (signal !== "SIGHUP") return;
    await sleep(FIRMWARE_MS);
    if (!this.#isCut) void this.#boot().catch(() => undefined);
  }

  /** Waits until systemd says that the host runs, with whatever has failed. */
  async ready(): Promise<void> {
    const isUp = async () => {
      if (this.#init === null) return false;
      // Asked while systemd itself begins, it may be answered a minute later only: rather asked again.
      const said = await this.try("systemctl is-system-running", { timeoutMs: ANSWER_LIMIT_MS });
      return /running|degraded/.test(said.stdout);
    };
    if (!(await waitUntil(isUp, BOOT_LIMIT_MS, 200))) throw this.#failed("is not up");
  }

  /** `systemctl reboot`; resolves when it is up again. */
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
    if (this.#init !== null) cutPower(this.#ground.holder.pid, [port], this.#init);
    await this.#ended;
    await removeLinks(this.#ground.holder.pid, [port.name]);
  }

  /** In the checkout, if there is one. */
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
