import { CLOCK_RATE_ERROR, heartbeatUsOf, staleUsOf } from "@quorate/contracts";

/** The durations of the protocol in microseconds, all derived from the token T. See "Timing" in docs/protocol.md. */
export type Timing = {
  readonly tokenUs: number;
  /** T/10. */
  readonly heartbeatUs: number;
  /** How long a lease lasts on its holder's clock, from the instant at which the acknowledged voter state was built. */
  readonly leaseUs: number;
  /** How long a promise lasts on the voter's clock, from the receipt of the voter state. */
  readonly promiseUs: number;
  /** The time after a last grant, on any node's clock, by which the grantee's lease has certainly ended. */
  readonly fenceUs: number;
  /** A local message older than this is dropped. */
  readonly staleUs: number;
};

/** A cache of one entry. The timing is needed for every voter state, and nearly always for the same token. */
let last: { readonly tokenMs: number; readonly timing: Timing } | null = null;

export function timingOf(tokenMs: number): Timing {
  if (last?.tokenMs === tokenMs) return last.timing;
  const timing = derive(tokenMs);
  last = { tokenMs, timing };
  return timing;
}

function derive(tokenMs: number): Timing {
  const tokenUs = tokenMs * 1000;
  return {
    tokenUs,
    heartbeatUs: heartbeatUsOf(tokenUs),
    leaseUs: Math.floor(tokenUs * (1 - CLOCK_RATE_ERROR)),
    promiseUs: Math.ceil(tokenUs * (1 + CLOCK_RATE_ERROR)),
    fenceUs: Math.ceil(tokenUs * (1 + 2 * CLOCK_RATE_ERROR)),
    staleUs: staleUsOf(tokenUs),
  };
}
