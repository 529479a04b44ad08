/** What the extension thread may do with the address's gate, and what it has done (ADR 75). */
import { count, type Extendable, type Extension } from "@quorate/core-step";
import { type FailoverContext, type FailoverState, isConfigured } from "./state.ts";

/** The addresses whose gate is open and is meant to stay open. */
export function extendableAddresses(state: FailoverState): Extendable<string> | null {
  const { grant, gate } = state;
  if (state.holding === null || grant === null || gate.tables !== "intact" || gate.open !== "open")
    return null;
  const openings = gate.openAddresses.filter(
    (address) => state.addresses[address]?.taken === true && isConfigured(state, address),
  );
  if (openings.length === 0) return null;
  const { stampUs, term, generation } = grant;
  const { tokenUs } = state.config;
  return { tokenUs, grant: { stampUs, term, generation }, openUntilUs: gate.openUntilUs, openings };
}

export function takeExtensions(context: FailoverContext, extensions: readonly Extension<string>[]): void {
  const { state, nowUs, timing } = context;
  const { gate } = state;
  const wasDue = gate.open === "open" && nowUs >= gate.openUntilUs - timing.permitUs;
  for (const { grant, isConfirmed } of extensions) {
    const known = state.grant;
    if (known !== null && grant.term === known.term && grant.stampUs > known.stampUs)
      state.grant = { ...known, stampUs: grant.stampUs, masterLeaseEndUs: grant.leaseEndUs };
    gate.extendedUntilUs = Math.max(gate.extendedUntilUs, grant.leaseEndUs);
    if (!isConfirmed) continue;
    gate.openUntilUs = Math.max(gate.openUntilUs, grant.leaseEndUs);
    count(context, "gate_extensions");
  }
  if (wasDue && nowUs < gate.openUntilUs - timing.permitUs) {
    const message = "The failover-actuator was held up. Its extension thread kept the address's gate open.";
    context.recordReason("GATE_EXTENDED", message);
  }
}
