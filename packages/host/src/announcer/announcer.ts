import type { ClusterIp } from "@quorate/contracts";

export interface ForeignClaim {
  readonly address: string;
  /** The MAC address in lower case, with colons. */
  readonly mac: string;
}

export type ProbeResult = { readonly foreign: false } | ({ readonly foreign: true } & ForeignClaim);

/**
 * Announces a cluster address on the link, probes whether another host has it, and listens for other hosts' claims to
 * it. Its frames go through the gate, so nothing is announced while the gate is closed.
 */
export interface Announcer {
  /**
   * Sends one round of announcements: gratuitous ARP as request and as reply, or an unsolicited neighbour advertisement
   * with the override flag. The caller repeats it. Resolves when the frames have been handed to the kernel.
   * Throws QuorateError INTERFACE_MISSING, NOT_ROOT, TOOL_MISSING, TOOL_FAILED.
   */
  announce(ip: ClusterIp): Promise<void>;
  /**
   * Sends one probe (ARP with sender 0.0.0.0, or a neighbour solicitation from ::) and waits at most `waitUs` for a
   * reply. `foreign: false` means that no host replied; it does not prove that the address is free. Throws like
   * `announce`.
   */
  probe(ip: ClusterIp, waitUs: number): Promise<ProbeResult>;
  /** Listens for other hosts' ARP and NDP claims to exactly these addresses, replacing the previous list. */
  watch(ips: readonly ClusterIp[]): Promise<void>;
  /** Calls the listener for every foreign claim of a watched address until the returned function is called. */
  listen(listener: (claim: ForeignClaim) => void): () => void;
  close(): Promise<void>;
}
