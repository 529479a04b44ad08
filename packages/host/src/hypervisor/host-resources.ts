import type { Requirement, Verdict } from "../offers/types.ts";
import type { FileSpace } from "../storage/space-probe.ts";
import type { MemoryUse } from "./host-memory.ts";

/** The objects of a host's libvirt that definitions refer to by name. */
export interface LibvirtObjects {
  /**
   * Returns the XML of a libvirt network, active or not; null if there is none. Throws QuorateError HYPERVISOR_DOWN.
   */
  network(name: string): Promise<string | null>;
  /** Like `network`, for a storage pool. */
  pool(name: string): Promise<string | null>;
  /** The path of a volume of an active pool; null if there is none. */
  volumePath(pool: string, volume: string): Promise<string | null>;
}

/** What a host and its libvirt can provide to VMs. */
export interface HostResources extends LibvirtObjects {
  /**
   * Checks whether this host meets each requirement, by its key. Omits those that could not be checked. Never throws.
   */
  check(requirements: ReadonlyMap<string, Requirement>): Promise<Map<string, Verdict>>;
  /**
   * Returns a stamp that changes when libvirt's networks, pools, secrets or nwfilters may have changed. Starts no
   * process and never throws.
   */
  changeStamp(): Promise<string>;
  /**
   * Returns why libvirt rejects a stored definition, and changes nothing. Null if it accepts it, or if `check` finds a
   * lack that may be the cause. Throws QuorateError if libvirt does not answer.
   */
  rejection(stored: string): Promise<string | null>;
  /**
   * Returns the processor features that libvirt can give a guest here, sorted and separated by blanks. With `cpu`, a
   * `<cpu>` element, only those of that CPU. Null if libvirt lists none. Throws QuorateError.
   */
  guestFlags(cpu?: string): Promise<string | null>;
  /** The directories of the pools on this host's own file systems, active or not. Throws QuorateError HYPERVISOR_DOWN. */
  poolDirectories(): Promise<string[]>;
  /** The domains that a running Pacemaker manages. */
  pacemakerVms(): Promise<string[]>;
  /** Returns a directory that libvirt needs for a start and whose file system is full, or null. Throws QuorateError. */
  fullDirectory(): Promise<string | null>;
  /** Measures the file systems of these files. Omits those that could not be measured. Never throws. */
  spaceOf(paths: readonly string[]): Promise<Map<string, FileSpace>>;
  /** Measures how the host's memory is used. Returns null if the kernel does not tell. Throws QuorateError. */
  memoryUse(): Promise<MemoryUse | null>;
  /** Starts and ends an empty domain. Returns why libvirt refused, or null. Throws QuorateError if it does not answer. */
  testStart(): Promise<string | null>;
}
