import type { ClusterIp } from "@quorate/contracts";

export interface AddressInspection {
  /**
   * Whether the address is on the configured device with the configured prefix length, and neither tentative nor a
   * duplicate.
   */
  readonly present: boolean;
  /**
   * Every device that carries the address, sorted. Any device other than the configured one was set up by another
   * program.
   */
  readonly devices: readonly string[];
  /** Seconds until the kernel removes the address; null if the address is absent or permanent. */
  readonly validSeconds: number | null;
}

/** Adds cluster addresses to a network device and removes them. */
export interface Address {
  /**
   * Does the one-time device setup of `add` in advance, so that a failover does not wait for a process to start (about
   * 10 ms). Calling it is optional and has no visible effect. Throws like `add`.
   */
  prepare(ip: ClusterIp): Promise<void>;
  /**
   * Adds the address, or corrects its lifetime if it exists. An IPv6 address is added without duplicate detection
   * (`nodad`), as deprecated (so the host does not use it as a source address), and without a prefix route if the
   * device already has one. For IPv4, the kernel is configured to keep the host's own address when this one is removed.
   * `validSeconds` is for cleanup, not for safety: the kernel removes the address that long after the last `add` or
   * `refresh`.
   * Throws QuorateError INTERFACE_MISSING, NOT_ROOT, TOOL_MISSING, TOOL_FAILED.
   */
  add(ip: ClusterIp, validSeconds: number): Promise<void>;
  /**
   * Resets the lifetime, and adds the address if it is missing. This takes about 0.1 ms, because `ip` is already
   * running.
   */
  refresh(ip: ClusterIp, validSeconds: number): Promise<void>;
  /** Removes the address from every device that carries it. Succeeds if the address or the device does not exist. */
  remove(ip: ClusterIp): Promise<void>;
  inspect(ip: ClusterIp): Promise<AddressInspection>;
  /** Stops the long-lived `ip` process and leaves the addresses in place. */
  close(): Promise<void>;
}
