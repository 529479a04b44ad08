/** The hosts and VMs of nfs-guest.ts, on the network that world.sh builds. */
import { deepEqual, equal } from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { prepareDefinition } from "../../src/definition/prepare-definition.ts";
import { vmNumber, vmUser } from "../../src/definition/vm-number.ts";
import { createRealHypervisor } from "../../src/hypervisor/real-hypervisor.ts";
import { createRealStorageProbe } from "../../src/storage-probe/real-storage-probe.ts";
import { type DefinedVm, HostStorage } from "../../src/storage/host-storage.ts";
import { privatePath } from "../../src/storage/nfs/exports.ts";
import { createNfsDriver } from "../../src/storage/nfs/nfs-driver.ts";
import { type HostContext, monotonicNowUs } from "../../src/tools/host-context.ts";
import { runToolOrThrow } from "../../src/tools/run-tool.ts";
import { createRealVmGate } from "../../src/vm-gate/real-vm-gate.ts";

/** The timeouts only catch hangs. */
const LIMIT_MS = 600_000;
const LOCAL: HostContext = { nowUs: monotonicNowUs };
export const WORLD = "/root/quorate/packages/host/test/nfs/world.sh";

export interface Vm extends DefinedVm {
  readonly number: number;
  readonly user: number;
  readonly warnings: readonly string[];
}

export const pidOf = (namespace: "server" | "second") =>
  readFileSync(`/run/world/${namespace}`, "utf8").trim();

export function sh(script: string, context = LOCAL): Promise<string> {
  return runToolOrThrow(context, ["sh", "-ec", script], { timeoutMs: LIMIT_MS });
}

export async function until(what: string, condition: () => Promise<boolean>): Promise<void> {
  const endMs = performance.now() + LIMIT_MS;
  while (!(await condition())) {
    if (performance.now() > endMs) throw new Error(`timed out waiting for ${what}`);
    await delay(100);
  }
}

/** Prints how long something takes. Under emulation that is a hint, and nothing asserts it. */
export async function timed<Result>(what: string, act: () => Promise<Result>): Promise<Result> {
  const startMs = performance.now();
  const result = await act();
  process.stdout.write(`${what}: ${((performance.now() - startMs) / 1000).toFixed(1)} s\n`);
  return result;
}

/** A host's gate and storage driver. */
export class Host {
  readonly context: HostContext;
  readonly storage: HostStorage;
  readonly #gate;
  readonly #open = new Map<string, Vm>();
  readonly #known = new Map<string, Vm>();

  constructor(name: string, commandPrefix: readonly string[] = []) {
    this.context = { nowUs: monotonicNowUs, commandPrefix };
    const driver = createNfsDriver(
      { host: this.context, probe: createRealStorageProbe(this.context) },
      `/run/world/${name}.state`,
    );
    this.storage = new HostStorage(new Map([["nfs", driver]]));
    this.#gate = createRealVmGate(this.context, { answerTimeoutMs: 20_000 });
  }

  async open(...vms: Vm[]): Promise<void> {
    for (const vm of vms) for (const map of [this.#open, this.#known]) map.set(vm.vm, vm);
    await this.#gate.load(
      [...this.#known.values()].map(({ vm, number }) => ({ vm, number, nicCount: 0, leased: true })),
      [],
    );
    const renewal = await this.#gate.renew({
      open: [...this.#open.keys()].map((vm) => ({ vm, network: true, storage: true })),
      leaseEndUs: monotonicNowUs() + 3_600_000_000,
      permitUs: 60_000_000,
    });
    equal(renewal.outcome, "open");
  }

  async closeGate({ vm }: Vm): Promise<void> {
    this.#open.delete(vm);
    equal((await this.#gate.closeGate([vm])).outcome, "confirmed");
  }

  async attach(vm: Vm, handover: Record<string, string> | null = null): Promise<void> {
    await this.open(vm);
    await timed("prepare", () => this.storage.prepare(vm, handover));
  }

  async release(vm: Vm): Promise<void> {
    await this.closeGate(vm);
    await timed("release", () => this.storage.release(vm.number));
  }

  /** Runs QEMU's block layer on a qcow2 image, as the VM's user and through its mount. It takes the same locks as a VM. */
  qemuIo(vm: Vm, path: string, ...commands: string[]): string[] {
    const asUser = ["setpriv", `--reuid=${vm.user}`, `--regid=${vm.user}`, "--clear-groups"];
    const each = commands.flatMap((command) => ["-c", command]);
    return [...asUser, "qemu-io", "-f", "qcow2", "-t", "none", ...each, privatePath(vm.number, path)];
  }

  async write(vm: Vm, path: string, pattern: number): Promise<void> {
    await runToolOrThrow(this.context, this.qemuIo(vm, path, `write -P ${pattern} 0 256k`), {
      timeoutMs: LIMIT_MS,
    });
  }
}

/** Only this host has libvirt. */
export const first = new Host("first");
export const second = new Host("second", [
  "nsenter",
  "--target",
  pidOf("second"),
  "--net",
  "--mount",
  "--pid",
]);

/** Runs `act` in a new driver of the first host, which dies before its tool call number `calls`. Returns whether it died. */
export async function crashes(calls: number, act: (storage: HostStorage) => Promise<void>): Promise<boolean> {
  writeFileSync("/run/world/fuse", `${calls}\n`);
  const { storage } = new Host("first", [
    "setsid",
    "--wait",
    "env",
    "PATH=/run/world/fused:/usr/sbin:/usr/bin",
  ]);
  const outcome = await Promise.allSettled([act(storage)]);
  await storage.close();
  const hasDied = Number(readFileSync("/run/world/fuse", "utf8")) < 0;
  if (!hasDied) deepEqual(outcome, [{ status: "fulfilled", value: undefined }]);
  return hasDied;
}

export const hypervisor = createRealHypervisor(LOCAL, { uri: "qemu:///system", timeoutMs: LIMIT_MS });

export function disk(path: string): string {
  return `<disk type='file' device='disk'><driver name='qemu' type='qcow2'/><source file='${path}'/><target dev='vda' bus='virtio'/></disk>`;
}

/** Compiling a profile takes most of the time of a start, so a VM has AppArmor only on request. */
export function domain(name: string, uuid: string, devices: string, hasAppArmor = false): string {
  const label = hasAppArmor ? "" : "<seclabel type='none' model='apparmor'/>";
  return `<domain type='qemu'><name>${name}</name><uuid>${uuid}</uuid><memory unit='MiB'>32</memory>
    <os><type arch='x86_64' machine='pc'>hvm</type></os>
    <devices>${devices}<controller type='usb' model='none'/><memballoon model='none'/></devices>${label}</domain>`;
}

export async function define(
  devices: string,
  { uuid = randomUUID(), hasAppArmor = false } = {},
): Promise<Vm> {
  const [vm, number] = [`vm-${uuid.slice(0, 8)}`, vmNumber(uuid)];
  const { xml, warnings } = await first.storage.recognise(domain(vm, uuid, devices, hasAppArmor), () => true);
  return { vm, xml, number, user: vmUser(number), warnings };
}

/** Does what the failover-actuator does, but leaves the guest paused, because its firmware would only burn CPU. */
export async function start(vm: Vm): Promise<void> {
  await first.attach(vm);
  await timed("create", () =>
    hypervisor.start(vm.vm, prepareDefinition(first.storage.withBackingImages(vm), vm), { paused: true }),
  );
  await timed("confine", () => first.storage.confine(vm));
}

export async function destroy(vm: Vm): Promise<void> {
  await first.closeGate(vm);
  await timed("destroy", () => Promise.all([hypervisor.destroy(vm.vm), first.storage.abort(vm.number)]));
  await first.storage.release(vm.number);
}

/** Runs a command of qemu-io on the running VM's disk. */
export async function guestIo({ vm }: Pick<Vm, "vm">, command: string): Promise<void> {
  const device = "/machine/peripheral/virtio-disk0/virtio-backend";
  const answer = await sh(`virsh qemu-monitor-command ${vm} --hmp 'qemu-io -d ${device} "${command}"'`);
  equal(answer.trim(), "");
}

/** The server's own path of a file that the hosts have below /srv/VERSION. */
export const onServer = (path: string) => path.replace(/^\/srv\/[^/]+/, "/export");

/** Whether the server's copy of a qcow2 image has this pattern at the offset. */
export function holds(path: string, pattern: number, offset = "0"): Promise<boolean> {
  return sh(`qemu-io -r -U -f qcow2 -c 'read -P ${pattern} ${offset} 256k' ${onServer(path)}`).then(
    () => true,
    () => false,
  );
}

/** Resolves when the VM's client on the first host has data that the server has not acknowledged. */
export function untilQueued({ number }: Vm): Promise<void> {
  return until("a queued write", async () =>
    /^ESTAB\s+\d+\s+\d{5,}/m.test(await sh(`nsenter --net=/run/quorate-storage/${number}.net ss -Ht`)),
  );
}

/** Everything of this VM's clients that the first host still has. */
export function leftovers({ number }: Vm): Promise<string> {
  const link = `qv${number.toString(16).padStart(7, "0")}`;
  return sh(`{ cat /proc/self/mountinfo; ip -oneline link; find /run/quorate-storage -maxdepth 1 ! -name '*.lock'; } |
    grep -E 'quorate-storage/(${number}|retired)|${link}' || true`);
}
