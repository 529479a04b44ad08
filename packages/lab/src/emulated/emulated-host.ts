/**
 * One Debian host with its own kernel, under QEMU without KVM, for what the computer's kernel may lack: NFS, iSCSI,
 * the device mapper and AppArmor. It boots the image of deploy/setup/steps/host-image.sh.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Writable } from "node:stream";
import { invariant, QuorateError } from "@quorate/contracts";
import { capturePackets } from "../capture.ts";
import { command, type CommandOptions, type CommandResult, DIE_WITH_PARENT, tryCommand } from "../command.ts";
import type { DebianBedResources } from "../debian/debian-host.ts";
import { UNUSED_INITCALLS } from "../guest/guests.ts";
import { waitUntil } from "../processes.ts";
import type { PortRecord } from "../record.ts";
import { ipBatch } from "../switch.ts";
import { ShellHost } from "../test-bed.ts";
import { IMAGE_DISK_SIZE, installImageDisk, type SectorBytes } from "./image-disk.ts";
import { slowTimeVariables } from "./slow-time.ts";

/** The timeout only catches hangs. */
export const LIMIT_MS = 900_000;
const CONSOLE_TAIL_CHARS = 20_000;
export const SUITE = process.env["QUORATE_LAB_DEBIAN"] === "13" ? "trixie" : "bookworm";

/** This model has no feature that is slow to emulate, such as AVX or SMAP. The image's caches were filled on it. */
const CPU = "Nehalem,+rdrand";
/** Each of these costs seconds of a boot. Without udev's first scan, only the drivers that are named below are loaded. */
const UNUSED_UNITS = [
  ...["systemd-udev-trigger", "ifupdown-pre", "systemd-logind", "systemd-binfmt", "systemd-update-utmp"],
  ...["modprobe@drm", "modprobe@fuse", "modprobe@efi_pstore", "systemd-sysusers", "rpc-statd-notify"],
  ...["dev-hugepages.mount", "dev-mqueue.mount", "sys-kernel-debug.mount", "sys-kernel-tracing.mount"],
  "proc-sys-fs-binfmt_misc.automount",
];
const KERNEL_ARGUMENTS = [
  "console=ttyS0 quiet panic=-1 no_timer_check net.ifnames=0",
  // With random addresses, QEMU translates the shared libraries again for every process.
  "norandmaps nokaslr",
  "mitigations=off init_on_alloc=0 rodata=off noreplace-smp nowatchdog cryptomgr.notests tsc=reliable",
  `initcall_blacklist=${UNUSED_INITCALLS.join(",")}`,
  "modules_load=virtio_net,virtio_rng,9pnet_virtio",
  ...UNUSED_UNITS.map((unit) => `systemd.mask=${unit}`),
].join(" ");
const MEMORY_MIB = 4096;
const CHECKOUT = "/root/quorate";
/** The address of eth1 in the image. Only QEMU's own network stack reaches it. */
const LOGIN_ADDRESS = "192.0.2.15";
/** Under emulation the node needs much of the host's only CPU. `startCluster` can turn real-time priority on. */
const NO_REAL_TIME = `mkdir /etc/systemd/system/quorate.service.d
printf '[Service]\\nEnvironment=QUORATE_REAL_TIME=no\\n' > /etc/systemd/system/quorate.service.d/lab.conf`;

export type EmulatedHostPlan = {
  /** A number up to 999 that no other host of the test bed has. */
  id: number;
  name: string;
  port: Pick<PortRecord, "name" | "mac" | "bridge" | "address">;
  /** The checkout, whose set-up has built the image. The host sees it read-only at /root/quorate. */
  root: string;
  /** A second network card, eth2, on a network for storage. */
  storagePort?: { name: string; mac: string; bridge: string; addresses: readonly string[] };
  /** The size of an empty second disk, /dev/vdb, in qemu-img's syntax. */
  dataDisk?: string;
  /** The sector size of a further disk for VM images (image-disk.ts). */
  imageDisk?: SectorBytes;
  /** Whether the host's clocks run slowly (slow-time.ts). */
  hasSlowTime?: boolean;
  /** Whether it boots the image for assets/like-el.sh, with SELinux instead of AppArmor. */
  isLikeEl?: boolean;
};

export class EmulatedHost extends ShellHost {
  readonly id: number;
  readonly name: string;
  readonly address: string;
  readonly #plan: EmulatedHostPlan;
  readonly #resources: DebianBedResources;
  readonly #image: string;
  readonly #uuid = randomUUID();
  #isInstalled = false;
  #qemu: ChildProcess | null = null;
  /** The ssh connection that all commands share, because a login takes seconds under emulation. */
  #login: ChildProcess | null = null;
  #console = "";

  constructor(plan: EmulatedHostPlan, resources: DebianBedResources) {
    super();
    this.id = plan.id;
    this.name = plan.name;
    this.address = plan.port.address;
    this.#plan = plan;
    this.#resources = resources;
    const image = join(plan.root, `.toolchain/host-image-${plan.isLikeEl === true ? "el" : SUITE}`);
    if (!existsSync(image)) {
      throw new QuorateError(
        "TOOL_MISSING",
        `${image} is not there`,
        "Run as root: npm run setup -- --emulated",
      );
    }
    this.#image = realpathSync(image);
  }

  /** The most recent output of the kernel and of QEMU. */
  get console(): string {
    return this.#console;
  }

  get pid(): number | undefined {
    return this.#qemu?.pid;
  }

  /** Powers the host on, and resolves when systemd has finished starting. The host's disk outlasts a power cut. */
  async boot(): Promise<void> {
    invariant(this.#qemu === null, "a host that runs is not switched on");
    if (!this.#isInstalled) await this.#createHardware();
    const qemu = this.#spawn(this.#qemuCommand());
    this.#qemu = qemu;
    for (const stream of [qemu.stdout, qemu.stderr]) {
      stream?.setEncoding("utf8").on("data", (text: string) => {
        this.#console = (this.#console + text).slice(-CONSOLE_TAIL_CHARS);
      });
    }
    await this.#logIn(qemu);
    if (!this.#isInstalled) await this.run(this.#firstBoot());
    this.#isInstalled = true;
    await this.try("systemctl is-system-running --wait");
  }

  /** The host loses its memory, including what its kernel has not yet written to a disk. */
  async cutPower(): Promise<void> {
    const running = [this.#qemu, this.#login].filter(isRunning);
    this.#qemu = null;
    this.#login = null;
    for (const child of running) child.kill("SIGKILL");
    await Promise.all(running.map((child) => once(child, "exit")));
  }

  async shutDown(): Promise<void> {
    // The connection may end before the command does.
    await this.try("systemctl poweroff");
    await this.untilOff();
  }

  /** QEMU also ends when its host reboots. */
  async untilOff(): Promise<void> {
    if (!(await waitUntil(() => !isRunning(this.#qemu), LIMIT_MS, 500)))
      throw this.#failed("did not shut down");
    await this.cutPower();
  }

  /** Stops the whole host, including its kernel. Its clocks show the gap after `thaw`. */
  freeze(): void {
    this.#qemu?.kill("SIGSTOP");
  }

  thaw(): void {
    this.#qemu?.kill("SIGCONT");
  }

  /** Commands reach the host by a network card of their own, so no fault of the test bed's network affects them. */
  async try(script: string, options: CommandOptions = {}): Promise<CommandResult> {
    if (this.#qemu === null) throw new QuorateError("USAGE", `${this.name} has no power`, "Boot it first.");
    return await tryCommand([...this.shell(), script], { timeoutMs: LIMIT_MS, ...options });
  }

  /** Runs a script until it ends or the host loses power, and passes each line of its output to `onLine`. Returns its input. */
  follow(script: string, onLine: (line: string) => void): Writable | null {
    const { stdin, stdout, stderr } = this.#spawn([...this.#ssh(), script], "pipe");
    stderr?.resume();
    if (stdout !== null) createInterface({ input: stdout }).on("line", onLine);
    // The host may lose its power at any time.
    return stdin?.on("error", () => {}) ?? null;
  }

  /** The command line that runs a further argument as a script on the host. */
  shell(): string[] {
    return this.#inBed(this.#ssh());
  }

  /** Captures on the cluster's network. */
  capture(work: () => Promise<unknown>, filter: string): Promise<Buffer> {
    return capturePackets(this.#inBed([]), this.#plan.port.name, work, filter);
  }

  async #createHardware(): Promise<void> {
    const { port, storagePort } = this.#plan;
    const base = ["-F", "raw", "-b", join(this.#image, "root.img")];
    await command(this.#inBed(["qemu-img", "create", "-f", "qcow2", ...base, this.#file("qcow2")]));
    for (const { file, size } of this.#furtherDisks())
      await command(this.#inBed(["qemu-img", "create", file, size]));
    for (const { name, bridge } of storagePort === undefined ? [port] : [port, storagePort]) {
      const lines = [`tuntap add ${name} mode tap`, `link set ${name} master ${bridge} up`];
      await ipBatch(this.#resources.holder.pid, lines);
    }
  }

  /** The disks from /dev/vdb on. */
  #furtherDisks(): { file: string; size: string }[] {
    const { dataDisk, imageDisk } = this.#plan;
    return [
      ...(dataDisk === undefined ? [] : [{ file: this.#file("data"), size: dataDisk }]),
      ...(imageDisk === undefined ? [] : [{ file: this.#file("images"), size: IMAGE_DISK_SIZE }]),
    ];
  }

  #qemuCommand(): string[] {
    const { name, port, storagePort, root } = this.#plan;
    const forward = `hostfwd=tcp:127.0.0.1:${this.#loginPort()}-${LOGIN_ADDRESS}:22`;
    return [
      ...(this.#plan.hasSlowTime === true ? ["env", ...slowTimeVariables()] : []),
      ...["qemu-system-x86_64", "-accel", "tcg", "-cpu", CPU, "-m", String(MEMORY_MIB), "-uuid", this.#uuid],
      ...["-nodefaults", "-display", "none", "-serial", "stdio", "-no-reboot"],
      ...["-kernel", join(this.#image, "vmlinuz"), "-initrd", join(this.#image, "initrd")],
      ...[
        "-append",
        `${KERNEL_ARGUMENTS} systemd.hostname=${name} ${this.#plan.isLikeEl === true ? "security=selinux" : "audit=0"}`,
      ],
      ...["-drive", `file=${this.#file("qcow2")},if=virtio,cache=unsafe`],
      ...["-device", "virtio-rng-pci"],
      ...networkCard(port),
      ...["-netdev", `user,id=login,restrict=on,ipv6=off,net=192.0.2.0/24,${forward}`],
      ...["-device", "virtio-net-pci,netdev=login,romfile="],
      ...(storagePort === undefined ? [] : networkCard(storagePort)),
      ...this.#furtherDisks().flatMap(({ file }) => [
        "-drive",
        `file=${file},format=raw,if=virtio,cache=unsafe`,
      ]),
      ...["-virtfs", `local,path=${root},mount_tag=checkout,security_model=none,readonly=on,multidevs=remap`],
    ];
  }

  async #logIn(qemu: ChildProcess): Promise<void> {
    await command(this.#inBed(["rm", "-f", this.#file("ssh")]));
    const isIn = async () => {
      if (!isRunning(qemu)) throw this.#failed("has stopped");
      if (!isRunning(this.#login)) this.#login = this.#spawn(this.#ssh("-M", "-N"));
      return (await tryCommand(this.#inBed(this.#ssh("-O", "check")))).code === 0;
    };
    if (!(await waitUntil(isIn, LIMIT_MS, 500))) throw this.#failed("did not boot");
  }

  /** Sets what an installer asks for, and what must differ between copies of one image. */
  #firstBoot(): string {
    const { name, address } = this;
    const { dataDisk, imageDisk } = this.#plan;
    const images =
      imageDisk === undefined
        ? ""
        : installImageDisk(dataDisk === undefined ? "/dev/vdb" : "/dev/vdc", imageDisk);
    const storage = this.#plan.storagePort?.addresses ?? [];
    return `echo ${name} > /etc/hostname
printf '127.0.0.1 localhost\\n${address} ${name}\\n' > /etc/hosts
echo InitiatorName=iqn.2026-01.com.example:${name} > /etc/iscsi/initiatorname.iscsi
echo 'checkout ${CHECKOUT} 9p ro,trans=virtio,msize=512000,cache=mmap 0 0' >> /etc/fstab
mount ${CHECKOUT}
ln -s ${CHECKOUT}/.toolchain/bundled-node /usr/local/bin/node
${NO_REAL_TIME}
cat > /etc/network/interfaces.d/vmbr0 <<END
auto vmbr0
iface vmbr0 inet static
  address ${address}/24
  bridge_ports eth0
  bridge_stp off
  bridge_fd 0
  bridge_maxwait 0
  bridge_hw ${this.#plan.port.mac}
${storage.map((own) => `auto eth2\niface eth2 inet static\n  address ${own}/24\n`).join("")}END
ifup -a
${images}sync`;
  }

  #ssh(...flags: string[]): string[] {
    const options = [
      ...[`ControlPath=${this.#file("ssh")}`, "BatchMode=yes", "ConnectTimeout=30", "LogLevel=ERROR"],
      ...["StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "KexAlgorithms=curve25519-sha256"],
    ];
    return [
      ...["ssh", "-F", "none", "-i", join(this.#image, "id_ed25519"), "-p", String(this.#loginPort())],
      ...options.flatMap((option) => ["-o", option]),
      ...flags,
      "root@127.0.0.1",
    ];
  }

  /** The port is on the loopback device of the test bed's network namespace. */
  #loginPort(): number {
    return 22_000 + this.id;
  }

  #file(suffix: string): string {
    return join(this.#resources.directory, `${this.name}.${suffix}`);
  }

  #inBed(argv: readonly string[]): string[] {
    return ["nsenter", "--target", String(this.#resources.holder.pid), "--net", "--mount", "--", ...argv];
  }

  #spawn(argv: readonly string[], input: "ignore" | "pipe" = "ignore"): ChildProcess {
    const [file = "", ...rest] = [...DIE_WITH_PARENT, ...this.#inBed(argv)];
    return spawn(file, rest, { stdio: [input, "pipe", "pipe"], cwd: "/", detached: true });
  }

  #failed(what: string): QuorateError {
    return new QuorateError("TOOL_FAILED", `${this.name} ${what}: ${this.#console}`, "See its console.");
  }
}

function isRunning(child: ChildProcess | null): child is ChildProcess {
  return child !== null && child.exitCode === null && child.signalCode === null;
}

function networkCard({ name, mac }: { name: string; mac: string }): string[] {
  const tap = `tap,id=${name},ifname=${name},script=no,downscript=no`;
  return ["-netdev", tap, "-device", `virtio-net-pci,netdev=${name},mac=${mac},romfile=`];
}
