import { randomUUID } from "node:crypto";
import type { NodeId } from "@quorate/contracts";
import { completeDefinition, isOfThisHost } from "@quorate/host";
import { resolveDefinition } from "@quorate/host/resources";
import type { Bus, BusSubscription } from "@quorate/runtime";
import type { VmParts } from "./machine-parts.ts";

export function serveOffers(bus: Bus, room: VmParts): BusSubscription[] {
  const service = "failover-actuator";
  return [
    bus.serve(service, "machine-offer", async ({ xml }) => ({ offer: await room.offers.offerFor(xml) })),
    bus.serve(service, "machine-needs", async ({ xml }) => ({ offers: await offersFor(room, xml) })),
  ];
}

/** Which hosts could start a VM that is defined with this XML on this host. */
async function offersFor({ hypervisor, definitions, inventory, machines, offers }: VmParts, asked: string) {
  const resolved = await resolveDefinition(asked, "the definition", hypervisor.resources);
  const xml = await completeDefinition(resolved, "the definition", () => Promise.resolve(randomUUID()));
  const { name: vm, disks } = definitions.read(xml, "the definition");
  const node: NodeId =
    inventory.all().find(({ record }) => record.vm === vm)?.node ?? machines.host.config.node;
  const runs = inventory.reports.find(({ copies }) => copies.some((copy) => copy.vm === vm));
  return await offers.summaryFor(xml, {
    vm,
    home: disks.some(isOfThisHost) ? node : null,
    runsOn: runs?.node ?? null,
  });
}
