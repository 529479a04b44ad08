import type { QuorateError } from "@quorate/contracts";
import type { GateRenewal, GateClosing, GateStats } from "../gate/gate.ts";
import type { StorageEndpoint, StorageNetwork } from "../hypervisor/hypervisor.ts";

/** A machine that the gate holds. */
export interface GatedVm {
  readonly vm: string;
  /** From `vmNumber(uuid)`: names its taps and the user its process runs as. */
  readonly number: number;
  /** Its taps are `tapName(number, 0)` to `tapName(number, nicCount - 1)`. */
  readonly nicCount: number;
  /** Those of its NICs, by number, that are Open vSwitch ports. Each is held from the first `hookPorts` after its tap was created. */
  readonly hookedNics?: readonly number[];
  /** Its process begins connections only to what the gate holds: storage and networks. */
  readonly confined?: true;
  /** Its process sends to no address at all while its storage gate is closed, and neither does what it leaves queued. */
  readonly leased?: true;
}

/** What passes for one machine; a part not named is shut. */
export interface VmOpening {
  readonly vm: string;
  readonly network: boolean;
  readonly storage: boolean;
  /** For a renewal: not only until the lease's end, but until the next renewal or a shut. */
  readonly endless?: true;
}

export interface VmGateInspection {
  readonly intact: boolean;
  readonly differences: readonly string[];
  readonly open: readonly (VmOpening & { readonly remainingUs: number })[];
}

/**
 * The kernel's filter for virtual machines: default drop, before anybody opens it, for every tap and every process but
 * an open machine's, known or not; open for one machine only while an element with a timeout lives. The permit rule
 * holds as for the cluster address: a renewal that is late opens nothing.
 *
 * Whatever else on the host wants to reach one of the storages (a mount, a backup, qemu-img run by hand) is refused too:
 * they are the machines' alone. In a storage network only the kernel's own clients are. Machines that libvirt started by
 * itself, and that are connected to a storage when it comes behind the gate, keep it: what runs as their user passes for as
 * long as one of them is there. Not promised: taps that are neither on a Linux bridge nor hooked, frames that a process sends through a
 * packet socket straight into a tap, and connections that a machine's process was handed by another (they have that
 * one's user, so they stay shut).
 */
export interface VmGate {
  /** Starts the tool and reads the kernel, which makes the first `load` quick. Changes nothing. Throws as `load`. */
  warmUp(): Promise<void>;
  /**
   * Makes the tables, or changes what they hold without touching what is open: found as they must be they are adopted,
   * with what a predecessor left open, which runs out. Answers what was open; null when something had to be changed.
   * Throws CONFIG_INVALID, NOT_ROOT, TOOL_MISSING, TOOL_FAILED. After a failure, the VMs that were loaded before can still
   * be renewed, unless the tables were found damaged.
   */
  load(
    machines: readonly GatedVm[],
    storage: readonly StorageEndpoint[],
    networks?: readonly StorageNetwork[],
  ): Promise<VmGateInspection["open"] | null>;
  /**
   * Puts the Open vSwitch ports of these VMs behind the gate, as far as their taps exist. Returns the VMs for which that
   * failed. Renewals neither wait for it nor depend on it. One call at a time.
   */
  hookPorts(machines: readonly GatedVm[]): Promise<ReadonlyMap<string, QuorateError>>;
  /** Whether a machine that nobody has taken under care was let through at the last `load`: the next one looks again. */
  readonly hasOutsiders: boolean;
  /** Leaves open exactly these until the lease's end, in one transaction; all others shut with it. */
  renew(request: {
    readonly open: readonly VmOpening[];
    readonly leaseEndUs: number;
    readonly permitUs: number;
  }): Promise<GateRenewal>;
  /** Shuts these (all, without a list) and reads the kernel back. A renewal under way is void for all. */
  shut(vms?: readonly string[]): Promise<GateClosing>;
  inspect(): Promise<VmGateInspection>;
  stats(): GateStats;
  /**
   * No connection of the machine that exists now is left on this host, nor bytes queued in one, nor an orphan to any
   * storage. A process that lives on may connect anew, and is refused. Throws GATE_OPEN while its storage gate is open,
   * since new ones would come; TOOL_FAILED when one is left.
   */
  resetStorage(vm: string): Promise<void>;
  /**
   * Machines that have connections to these storages, and nothing in them that waits to be acknowledged: whatever a new
   * connection meets, they are served. Throws TOOL_FAILED.
   */
  served(storage: readonly StorageEndpoint[]): Promise<readonly string[]>;
  /** For each VM that has any, the servers that its process is connected to and that are not held as storage. Throws TOOL_FAILED. */
  unheldPeers(): Promise<ReadonlyMap<string, readonly StorageEndpoint[]>>;
  close(): Promise<void>;
  /** Takes the tables away: only for who gives machines up for good. */
  unload(): Promise<void>;
}
