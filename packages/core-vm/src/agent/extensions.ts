/** What the extension thread may do with the VMs' gates, and what it has done (ADR 75). */
import { count, type Extendable, type Extension } from "@quorate/core-step";
import { wantedOpening } from "./gates.ts";
import type { GateOpening } from "./operations.ts";
import { ENDLESS_US, type VmContext, type VmHostState } from "./state.ts";
import { activeVms } from "./idle.ts";

/** The parts of the gates that are open under the lease and are meant to stay so. */
export function extendableGates(state: VmHostState, nowUs: number): Extendable<GateOpening> | null {
  const { grant } = state;
  const openings: GateOpening[] = [];
  let openUntilUs = ENDLESS_US;
  for (const facts of activeVms(state)) {
    const wanted = wantedOpening(state, facts, nowUs);
    if (wanted.endless === true || facts.openUntilUs === ENDLESS_US) continue;
    const network = facts.open.network && wanted.network;
    const storage = facts.open.storage && wanted.storage;
    if (!network && !storage) continue;
    const { graceUs } = wanted;
    openings.push({ vm: facts.vm, network, storage, ...(graceUs !== undefined && { graceUs }) });
    openUntilUs = Math.min(openUntilUs, facts.renewedUntilUs);
  }
  if (grant === null || openings.length === 0) return null;
  const { stampUs, term } = grant;
  return { tokenUs: state.config.tokenUs, grant: { stampUs, term }, openUntilUs, openings };
}

/** An announced extension counts like a renewal that was ordered, and a confirmed one like a renewal that succeeded. */
export function takeExtensions(context: VmContext, extensions: readonly Extension<GateOpening>[]): void {
  const { state, nowUs, timing } = context;
  const isDue = (untilUs: number) => nowUs >= untilUs - timing.permitUs;
  const due = Object.values(state.vms).filter(({ renewedUntilUs }) => isDue(renewedUntilUs));
  for (const { grant, openings, isConfirmed } of extensions) {
    const { stampUs, term, view, leaseEndUs } = grant;
    const known = state.grant;
    if (known !== null && stampUs > known.stampUs)
      state.grant = { ...known, stampUs, term, view, nodeLeaseEndUs: leaseEndUs };
    for (const { vm, graceUs = 0 } of openings) {
      const facts = state.vms[vm];
      if (facts === undefined) continue;
      facts.openUntilUs = Math.max(facts.openUntilUs, leaseEndUs + graceUs);
      if (isConfirmed && leaseEndUs > facts.renewedUntilUs)
        Object.assign(facts, { renewedUntilUs: leaseEndUs, graceUs });
    }
    if (isConfirmed) count(context, "gate_extensions");
  }
  const vms = due.filter(({ renewedUntilUs }) => !isDue(renewedUntilUs)).length;
  if (vms === 0) return;
  const message = `The failover-actuator was held up. Its extension thread kept ${vms === 1 ? "1 VM" : `${vms} VMs`} connected.`;
  context.recordReason("GATE_EXTENDED", message, { vms });
}
