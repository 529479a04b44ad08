/** Gives each instance an NFS client of its own, in a network namespace whose only link is behind the VM's gate. */
import { randomInt } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { storageLinkName, vmUser } from "../../definition/vm-number.ts";
import type { StorageProbe, StorageReachability } from "../../storage-probe/storage-probe.ts";
import type { HostContext } from "../../tools/host-context.ts";
import { runToolOrThrow } from "../../tools/run-tool.ts";
import type {
  Arrival,
  BackingImages,
  HostImage,
  RecogniseOptions,
  Recognition,
  StorageDriver,
  StorageVm,
} from "../storage-kind.ts";
import { Attachments } from "./attachments.ts";
import { chooseClient } from "./client-names.ts";
import { confine, parseProcesses } from "./confinement.ts";
import { readConnections, servedBy } from "./connections.ts";
import { exportsOf, mountsDirectoryOf, serverOf } from "./exports.ts";
import { firewallRemedy, Forwarding } from "./forwarding.ts";
import { HostShell } from "./host-shell.ts";
import { grantImage, grantImages, ungroupImages } from "./images.ts";
import { renewLostLocks } from "./lost-locks.ts";
import { mountExports } from "./mount-exports.ts";
import { BRIDGE, freeSlot, GATEWAY, stationAt } from "./network.ts";
import { realPaths } from "./real-paths.ts";
import { recognise } from "./recognise.ts";
import { Stalls } from "./stalls.ts";

/** A container shares this directory with its host, and with the container that replaces it. */
const STATE_DIRECTORY = "/run/quorate/nfs";
const RELEASE_TIMEOUT_MS = 60_000;
/** The guest is paused meanwhile. */
const LEAVE_TIMEOUT_MS = 5_000;
/** libvirt waits this long for a QEMU that it has killed. */
const EXIT_TIMEOUT_MS = 40_000;
/** The default of Linux, with a margin. */
const SERVER_LEASE_MS = 100_000;
const REPAIR_TIMEOUT_MS = 2_000;

interface NfsContext {
  readonly host: HostContext;
  readonly probe: StorageProbe;
}

export function createNfsDriver(context: NfsContext, stateDirectory = STATE_DIRECTORY): StorageDriver {
  return new NfsDriver(context, stateDirectory);
}

class NfsDriver implements StorageDriver {
  readonly #host: HostContext;
  readonly #shell: HostShell;
  readonly #probe: StorageProbe;
  readonly #attachments: Attachments;
  readonly #forwarding: Forwarding;
  readonly #stalls: Stalls;
  /** Has an entry for each client that this process has prepared, or begun to. */
  readonly #prepared = new Map<number, BackingImages>();
  readonly #preparing = new Map<number, { readonly abort: AbortController; readonly done: Promise<void> }>();
  /** How long the server may keep the delegations of a client that is gone. Opening their files would block libvirt. */
  readonly #delegatedUntilMs = new Map<number, number>();
  #sweep: Promise<void> | undefined;

  constructor({ host, probe }: NfsContext, stateDirectory: string) {
    this.#host = host;
    this.#shell = new HostShell(host);
    this.#probe = probe;
    this.#stalls = new Stalls(this.#shell);
    this.#attachments = new Attachments(stateDirectory);
    this.#forwarding = new Forwarding(this.#shell, join(stateDirectory, "forwarding"), () =>
      this.#attachments.all().flatMap(({ servers }) => servers),
    );
  }

  recognise(images: readonly HostImage[], number: number, options?: RecogniseOptions): Promise<Recognition> {
    return recognise(this.#shell, images, number, options);
  }

  realPaths({ marks }: StorageVm, paths: readonly string[]): Promise<Map<string, string>> {
    return realPaths(this.#shell, marks, paths);
  }

  async prepare(vm: StorageVm, arrival: Arrival): Promise<void> {
    const abort = new AbortController();
    const done = this.#prepare(new HostShell(this.#host, abort.signal), vm, arrival);
    this.#preparing.set(vm.number, { abort, done });
    try {
      await done;
    } catch (error) {
      if (!abort.signal.aborted) throw error;
      throw new QuorateError(
        "TOOL_FAILED",
        `${vm.vm} was cut off from NFS on this host before its disks were ready.`,
        "Try again.",
      );
    } finally {
      this.#preparing.delete(vm.number);
    }
  }

  async #prepare(shell: HostShell, vm: StorageVm, arrival: Arrival): Promise<void> {
    const { number } = vm;
    const exports = exportsOf(vm.marks);
    if (exports.length === 0) return;
    this.#prepared.set(number, new Map());
    await this.#sweep?.catch(() => undefined);
    if (this.#isAttached(number)) {
      // The step is being repeated after its instance was created. Otherwise these are leftovers, which are never reused.
      if (await this.#hasProcess(number)) return;
      await this.release(number);
    }
    this.#delegatedUntilMs.delete(number);
    const choice = chooseClient(arrival);
    const servers = [...new Set(exports.map(({ address }) => address))];
    const slot = this.#freeSlot();
    this.#attachments.set(number, { slot, client: choice.client, servers });
    await this.#forwarding.reconcile();
    const { address, cidr, mac } = stationAt(slot);
    const link = [storageLinkName(number), address, cidr, mac, BRIDGE, GATEWAY.address, GATEWAY.mac];
    await shell.run("link", [mountsDirectoryOf(number), ...link, ...servers]);
    await mountExports(shell, vm, exports, choice);
    this.#prepared.set(number, await grantImages(shell, vm, arrival.by));
  }

  backingImages(number: number): BackingImages {
    return this.#prepared.get(number) ?? new Map();
  }

  async showReadOnly({ number, marks }: StorageVm): Promise<void> {
    const mayDelegate = exportsOf(marks).some(({ version }) => version !== "3");
    if (mayDelegate && performance.now() < (this.#delegatedUntilMs.get(number) ?? 0))
      throw new QuorateError("MACHINE_BUSY", "The NFS server still knows the VM's last client.", "");
    if (this.#isAttached(number)) return;
    await this.#shell.run("show", [mountsDirectoryOf(number), ...exportsOf(marks).map(({ path }) => path)]);
  }

  async confine(vm: StorageVm): Promise<void> {
    // The guest need not wait for the images' group. After a failure, its next resume, migration or start repeats that.
    if (this.#attachments.get(vm.number) !== undefined)
      return confine(this.#shell, vm).finally(
        () => void ungroupImages(this.#shell, vm).catch(() => undefined),
      );
    if (exportsOf(vm.marks).length === 0) return;
    // An older version, or libvirt alone, has started this instance.
    throw new QuorateError(
      "TOOL_FAILED",
      `${vm.vm} was started on the host's own NFS mount, which no gate covers.`,
      "Restart the VM, or migrate it.",
    );
  }

  async reconnect(vm: StorageVm): Promise<void> {
    if (this.#attachments.get(vm.number) === undefined) return;
    await this.#forwarding.reconcile();
    // A reset would fail the mount, and with it the start. Its connection is new, so TCP soon tries again by itself.
    if (this.#preparing.has(vm.number)) return;
    await this.#shell.run("reconnect", [mountsDirectoryOf(vm.number)]);
    // The libvirt of an earlier owner gives an overlay that it has created back to root when its instance ends.
    const written = vm.images.filter(({ isWritten }) => isWritten);
    const grants = Promise.allSettled(
      written.map((image) => grantImage(this.#shell, vm, image, "start", REPAIR_TIMEOUT_MS)),
    );
    // If either fails, QEMU pauses the guest at its next write, and the next resume tries again.
    await Promise.all([grants, renewLostLocks(this.#shell, vm, REPAIR_TIMEOUT_MS)]);
  }

  handover(number: number): string | null {
    // A new process gets here with its first report, and so takes care of the VMs that were running before it.
    this.#forwarding.watch();
    return this.#attachments.get(number)?.client ?? null;
  }

  async leave(number: number, isExiting: boolean): Promise<void> {
    if (!this.#isAttached(number)) return;
    const values = [mountsDirectoryOf(number), isExiting ? vmUser(number) : ""];
    await this.#shell.run("leave", values, LEAVE_TIMEOUT_MS + (isExiting ? EXIT_TIMEOUT_MS : 0));
    this.#delegatedUntilMs.set(number, 0);
  }

  async abort(number: number): Promise<void> {
    // A mount behind a closed gate would wait for its timeout, and must not complete after the release.
    const preparing = this.#preparing.get(number);
    preparing?.abort.abort();
    // A killed program that has an image open cannot exit until its request to close the image has failed.
    if (preparing !== undefined && this.#isAttached(number)) await this.#removeClient(number);
    await preparing?.done.catch(() => undefined);
    await this.release(number);
  }

  async release(number: number): Promise<void> {
    if (!this.#isAttached(number)) return;
    await this.#removeClient(number);
    this.#attachments.delete(number);
    if (!this.#delegatedUntilMs.has(number))
      this.#delegatedUntilMs.set(number, performance.now() + SERVER_LEASE_MS);
    // What remains carries no write, so the guest of a live migration need not wait for its removal.
    this.#forwarding.reconcile().catch(() => undefined);
  }

  canProbe(name: string): boolean {
    return serverOf(name) !== null;
  }

  async probe(name: string, timeoutMs: number): Promise<StorageReachability> {
    const server = serverOf(name);
    if (server === null) throw new Error(`${name} is no NFS export`);
    return await this.#probe.check(server, timeoutMs);
  }

  async served(name: string): Promise<number[]> {
    const server = serverOf(name);
    return server === null ? [] : servedBy(await this.#connections(), server);
  }

  isStalled(vm: StorageVm): Promise<boolean> {
    return this.#stalls.isStalled(vm);
  }

  async review(): Promise<QuorateError[]> {
    this.#sweep ??= this.#releaseOrphans();
    await this.#sweep.catch((error: unknown) => {
      this.#sweep = undefined;
      throw error;
    });
    // The probe of the server does not notice this, because its packets are not forwarded.
    if (!(await this.#connections()).some(({ isStalled }) => isStalled)) return [];
    const firewall = await firewallRemedy(this.#shell.context);
    if (firewall === null) return [];
    return [new QuorateError("STORAGE_UNREACHABLE", "Disks on NFS hang.", `On this host ${firewall}`)];
  }

  close(): Promise<void> {
    return this.#forwarding.close();
  }

  async #removeClient(number: number): Promise<void> {
    const values = [mountsDirectoryOf(number), storageLinkName(number), vmUser(number)];
    await this.#shell.run("release", values, RELEASE_TIMEOUT_MS);
  }

  /** A predecessor may have crashed while it prepared for a live migration, of which this host keeps no record. */
  async #releaseOrphans(): Promise<void> {
    for (const number of this.#attachments.numbers())
      if (!this.#prepared.has(number) && !(await this.#isUsed(number))) await this.release(number);
  }

  /** Unlike `#hasProcess`, this also finds an instance that has no mount namespace of its own. */
  async #isUsed(number: number): Promise<boolean> {
    const find = ["find", "/proc", "-maxdepth", "1", "-ignore_readdir_race", "-name", "[0-9]*"];
    return (await runToolOrThrow(this.#shell.context, [...find, "-uid", String(vmUser(number))])) !== "";
  }

  async #hasProcess(number: number): Promise<boolean> {
    return parseProcesses(await this.#shell.run("processes", [vmUser(number)])).length > 0;
  }

  #connections() {
    return readConnections(this.#shell, this.#attachments.numbers().map(mountsDirectoryOf));
  }

  /** The link counts too, so that safety does not depend on a file. */
  #isAttached(number: number): boolean {
    return (
      this.#attachments.get(number) !== undefined || existsSync(`/sys/class/net/${storageLinkName(number)}`)
    );
  }

  #freeSlot(): number {
    const slot = freeSlot(
      this.#attachments.all().map((each) => each.slot),
      randomInt(2 ** 16),
    );
    if (slot !== null) return slot;
    throw new QuorateError(
      "TOOL_FAILED",
      "This host has no address left for an NFS client.",
      "Use another host.",
    );
  }
}
