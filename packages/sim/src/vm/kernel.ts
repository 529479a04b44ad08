import type { NodeId } from "@quorate/contracts";
import type { GateOpening, SeenInstance } from "@quorate/core-vm";
import type { Execution } from "./storage.ts";

export type GuestInstance = {
  state: SeenInstance["state"];
  execution: Execution | null;
  migration: { to: NodeId; cancelled: boolean; lostStorage?: true } | null;
};

export type VmKernelDeps = {
  /** The host's own clock, on which kernel timeouts run. */
  localUs(): number;
  /** The delay before the kernel notices that an nftables element has expired, up to one tick. */
  tickUs(): number;
  /** Called when a gate is opened or renewed. */
  opened(vm: string): void;
};

const SOCKET_LIMIT = 8;
const CENTURY_US = 36_500 * 86_400_000_000;

/**
 * The VM-related state of one boot of a host: each VM's network and storage gates, the hypervisor's instances, and the
 * storage sockets with their queued writes. It keeps running whatever happens to Quorate's processes.
 */
export class VmKernel {
  readonly instances = new Map<string, GuestInstance>();
  /** The VMs that Quorate paused. The real actuator records them in the run directory, which a reboot also clears. */
  readonly pausedByUs = new Set<string>();
  /** The number of hypervisor commands in flight. A restarted actuator waits for them before it lists the instances. */
  pending = 0;
  private readonly gates = new Map<string, { network: boolean; storage: boolean; untilUs: number }>();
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

  permit(number: number, timeoutUs: number): void {
    this.permits.set(number, this.deps.localUs() + timeoutUs + this.deps.tickUs());
  }

  /** Opens the listed gates and closes all others in one transaction. It fails as a whole if the permit has expired. */
  commit(number: number, open: readonly GateOpening[], timeoutUs: number): boolean {
    const untilUs = this.permits.get(number);
    if (untilUs === undefined || this.deps.localUs() >= untilUs) return false;
    this.permits.delete(number);
    this.gates.clear();
    const endUs = this.deps.localUs() + timeoutUs + this.deps.tickUs();
    for (const { vm, network, storage, endless } of open) {
      this.gates.set(vm, { network, storage, untilUs: endless === true ? endUs + CENTURY_US : endUs });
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

  /** Removes and returns the queued writes if the storage gate is open. */
  flush(vm: string): Execution[] {
    if (!this.isOpen(vm, "storage")) return [];
    const waiting = this.sockets.get(vm) ?? [];
    this.sockets.delete(vm);
    return waiting;
  }

  get vms(): string[] {
    return [...new Set([...this.instances.keys(), ...this.sockets.keys()])].sort();
  }

  /** Resets all storage connections of the VM. It fails while the gate is open, because the VM would reconnect. */
  resetStorage(vm: string): boolean {
    if (this.isOpen(vm, "storage")) return false;
    this.sockets.delete(vm);
    const migration = this.instances.get(vm)?.migration ?? null;
    if (migration !== null) migration.lostStorage = true;
    return true;
  }
}
