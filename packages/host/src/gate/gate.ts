/**
 * A cluster address (virtual IP) behind the gate. Its traffic is dropped by default, and passes for one lease at a
 * time.
 */
export interface GateVip {
  readonly address: string;
  readonly family: 4 | 6;
  /** The device on which the address is announced. Raw frames that leave through it are gated too. */
  readonly device: string;
}

export interface GateRenewRequest {
  /** The addresses to leave open. The same transaction closes all other loaded addresses. */
  readonly addresses: readonly string[];
  /**
   * The end of the lease, in CLOCK_MONOTONIC microseconds. The kernel closes the gate by then, whatever happens to this
   * process.
   */
  readonly leaseEndUs: number;
  /**
   * The permit lifetime M, which is max(20 ms, T/20). A permit has at most this much time left when it is used, so the
   * gate closes at most this much early, not counting kernel ticks.
   */
  readonly permitUs: number;
}

export type GateRefusal =
  /** The permit expired before it was used. Nothing changed, and what was open will expire. The caller should retry. */
  | "permit-expired"
  /** Too little of the lease is left to open the gate: less than one kernel tick after all deductions. */
  | "lease-too-short"
  /** The extension thread has gone beyond this lease meanwhile. The renewal would shorten the opening. */
  | "extended"
  /**
   * The lease had ended when the acknowledgement arrived. The gate was closed at once, and `lateAcknowledgements`
   * incremented.
   */
  | "lease-passed"
  /** The tables are missing, or are not the ones that `load` created. The caller must call `load` again. */
  | "not-loaded"
  /** A call to `closeGate` or `load` cancelled the renewal. */
  | "overtaken"
  /**
   * nft did not reply in time, so it was killed and will be restarted. The renewal may have been committed, so the gate
   * may be open, at most until the lease ends.
   */
  | "timed-out"
  /** nft is missing or rejected the transaction; `message` holds the error. */
  | "tool-failed";

export type GateRenewal =
  | {
      readonly outcome: "open";
      /**
       * The kernel closes the gate no later than this, and no earlier than this minus M and three ticks (one is for
       * rounding).
       */
      readonly leaseEndUs: number;
      /** The time from the call to the last acknowledgement. */
      readonly tookUs: number;
    }
  | { readonly outcome: "refused"; readonly refusal: GateRefusal; readonly message: string };

export type GateClosing =
  | { readonly outcome: "confirmed" }
  /** The kernel did not confirm that the gate is closed. Treat it as open until the lease expires. */
  | { readonly outcome: "unconfirmed"; readonly message: string };

export interface GateInspection {
  /**
   * Whether every table is exactly as `load` wrote it. If not, treat the addresses as unprotected and call `load`
   * again.
   */
  readonly intact: boolean;
  /** One sentence for each difference; empty when the tables are intact. */
  readonly differences: readonly string[];
  /** Addresses that the kernel lets through now, sorted by address, and for how much longer at most. */
  readonly open: readonly { readonly address: string; readonly remainingUs: number }[];
  /**
   * Whether raw frames (gratuitous ARP sent by a process) are gated too. This needs Linux 5.16, and the device must
   * exist.
   */
  readonly holdsRawFrames: boolean;
}

export interface GateStats {
  readonly renewals: number;
  readonly refusals: number;
  /** How often the lease had already ended when an acknowledgement arrived. */
  readonly lateAcknowledgements: number;
  /** How often nft had to be started. */
  readonly toolStarts: number;
}

/**
 * A kernel packet filter that closes by itself when its lease expires. Any method may be called at any time. Calls run
 * one after the other, but `closeGate` cancels a renewal that has not been committed yet.
 *
 * The gate does not cover forwarded replies of established destination-NAT connections (published container ports), or
 * frames of devices that bypass the host's network stack.
 */
export interface Gate {
  /** Starts nft and lists the tables, so that the first `load` is fast. Changes nothing. Throws like `load`. */
  warmUp(): Promise<void>;
  /**
   * Ensures that the tables exist and gate exactly these addresses. Never opens anything. Intact tables are adopted
   * with whatever is open in them; any others are replaced in one transaction, with the gate closed.
   * Throws QuorateError NOT_ROOT, TOOL_MISSING, TOOL_FAILED.
   */
  load(vips: readonly GateVip[]): Promise<void>;
  /**
   * Creates a permit in advance, which saves the next `renew` one of its two transactions. Opens nothing; `renew`
   * reports any failure.
   */
  prepare(permitUs: number): Promise<void>;
  /**
   * Opens the gate, or keeps it open, until the lease ends (see `LeaseRule`). Expected failures are returned, never
   * thrown.
   */
  renew(request: GateRenewRequest): Promise<GateRenewal>;
  /** Closes the gate for all addresses, and reads the tables back to confirm it. */
  closeGate(): Promise<GateClosing>;
  /** Reads the tables from the kernel. Throws QuorateError if that fails. */
  inspect(): Promise<GateInspection>;
  stats(): GateStats;
  /**
   * Stops the long-lived nft process. This does not close the gate (see `closeGate`): whatever is open expires by itself.
   */
  close(): Promise<void>;
  /** Removes the tables, for an uninstall or at the end of a lab. Afterwards no address is gated. */
  unload(): Promise<void>;
}
