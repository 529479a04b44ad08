import type { NodeId } from "@quorate/contracts";
import { type Hypervisor, isHostLocalDisk } from "@quorate/host";
import { definitionNeeds } from "@quorate/host/resources";
import type { Bus, BusSubscription } from "@quorate/runtime";
import type { Inventory, VmsLoop } from "@quorate/core-vm";
import type { Definitions } from "../inventory/definitions.ts";
import type { VmStorage } from "../storage/vm-storage.ts";
import type { OfferWatch } from "./offer-watch.ts";

interface OffersDeps {
  readonly hypervisor: Pick<Hypervisor, "resources">;
  readonly definitions: Pick<Definitions, "sharedMounts">;
  readonly inventory: Pick<Inventory, "find" | "reports">;
  readonly vmLoop: Pick<VmsLoop, "host">;
  readonly offers: Pick<OfferWatch, "offerFor" | "summaryFor">;
  readonly storage: Pick<VmStorage, "mark">;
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
  const { xml, parsed, requirements } = await definitionNeeds(asked, {
    resources: hypervisor.resources,
    sharedMounts: definitions.sharedMounts,
    mark: (domain) => storage.mark(domain),
  });
  const { name: vm, disks } = parsed;
  const node: NodeId = inventory.find(vm)?.node ?? vmLoop.host.config.node;
  const runs = inventory.reports.find(({ copies }) => copies.some((instance) => instance.vm === vm));
  return await offers.summaryFor(xml, requirements, {
    vm,
    home: disks.some(isHostLocalDisk) ? node : null,
    runsOn: runs?.node ?? null,
  });
}
