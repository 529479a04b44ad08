import type { HostOffer, NodeId } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";

/** A host that takes longer counts as not having checked. */
const OFFER_LIMIT_MS = 3000;

/** Requests a host's offer, after it has checked the requirements of `xml`. Throws QuorateError. */
export async function askOffer(bus: Bus, node: NodeId, xml: string | undefined): Promise<HostOffer> {
  const body = xml === undefined ? {} : { xml };
  return (await bus.request("failover-actuator", "machine-offer", node, body, OFFER_LIMIT_MS)).offer;
}
