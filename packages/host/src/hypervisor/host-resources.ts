/** What a host and its libvirt have, besides VMs, that definitions refer to by name. */
export interface HostResources {
  /** The XML of a libvirt network, active or not; null if there is none. Throws QuorateError HYPERVISOR_DOWN. */
  network(name: string): Promise<string | null>;
  /** The same for a storage pool. */
  pool(name: string): Promise<string | null>;
  /** The path of a volume of an active pool; null if there is none. */
  volumePath(pool: string, volume: string): Promise<string | null>;
}
