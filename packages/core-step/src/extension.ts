/** What a core and the extension thread tell each other (ADR 75). */
import type { ViewName } from "@quorate/contracts";

/** The openings that a core has made and wants to stay open. */
export interface Extendable<Opening> {
  readonly tokenUs: number;
  /** The grant that the core acts on. Only the address's core names a generation. */
  readonly grant: { readonly stampUs: number; readonly term: number; readonly generation?: number };
  /** The end of the lease for which all of the openings were last renewed. */
  readonly openUntilUs: number;
  readonly openings: readonly Opening[];
}

/** An extension is announced before its transaction is sent, and once more when the kernel has confirmed it. */
export interface Extension<Opening> {
  /** A grant that continues the core's lease without a gap. */
  readonly grant: {
    readonly stampUs: number;
    readonly term: number;
    readonly view: ViewName;
    readonly leaseEndUs: number;
  };
  readonly openings: readonly Opening[];
  readonly isConfirmed: boolean;
}

/** A loop's connection to the extension thread. Both calls take effect before they return. */
export interface ExtensionPort<Opening> {
  /** Replaces what the thread may extend. A loop calls it after each step, before it starts any operation. */
  allow(extendable: Extendable<Opening> | null): void;
  /**
   * Returns the announcements since the last call. A loop calls it after it has read the clock for a step. A gate that
   * has expired by then cannot be extended, so the step may still infer from the time that it is closed.
   */
  take(): readonly Extension<Opening>[];
}
