import type { StorageEndpoint } from "../storage/endpoints.ts";

/** `refused`: the server is up, but nothing listens on the port. `silent`: there was no reply in time, or no route. */
export type StorageReachability =
  { readonly kind: "answers" } | { readonly kind: "refused" | "silent"; readonly message: string };

/**
 * Checks whether this host can reach a storage server, by starting a TCP handshake and aborting it. The probe works
 * while the VM gate is closed, because it has its own user, for which the gate passes only SYN and RST and never data.
 * So it shows that something listens on the port, not that a disk is healthy.
 */
export interface StorageProbe {
  /** Throws TOOL_MISSING, NOT_ROOT or TOOL_FAILED, none of which says anything about the storage. */
  check(endpoint: StorageEndpoint, timeoutMs: number): Promise<StorageReachability>;
  close(): Promise<void>;
}
