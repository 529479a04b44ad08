import type { Requirement, Verdict } from "../offers/types.ts";

/** The objects of a host's libvirt that definitions refer to by name. */
export interface LibvirtObjects {
  /** The XML of a libvirt network, active or not; null if there is none. Throws QuorateError HYPERVISOR_DOWN. */
  network(name: string): Promise<string | null>;
  /** The same for a storage pool. */
  pool(name: string): Promise<string | null>;
  /** The path of a volume of an active pool; null if there is none. */
  volumePath(pool: string, volume: string): Promise<string | null>;
}

/** What a host and its libvirt have for VMs. */
export interface HostResources extends LibvirtObjects {
  /** Whether this host meets each requirement, by its key. One that could not be checked is left out. Never throws. */
  check(requirements: ReadonlyMap<string, Requirement>): Promise<Map<string, Verdict>>;
  /** Changes when libvirt's networks, pools, secrets or nwfilters may have. It starts no process. Never throws. */
  mark(): Promise<string>;
}
