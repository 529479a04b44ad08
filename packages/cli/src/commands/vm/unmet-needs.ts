import { type UnmetRequirement, type NodeId, type OfferSummary, QuorateError } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";

/** The node that is asked waits up to three seconds for each other host. */
const NEEDS_LIMIT_MS = 6000;

/**
 * Returns what each host lacks to run a VM with this XML, as defined on `node`. Hosts that answer too late are left
 * out.
 */
export async function unmetNeeds(bus: Bus, node: NodeId, xml: string): Promise<UnmetRequirement[]> {
  const lacking = (await offersFor(bus, node, xml))?.lacking ?? [];
  return lacking.map(({ kind, what, remedy, nodes }) => ({ kind, what, remedy, nodes }));
}

export async function offersFor(bus: Bus, node: NodeId, xml: string): Promise<OfferSummary | null> {
  try {
    const { offers } = await bus.request("failover-actuator", "machine-needs", node, { xml }, NEEDS_LIMIT_MS);
    return offers;
  } catch (error) {
    // The command can go on without this check, so a node that does not answer must not fail it.
    if (error instanceof QuorateError) return null;
    throw error;
  }
}
