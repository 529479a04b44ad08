import type { QuorateError } from "@quorate/contracts";
import type { GateRenewal, GateClosing, GateStats } from "../gate/gate.ts";
import type { StorageEndpoint, StorageNetwork } from "../storage/endpoints.ts";
import type { AddedTaps } from "./tap-groups.ts";

export interface LoadOptions {
  /** This user is refused in the storage networks, as is Debian's user of libvirt. */
  readonly libvirtUser?: number | undefined;
  /** These users reach the storage and the networks without a lease, even if they are not connected yet. */
  readonly admittedUsers?: readonly number[];
}

export interface ResetOptions {
  /** Spares the connections that the process still has open and that have no queued bytes. */
  readonly keepsIdle?: boolean;
}

/** A VM behind the gate. */
export interface GatedVm {
  readonly vm: string;
  /** The result of `vmNumber(uuid)`, which determines the VM's tap names and the user of its process. */
  readonly number: number;
  /** The VM's taps are `tapName(number, 0)` to `tapName(number, nicCount - 1)`. */
  readonly nicCount: number;
  /**
   * The indexes of the NICs that are Open vSwitch ports. Each is gated from the first `hookPorts` after its tap was
   * created.
   */
  readonly hookedNics?: readonly number[];
  /** Set if the VM has taps that libvirt has named. The tables then get the rules that `groupTaps` needs. */
  readonly hasAddedTaps?: true;
  /** Set if the VM's process may open connections only to gated storage endpoints and storage networks. */
  readonly confined?: true;
  /**
   * Set if the VM's process can send to no address at all while its storage gate is closed. This includes data left
   * queued when it dies.
   */
  readonly leased?: true;
}

/** Which traffic of one VM passes. */
export interface VmOpening {
  readonly vm: string;
  readonly network: boolean;
  readonly storage: boolean;
  /** In a renewal, this keeps the VM open past the lease's end, until the next renewal or `closeGate`. */
  readonly endless?: true;
  /** In a renewal, this keeps the VM open for so long past the lease's end. */
  readonly graceUs?: number;
}

export interface VmGateInspection {
  readonly intact: boolean;
  readonly differences: readonly string[];
  readonly open: readonly (VmOpening & { readonly remainingUs: number })[];
}

/**
 * The kernel packet filter for VMs. By default it drops the traffic of every VM tap, and the storage traffic of every
 * process, known or not. A VM's traffic passes only until its set element times out. The permit rule applies as for the
 * cluster address, so a late renewal opens nothing.
 *
 * Gated storage endpoints are reserved for VMs: anything else on the host (a mount, a backup, a manual qemu-img) is
 * refused too. In a storage network, other programs pass and only the kernel's own clients are refused. VMs that were
 * started outside Quorate, and are connected when their storage becomes gated, keep their access: their user passes as
 * long as one of them remains.
 *
 * The kernel's own clients reach storage for a VM through its storage link (`storageLinkName`), which is a port of a bridge.
 * It passes frames only while the VM's storage gate is open.
 *
 * The gate does not cover taps that are neither on a Linux bridge nor hooked, or frames that a process sends straight
 * into a tap through a packet socket. A connection that another process handed to a VM keeps that process's user, so it
 * stays blocked.
 */
export interface VmGate {
  /** Starts nft and lists the tables, so that the first `load` is fast. Changes nothing. Throws like `load`. */
  warmUp(): Promise<void>;
  /** Whether the kernel has the tables, or the link of a managed VM. Changes nothing. Throws like `load`. */
  isInUse(): Promise<boolean>;
  /**
   * Creates the tables, or changes what they gate without touching what is open. Intact tables are adopted with
   * whatever a previous process left open, which will expire. Returns what was open, or null if the tables had to be
   * changed.
   * Throws CONFIG_INVALID, NOT_ROOT, TOOL_MISSING, TOOL_FAILED. After a failure, the VMs that were loaded before can
   * still be renewed, unless the tables were found damaged.
   */
  load(
    gatedVms: readonly GatedVm[],
    storage: readonly StorageEndpoint[],
    networks?: readonly StorageNetwork[],
    options?: LoadOptions,
  ): Promise<VmGateInspection["open"] | null>;
  /**
   * Gates those Open vSwitch ports of these VMs whose taps exist, and returns the VMs for which that failed. Renewals
   * neither wait for this nor depend on it. Calls must not overlap.
   */
  hookPorts(gatedVms: readonly GatedVm[]): Promise<ReadonlyMap<string, QuorateError>>;
  /**
   * Gates taps that libvirt has named, after a load with `hasAddedTaps`, and returns those that are gated. They stay so
   * for as long as they exist, also for a later process. Throws TOOL_FAILED.
   */
  groupTaps(added: AddedTaps): Promise<readonly string[]>;
  /** Whether the last `load` let an unmanaged VM through. The next `load` checks again. */
  readonly hasUnmanagedVms: boolean;
  /** Opens exactly these VMs until the lease ends, and closes all others in the same transaction. */
  renew(request: {
    readonly open: readonly VmOpening[];
    readonly leaseEndUs: number;
    readonly permitUs: number;
  }): Promise<GateRenewal>;
  /**
   * Closes the gates of these VMs, or of all if omitted, and reads the tables back to confirm it. Cancels any renewal
   * in flight, for all VMs.
   */
  closeGate(vmNames?: readonly string[]): Promise<GateClosing>;
  inspect(): Promise<VmGateInspection>;
  stats(): GateStats;
  /**
   * Destroys the VM's current connections with their queued bytes, and every orphaned socket to gated storage. A
   * surviving process may try to reconnect, and gets no answer. Throws GATE_OPEN if the VM's storage gate is open, because
   * new connections would appear, and TOOL_FAILED if a connection remains.
   */
  resetStorage(vm: string, options?: ResetOptions): Promise<void>;
  /**
   * Ends the attempts to reconnect that the VM has begun behind its closed gate, which the kernel would repeat only
   * after up to a minute. QEMU then begins a new one. Throws TOOL_FAILED.
   */
  endAttempts(vm: string): Promise<void>;
  /**
   * Returns the VMs that are connected to this storage and have no unacknowledged bytes. The storage is serving them,
   * even if it refuses new connections. Throws TOOL_FAILED.
   */
  served(storage: readonly StorageEndpoint[]): Promise<readonly string[]>;
  /**
   * Returns, for each VM that has any, the servers that its process is connected to and that are not gated storage.
   * Throws TOOL_FAILED.
   */
  ungatedPeers(): Promise<ReadonlyMap<string, readonly StorageEndpoint[]>>;
  close(): Promise<void>;
  /** Removes the tables. Use it only when this host stops managing VMs for good. */
  unload(): Promise<void>;
}
