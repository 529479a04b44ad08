import { QuorateError, type VmId } from "@quorate/contracts";
import { withLibvirtNetworks } from "@quorate/host/resources";
import type { MachineParts } from "./machine-parts.ts";

/** A VM's newest record and the text of its definition, whichever host keeps them, and even if that host is dead. */
export async function exportVm(room: MachineParts, vm: VmId) {
  const replica = (await room.replicas.records()) ?? [];
  const kept = room.inventory.all(replica).find(({ record }) => record.vm === vm);
  if (kept === undefined || kept.record.wanted === "undefined")
    throw new QuorateError("MACHINE_UNKNOWN", `Quorate manages no VM ${vm}.`, "See: quorate vm list");
  const { node, record } = kept;
  const { xml } = await room.definitions.find(record.definition, [...new Set([node, ...room.otherNodes()])]);
  return { node, record, xml: withLibvirtNetworks(xml) };
}
