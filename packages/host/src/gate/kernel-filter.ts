import type { GateVip } from "./gate.ts";

export type FilterAnswer =
  | { readonly kind: "done" }
  /**
   * The transaction names something that does not exist: the permit has expired, or the tables are gone. Nothing
   * changed.
   */
  | { readonly kind: "no-entry"; readonly message: string }
  /** No reply arrived. The transaction may have been applied, but it will not be applied later. */
  | { readonly kind: "lost"; readonly message: string }
  /** The transaction was rejected for another reason. Nothing changed. */
  | { readonly kind: "failed"; readonly message: string };

/** The number and lifetime of a permit to create. */
export interface NewPermit {
  readonly number: number;
  readonly timeoutMs: number;
}

/**
 * The atomic transactions from which a gate is built. The permit rule (`LeaseRule` in lease-gate.ts) sits on top of
 * this interface, so the same code runs on the real and the fake kernel, for cluster addresses and for VMs.
 */
export interface LeaseFilter<Gated, Opening, Reading> {
  /** Starts the tool and lists the existing tables. Changes nothing. May throw. */
  warmUp(): Promise<void>;
  /** Sets up the tables for the `gated` entries, adopting or replacing existing ones. Opens nothing. May throw. */
  load(gated: Gated): Promise<void>;
  /** Adds the permit. Fails if an unexpired permit has the same number. */
  permit(permit: NewPermit): Promise<FilterAnswer>;
  /**
   * In one transaction, consumes the permit, closes everything, opens `openings` for `timeoutMs`, and adds the permit
   * for the next commit. If the permit is missing, the whole transaction fails.
   */
  commit(
    permitNumber: number,
    openings: readonly Opening[],
    timeoutMs: number,
    next: NewPermit | null,
  ): Promise<FilterAnswer>;
  /** Closes the named entries, or all if `names` is omitted, and revokes every permit. */
  closeGate(names?: readonly string[]): Promise<FilterAnswer>;
  /** Reads the tables from the kernel. May throw. */
  read(): Promise<Reading>;
  unload(): Promise<void>;
  readonly toolStarts: number;
  close(): Promise<void>;
}

export interface FilterReading {
  readonly differences: readonly string[];
  readonly open: readonly { readonly address: string; readonly remainingUs: number }[];
  readonly holdsRawFrames: boolean;
}

/** The filter for cluster addresses. It always closes all of them together. */
export type KernelFilter = LeaseFilter<readonly GateVip[], GateVip, FilterReading>;
