import { type HostLack, type NodeId, QuorateError } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";

/** The node gives each other host three seconds. */
const NEEDS_LIMIT_MS = 6000;

/** What hosts lack for a VM that is defined with this XML on that node. What is not known in time is left out. */
export async function hostLacks(bus: Bus, node: NodeId, xml: string): Promise<HostLack[]> {
  try {
    const { offers } = await bus.request("failover-actuator", "machine-needs", node, { xml }, NEEDS_LIMIT_MS);
    return offers.lacking.map(({ kind, what, remedy, nodes }) => ({ kind, what, remedy, nodes }));
  } catch (error) {
    // A node of an older version does not know the request.
    if (error instanceof QuorateError) return [];
    throw error;
  }
}
