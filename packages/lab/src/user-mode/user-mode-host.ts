/**
 * A host under User-Mode Linux, for tests of storage drivers. It boots in seconds, has Debian's DRBD and device mapper,
 * and its disks lose unflushed writes at a power cut. It runs no systemd and no udev.
 *
 * The root is the image of the emulated hosts, read-only. The system disk is at /var/lib, a sparse data disk of more than
 * 1 TiB at /srv, and the checkout at /root/quorate.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { type Duplex, PassThrough, Writable } from "node:stream";
import { text } from "node:stream/consumers";
import { invariant, QuorateError } from "@quorate/contracts";
import { capturePackets } from "../capture.ts";
import { command, type CommandOptions, type CommandResult, DIE_WITH_PARENT } from "../command.ts";
import type { DebianBedResources } from "../debian/debian-host.ts";
import { holdSwitchAndDisks } from "../debian/debian-hosts.ts";
import { SUITE } from "../emulated/emulated-host.ts";
import { requireRoot } from "../lab.ts";
import { ASSETS } from "../paths.ts";
import { signalProcess } from "../processes.ts";
import { ipBatch } from "../switch.ts";
import { ShellHost } from "../test-bed.ts";

/** The timeouts only catch hangs. */
const LIMIT_MS = 300_000;
const BOOT_LIMIT_MS = 180_000;
const CONSOLE_TAIL_CHARS = 100_000;
const CHECKOUT = "/root/quorate";
const LIBRARIES = "/usr/lib/x86_64-linux-gnu";
/** The kernel never reads its console again once that has had 4 KiB waiting. */
const CONSOLE_WINDOW_CHARS = 3000;
const BRIDGE = "br0";
/** The data disk has a file system, and then room for a volume. */
export const [DATA_GIB, SPARE_GIB] = [1100, 1];
const MKFS_EXT4 = "mkfs.ext4 -q -b 4096 -N 1024 -J size=16 -O sparse_super2,^resize_inode".split(" ");

export interface UserModePlan {
  readonly dataSectorBytes: 512 | 4096;
  /** XFS needs sectors of 512 bytes here. */
  readonly dataFileSystem: "ext4" | "xfs";
}

interface Job {
  readonly stdout: PassThrough;
  readonly stderr: PassThrough;
  exit(code: number): void;
}

export class UserModeHost extends ShellHost {
  readonly id: number;
  readonly name: string;
  readonly address: string;
  /** The path of Node on this host. */
  readonly node = join(CHECKOUT, ".toolchain/bundled-node");
  readonly #root: string;
  readonly #plan: UserModePlan;
  readonly #resources: DebianBedResources;
  readonly #jobs = new Map<number, Job>();
  #lastJob = 0;
  #kernel: ChildProcess | null = null;
  #console = "";
  #orders = { unsent: "", untaken: 0 };

  constructor(id: number, root: string, plan: UserModePlan, resources: DebianBedResources) {
    super();
    [this.id, this.name, this.address] = [id, `node-${id}`, `172.31.223.${id}`];
    [this.#root, this.#plan, this.#resources] = [root, plan, resources];
  }

  /** The most recent output of the kernel, across boots. */
  get console(): string {
    return this.#console;
  }

  async createHardware(): Promise<void> {
    const [system, data] = [this.#file("system"), this.#file("data")];
    await command(this.#inBed([...MKFS_EXT4, system, "1G"]));
    await command(this.#inBed(["truncate", `--size=${DATA_GIB + SPARE_GIB}G`, data]));
    const mkfs = {
      ext4: [...MKFS_EXT4, data, `${DATA_GIB}G`],
      xfs: ["mkfs.xfs", "-q", "-s", "size=512", "-l", "size=64m", "-d", `size=${DATA_GIB}g`, data],
    };
    await command(this.#inBed(mkfs[this.#plan.dataFileSystem]));
    const source = join(ASSETS, "user-mode-xstate.c");
    const flags = ["-shared", "-fPIC", "-O2", "-Wall", "-Werror", "-Wl,-z,now"];
    await command(this.#inBed(["gcc", ...flags, "-o", this.#file("xstate.so"), source]));
    const lines = [`tuntap add ${this.name} mode tap`, `link set ${this.name} master ${BRIDGE} up`];
    await ipBatch(this.#resources.holder.pid, lines);
  }

  /** With `keepsSystemWrites`, the system disk has no cache until the next boot, so it gets ahead of the data disk. */
  async boot({ keepsSystemWrites = false } = {}): Promise<void> {
    invariant(this.#kernel === null, "a host that runs is not switched on");
    const [file = "", ...rest] = [...DIE_WITH_PARENT, ...this.#inBed(this.#kernelCommand(keepsSystemWrites))];
    const kernel = spawn(file, rest, { stdio: ["ignore", "pipe", "pipe", "pipe", "pipe"], detached: true });
    this.#kernel = kernel;
    this.#orders = { unsent: "", untaken: 0 };
    for (const stream of [kernel.stdout, kernel.stderr])
      stream?.setEncoding("utf8").on("data", (output: string) => {
        this.#console = (this.#console + output).slice(-CONSOLE_TAIL_CHARS);
      });
    // The host may lose its power at any time.
    for (const stream of kernel.stdio) stream?.on("error", () => {});
    const lines = createInterface({ input: kernel.stdio[4] as Duplex }).on("line", (line) =>
      this.#take(line),
    );
    // A kernel that panics does not exit.
    using _ = setTimeout(() => kernel.kill("SIGKILL"), BOOT_LIMIT_MS);
    const isUp = await Promise.race([once(lines, "line").then(() => true), once(kernel, "exit")]);
    if (isUp !== true)
      throw new QuorateError(
        "TOOL_FAILED",
        `${this.name} did not boot: ${this.#console}`,
        "See its console.",
      );
  }

  /** The host loses its memory, and its disks lose what was not flushed. Running scripts end with 255. */
  async cutPower(): Promise<void> {
    const kernel = this.#kernel;
    this.#kernel = null;
    if (kernel?.exitCode === null && kernel.signalCode === null) {
      kernel.kill("SIGKILL");
      await once(kernel, "close");
    }
    for (const job of this.#jobs.values()) job.exit(255);
  }

  /** The shell is dash. */
  async try(
    script: string,
    { input = "", timeoutMs = LIMIT_MS }: CommandOptions = {},
  ): Promise<CommandResult> {
    const { stdin, job, exited } = this.#start(script);
    stdin.end(input);
    using _ = setTimeout(() => job.exit(124), timeoutMs);
    const [stdout, stderr, code] = await Promise.all([text(job.stdout), text(job.stderr), exited]);
    return { code, stdout, stderr };
  }

  /** Runs a script until it ends or the host loses power, and passes each line of its output to `onLine`. Returns its input. */
  follow(script: string, onLine: (line: string) => void): Writable {
    const { stdin, job } = this.#start(script);
    job.stderr.resume();
    let rest = "";
    job.stdout.setEncoding("utf8").on("data", (output: string) => {
      const lines = (rest + output).split("\n");
      // A line that a power cut has interrupted is never passed on.
      rest = lines.pop() ?? "";
      for (const line of lines) onLine(line);
    });
    return stdin;
  }

  capture(work: () => Promise<unknown>): Promise<Buffer> {
    return capturePackets(this.#inBed([]), this.name, work);
  }

  #start(script: string) {
    const kernel = this.#kernel;
    if (kernel === null) throw new QuorateError("USAGE", `${this.name} has no power`, "Boot it first.");
    const number = ++this.#lastJob;
    const order = (verb: string, data: Buffer) => {
      if (this.#kernel !== kernel) return;
      this.#orders.unsent += `${number} ${verb} ${data.toString("hex")}\n`;
      this.#send(0);
    };
    const { promise: exited, resolve } = Promise.withResolvers<number>();
    const job: Job = {
      ...{ stdout: new PassThrough(), stderr: new PassThrough() },
      exit: (code) => {
        this.#jobs.delete(number);
        for (const stream of [job.stdout, job.stderr]) stream.end();
        resolve(code);
      },
    };
    this.#jobs.set(number, job);
    order("run", Buffer.from(script));
    const stdin = new Writable({
      write(data: Buffer, _, done) {
        order("input", data);
        done();
      },
      final(done) {
        order("end", Buffer.alloc(0));
        done();
      },
    });
    return { stdin, job, exited };
  }

  #send(takenChars: number): void {
    const untaken = this.#orders.untaken - takenChars;
    const part = this.#orders.unsent.slice(0, CONSOLE_WINDOW_CHARS - untaken);
    this.#orders = { unsent: this.#orders.unsent.slice(part.length), untaken: untaken + part.length };
    if (part !== "") (this.#kernel?.stdio[3] as Duplex | undefined)?.write(part);
  }

  #take(line: string): void {
    const [number, verb, hex = ""] = line.split(" ");
    const [job, data] = [this.#jobs.get(Number(number)), Buffer.from(hex, "hex")];
    if (verb === "taken") this.#send(Number(data.toString()));
    else if (verb === "exit") job?.exit(Number(data.toString()));
    else if (verb === "stdout" || verb === "stderr") job?.[verb].write(data);
  }

  #kernelCommand(keepsSystemWrites: boolean): string[] {
    const tool = (path: string) => {
      const file = join(this.#root, ".toolchain", path);
      if (existsSync(file)) return realpathSync(file);
      throw new QuorateError(
        "TOOL_MISSING",
        `${file} is not there`,
        "Run as root: npm run setup -- --emulated",
      );
    };
    const { dataSectorBytes, dataFileSystem } = this.#plan;
    const systemDirectIo = keepsSystemWrites ? "on" : "off";
    const settings = [this.name, this.address, dataSectorBytes, systemDirectIo, dataFileSystem, SUITE];
    // Debian 13's kernel needs that release's C library.
    const withLibraries = ["--mount", "sh", "-c", `mount --bind "$0${LIBRARIES}" ${LIBRARIES} && exec "$@"`];
    const init = `${CHECKOUT}/packages/lab/assets/user-mode-init.sh ${settings.join(" ")}`;
    return [
      // The kernel consists of many processes that take turns, which is twice as fast on one CPU.
      ...["taskset", "--cpu-list", String(cpuFor(this.id)), "chrt", "--batch", "0"],
      // They all end with their pid namespace.
      ...[
        "setarch",
        "--addr-no-randomize",
        "unshare",
        "--pid",
        "--kill-child",
        ...(SUITE === "bookworm" ? [] : [...withLibraries, tool(`debian-${SUITE}`)]),
        "env",
        "TMPDIR=/dev/shm",
        `LD_PRELOAD=${this.#file("xstate.so")}`,
        tool(`user-mode-linux-${SUITE}/linux`),
      ],
      ...["mem=768M", `uml_dir=${this.#resources.directory}`, `umid=${this.name}`, `hostfs=${this.#root}`],
      ...[`ubdarc=${tool(`host-image-${SUITE}/root.img`)}`, "root=/dev/ubda", "rootfstype=ext4", "ro"],
      ...["rootflags=noload", `ubdbc=${this.#file("system")}`, `ubdcc=${this.#file("data")}`],
      `vec0:transport=tap,ifname=${this.name},mac=02:00:00:00:00:0${this.id},depth=128,gro=1`,
      ...["con=null", "ssl=null", "con0=null,fd:1", "con1=fd:3,fd:4", "raid=noautodetect"],
      // These measure the CPU or test ciphers, for seconds.
      ...["initcall_blacklist=raid6_select_algo,calibrate_xor_blocks", "cryptomgr.notests"],
      ...["init=/bin/sh", "--", "-c", `"mount -t hostfs -o ro none ${CHECKOUT}; exec sh ${init}"`],
    ];
  }

  #file(suffix: string): string {
    return join(this.#resources.directory, `${this.name}.${suffix}`);
  }

  #inBed(argv: readonly string[]): string[] {
    return ["nsenter", "--target", String(this.#resources.holder.pid), "--net", "--mount", "--", ...argv];
  }
}

/** Spreads the hosts over the CPUs that this process may use. */
function cpuFor(id: number): number {
  const list = /^Cpus_allowed_list:\s*(.*)$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0";
  const cpus = list.split(/[,-]/).map(Number);
  return cpus[id % cpus.length] ?? 0;
}

export interface UserModeBed extends AsyncDisposable {
  readonly hosts: readonly UserModeHost[];
}

/** Boots one host for each plan, on a network of their own. Their ids are 1, 2, … */
export async function startUserModeHosts(root: string, plans: readonly UserModePlan[]): Promise<UserModeBed> {
  requireRoot();
  const resources = await holdSwitchAndDisks();
  const hosts = plans.map((plan, index) => new UserModeHost(index + 1, root, plan, resources));
  const stop = async () => {
    await Promise.all(hosts.map((host) => host.cutPower()));
    signalProcess(resources.holder, "SIGKILL");
  };
  try {
    await ipBatch(resources.holder.pid, [`link add ${BRIDGE} up type bridge`]);
    await Promise.all(hosts.map((host) => host.createHardware()));
    await Promise.all(hosts.map((host) => host.boot()));
  } catch (error) {
    await stop();
    throw error;
  }
  return { hosts, [Symbol.asyncDispose]: stop };
}
