import type { NodeId } from "@quorate/contracts";
import type { GateOpening, InheritedMigration, InstanceEnd, SeenInstance } from "@quorate/core-vm";
import type { StorageKind } from "../schedule.ts";
import type { LocalImage } from "./local-images.ts";
import type { Execution } from "./storage.ts";

export type GuestInstance = {
  state: SeenInstance["state"];
  execution: Execution | null;
  migration: { to: NodeId; cancelled: boolean; lostStorage?: true } | null;
  /** The file on its host to which the guest writes. */
  image?: LocalImage | undefined;
  /** It is the source of a live migration, and libvirt is ending it. */
  isConfirmed?: true;
  /** It is the complete target of a live migration whose source has run on. */
  isOutdated?: true;
  /** QEMU paused the guest because a write failed. */
  hasDiskError?: boolean;
  isIdle?: boolean;
  /** Another program has paused the guest, and resumes it at this time of the world, on whichever host it is. */
  pausedUntilUs?: number | undefined;
  /** A pause has timed out, and takes effect once the guest's writes are done. */
  hasLatePause?: boolean;
  /** The id of the hold for which this instance runs a command instead of a guest. */
  hold?: string | undefined;
  /** It is the process of an unmanaged domain, and no gate holds it. */
  isPlain?: true;
  /** That domain has only the name of a managed VM. */
  hasOtherUuid?: true;
};

/** Another program's start that waits in the start guard. */
export type HookedStart = {
  readonly vm: string;

  /** The hook cannot tell a revert from other starts of a domain with snapshots. */
  readonly purpose: "boot" | "restore" | "unknown";
  isDecided: boolean;
  readonly startPlain: () => void;
};

export type VmKernelDeps = {
  /** The host's own clock, on which kernel timeouts run. */
  localUs(): number;
  /** The delay before the kernel notices that an nftables element has expired, up to one tick. */
  tickUs(): number;
  /** Called when a gate is opened or renewed. */
  opened(vm: string): void;
  kindOf(vm: string): StorageKind;
  /** Called when an instance changes its state by itself. */
  changed(): void;
};

const SOCKET_LIMIT = 8;
/** A gate closes before its nominal end, by the lifetime of a permit at most. */
export const EARLY_CLOSE_US = 400_000;
const CENTURY_US = 36_500 * 86_400_000_000;

/**
 * The VM-related state of one boot of a host: each VM's network and storage gates, the hypervisor's instances, and the
 * storage sockets with their queued writes. It keeps running whatever happens to Quorate's processes.
 */
export class VmKernel {
  readonly instances = new Map<string, GuestInstance>();
  /** How each domain's last process ended, as far as the running actuator has had libvirt's event. */
  readonly ends = new Map<string, { how: InstanceEnd; isByTool: boolean }>();
  /** While a start waits here, libvirt lists no domains and takes no command for that one. */
  readonly hooked = new Map<string, HookedStart>();
  /** The VMs that Quorate paused. The real actuator records them in the run directory, which a reboot also clears. */
  readonly pausedByUs = new Set<string>();
  /** The number of hypervisor commands in flight. A restarted actuator waits for them before it lists the instances. */
  pending = 0;
  /** The VMs' NFS mounts, each with the execution that it was made for. They outlive the instances. */
  readonly mounts = new Map<string, Execution>();
  /** The starts in flight: when each one was ordered, and whether its connections have been reset since. */
  readonly starts = new Map<string, { orderedAtUs: number; wasReset: boolean; restores: boolean }>();
  /** The NFS mounts in flight for live migrations. Destroying the VM aborts its mount. */
  readonly arrivals = new Map<string, { isAborted: boolean }>();
  /** The outgoing live migrations, as the real actuator notes them in the run directory. */
  readonly migrationNotes = new Map<string, InheritedMigration & { incarnation: number }>();
  /** The lock that the SAN driver's child processes hold. */
  isJoining = false;
  private readonly gates = new Map<string, { network: boolean; storage: boolean; untilUs: number }>();
  /** Since when each gate has been renewed without a gap, beginning with an opening that had a grace. */
  private readonly graceSinceUs = new Map<string, number>();
  private readonly permits = new Map<number, number>();
  /** Writes queued in sockets. They leave when the gate is open, even if the instance that wrote them is gone. */
  private readonly sockets = new Map<string, Execution[]>();
  private readonly deps: VmKernelDeps;

  constructor(deps: VmKernelDeps) {
    this.deps = deps;
  }

  isOpen(vm: string, part: "network" | "storage"): boolean {
    const gate = this.gates.get(vm);
    return gate !== undefined && gate[part] && this.deps.localUs() < gate.untilUs;
  }

  /** When the VM's gate expires or has expired, on the host's clock. Null after a close. */
  gateEndUs(vm: string): number | null {
    return this.gates.get(vm)?.untilUs ?? null;
  }

  /** Whether the VM's gate is open without an end. */
  isEndless(vm: string): boolean {
    return (this.gateEndUs(vm) ?? 0) > this.deps.localUs() + CENTURY_US / 2;
  }

  /** Whether the VM's gate has been open since that time on the host's clock, and had a grace by then. */
  hasRunOnSince(vm: string, localUs: number): boolean {
    return (this.graceSinceUs.get(vm) ?? Infinity) < localUs;
  }

  permit(number: number, timeoutUs: number): void {
    this.permits.set(number, this.deps.localUs() + timeoutUs + this.deps.tickUs());
  }

  /** Opens the listed gates and closes all others in one transaction. It fails as a whole if the permit has expired. */
  commit(number: number, open: readonly GateOpening[], timeoutUs: number): boolean {
    const untilUs = this.permits.get(number);
    if (untilUs === undefined || this.deps.localUs() >= untilUs) return false;
    this.permits.delete(number);
    if (open.some(({ endless }) => endless === true)) this.permits.clear();
    for (const { vm, graceUs } of open) {
      const isContinued = this.deps.localUs() < (this.gateEndUs(vm) ?? -Infinity) + EARLY_CLOSE_US;
      if (!isContinued) this.graceSinceUs.delete(vm);
      if (graceUs !== undefined && !this.graceSinceUs.has(vm)) this.graceSinceUs.set(vm, this.deps.localUs());
    }
    this.gates.clear();
    const endUs = this.deps.localUs() + timeoutUs + this.deps.tickUs();
    for (const { vm, network, storage, endless, graceUs = 0 } of open) {
      this.gates.set(vm, { network, storage, untilUs: endUs + (endless === true ? CENTURY_US : graceUs) });
      this.deps.opened(vm);
    }
    return true;
  }

  /** Fails as a whole unless the permit is valid and all of these gates are open. */
  extend(number: number, openings: readonly GateOpening[], timeoutUs: number): boolean {
    const nowUs = this.deps.localUs();
    const isClosed = ({ vm, network, storage }: GateOpening) =>
      (network && !this.isOpen(vm, "network")) || (storage && !this.isOpen(vm, "storage"));
    if (nowUs >= (this.permits.get(number) ?? nowUs) || openings.some(isClosed)) return false;
    this.permits.delete(number);
    const untilUs = nowUs + timeoutUs + this.deps.tickUs();
    for (const { vm, network, storage, graceUs = 0 } of openings) {
      this.gates.set(vm, { network, storage, untilUs: untilUs + graceUs });
      this.deps.opened(vm);
    }
    return true;
  }

  closeGates(vms: readonly string[]): void {
    for (const vm of vms) this.gates.delete(vm);
    this.permits.clear();
  }

  readGates(): (GateOpening & { remainingUs: number })[] {
    const nowUs = this.deps.localUs();
    return [...this.gates]
      .filter(([, gate]) => gate.untilUs > nowUs)
      .map(([vm, { network, storage, untilUs }]) => ({ vm, network, storage, remainingUs: untilUs - nowUs }));
  }

  /** Queues a guest's write in its socket until `flush` sends it. */
  queue(vm: string, execution: Execution): void {
    const waiting = this.sockets.get(vm) ?? [];
    if (waiting.length < SOCKET_LIMIT) waiting.push(execution);
    this.sockets.set(vm, waiting);
  }

  hasQueued(vm: string): boolean {
    return this.sockets.has(vm);
  }

  /** Whether QEMU cannot drain the guest's requests, because the kernel retries them without an end. */
  cannotDrain(vm: string): boolean {
    return this.deps.kindOf(vm) !== "nbd" && this.instances.has(vm) && this.hasQueued(vm);
  }

  /** Ends the VM's process. It has no request in flight on a block device by then. */
  end(vm: string, how: InstanceEnd, isByTool = false): void {
    if (this.instances.delete(vm)) this.ends.set(vm, { how, isByTool });
    if (this.deps.kindOf(vm) === "san") this.sockets.delete(vm);
  }

  /** Identifies the VM's process, as the stamp of libvirt's pid file does. */
  processOf(vm: string): string | null {
    return this.instances.get(vm)?.execution?.id.toString() ?? null;
  }

  /** Sends libvirt's lifecycle event to the actuator. */
  notifyChanged(): void {
    this.deps.changed();
  }

  /** Pauses the guest as QEMU does with `error_policy='stop'`. */
  failWrite(vm: string): void {
    const instance = this.instances.get(vm);
    if (instance?.state !== "running") return;
    instance.state = "paused";
    instance.hasDiskError = true;
    this.deps.changed();
  }

  /** Removes and returns the queued writes if the storage gate is open, or does not hold them. */
  flush(vm: string): Execution[] {
    const isHeld = this.deps.kindOf(vm) !== "san" && this.instances.get(vm)?.execution?.isUngated !== true;
    if (isHeld && !this.isOpen(vm, "storage")) return [];
    const waiting = this.sockets.get(vm) ?? [];
    this.sockets.delete(vm);
    return waiting;
  }

  get vms(): string[] {
    return [...new Set([...this.instances.keys(), ...this.sockets.keys()])].sort();
  }

  /** Resets all storage connections of the VM. It fails while the gate is open, because the VM would reconnect. */
  resetStorage(vm: string, ended: boolean): boolean {
    if (this.isOpen(vm, "storage")) return false;
    // The kernel's own clients send their requests again on a new connection, for as long as the mount or device exists.
    if (this.deps.kindOf(vm) !== "nbd" && !ended) return true;
    this.mounts.delete(vm);
    this.sockets.delete(vm);
    const start = this.starts.get(vm);
    if (start !== undefined) start.wasReset = true;
    const migration = this.instances.get(vm)?.migration ?? null;
    if (migration !== null) migration.lostStorage = true;
    return true;
  }
}
