import type { GrantMessage, Reason } from "@quorate/contracts";

/** Notices each time that this host was without a lease, even if it had no gate that could have closed (ADR 84). */
export class LeaseGaps {
  #endUs: number | null = null;

  /** Returns a reason if this grant ends a gap. It goes by the evaluator's stamps, as the extension thread covers a late actuator. */
  follow(
    { stampUs, nodeLeaseEndUs }: Pick<GrantMessage, "stampUs" | "nodeLeaseEndUs">,
    tokenMs: number,
    graceMs = 0,
  ): Reason | null {
    if (nodeLeaseEndUs <= stampUs) return null;
    const gapMs = Math.ceil((stampUs - (this.#endUs ?? stampUs)) / 1000);
    this.#endUs = Math.max(this.#endUs ?? 0, nodeLeaseEndUs);
    if (gapMs <= 0) return null;
    return {
      code: "LEASE_REGAINED",
      message: `This host has a lease again, after ${gapMs} ms without one.`,
      facts: { gapMs, tokenMs, ...(graceMs > 0 && { graceMs }) },
    };
  }
}
