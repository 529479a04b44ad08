import { randomUUID } from "node:crypto";
import type { NodeId } from "@quorate/contracts";
import { completeDefinition, type Hypervisor, isHostLocalDisk } from "@quorate/host";
import { resolveDefinition } from "@quorate/host/resources";
import type { Bus, BusSubscription } from "@quorate/runtime";
import type { Inventory, VmsLoop } from "@quorate/core-vm";
import type { Definitions } from "../inventory/definitions.ts";
import type { VmStorage } from "../storage/vm-storage.ts";
import type { OfferWatch } from "./offer-watch.ts";

interface OffersDeps {
  readonly hypervisor: Pick<Hypervisor, "resources">;
  readonly definitions: Pick<Definitions, "read">;
  readonly inventory: Pick<Inventory, "find" | "reports">;
  readonly vmLoop: Pick<VmsLoop, "host">;
  readonly offers: Pick<OfferWatch, "offerFor" | "summaryFor">;
  readonly storage: Pick<VmStorage, "recognise">;
}

export function serveOffers(bus: Bus, deps: OffersDeps): BusSubscription[] {
  const service = "failover-actuator";
  return [
    bus.serve(service, "machine-offer", async ({ xml }) => ({
      offer: await deps.offers.offerFor(xml),
    })),
    bus.serve(service, "machine-needs", async ({ xml }) => ({ offers: await offersFor(deps, xml) })),
  ];
}

/** Which hosts could start a VM that is defined with this XML on this host. */
async function offersFor(
  { hypervisor, definitions, inventory, vmLoop, offers, storage }: OffersDeps,
  asked: string,
) {
  const resolved = await resolveDefinition(asked, "the definition", hypervisor.resources);
  const complete = await completeDefinition(resolved, "the definition", () => Promise.resolve(randomUUID()));
  // The marks tell which disks are shared, and which exist only once the VM starts.
  const { xml } = await storage.recognise(complete, { marksOnly: true });
  const { name: vm, disks } = definitions.read(xml, "the definition");
  const node: NodeId = inventory.find(vm)?.node ?? vmLoop.host.config.node;
  const runs = inventory.reports.find(({ copies }) => copies.some((instance) => instance.vm === vm));
  return await offers.summaryFor(xml, {
    vm,
    home: disks.some(isHostLocalDisk) ? node : null,
    runsOn: runs?.node ?? null,
  });
}
