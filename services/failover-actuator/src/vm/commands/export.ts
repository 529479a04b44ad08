import { type NodeId, QuorateError, type VmId } from "@quorate/contracts";
import type { Inventory } from "@quorate/core-vm";
import type { VmDefinition } from "@quorate/host";
import { withLibvirtNetworks } from "@quorate/host/resources";
import { exportFirmware } from "../firmware/commands.ts";
import type { FirmwareSync } from "../firmware/firmware-sync.ts";
import type { Definitions } from "../inventory/definitions.ts";
import { copyIdOf } from "./outdated-copy.ts";
import { type ReplicaDeps, replicaIfNeeded } from "./record-command.ts";

type ExportDeps = ReplicaDeps & {
  readonly inventory: Pick<Inventory, "find">;
  readonly definitions: Pick<Definitions, "find">;
  readonly firmware: FirmwareSync;
  otherNodes(): NodeId[];
};

/** Returns a VM's newest record and the text of its definition, from any owner, even one that has failed. */
export async function exportVm(deps: ExportDeps, vm: VmId, withFirmware?: "newest" | "stored") {
  const replica = await replicaIfNeeded(deps);
  const stored = deps.inventory.find(vm, replica);
  if (stored === undefined || stored.record.wanted === "undefined")
    throw new QuorateError("MACHINE_UNKNOWN", `Quorate manages no VM ${vm}.`, "See: quorate vm list");
  const { node, record } = stored;
  const { xml, parsed } = await deps.definitions.find(record.definition, [
    ...new Set([node, ...deps.otherNodes()]),
  ]);
  return {
    node,
    record,
    xml: withLibvirtNetworks(xml),
    ...(withFirmware !== undefined && parsed !== null
      ? { firmware: await exportFirmware(deps.firmware, xml, withFirmware) }
      : {}),
    ...(parsed === null
      ? {}
      : { parts: partsOf(parsed), copyId: copyIdOf({ digest: record.definition, xml }) }),
  };
}

export function partsOf({ uuid, disks }: VmDefinition) {
  const written = disks.filter(({ writing }) => writing !== "none");
  return [
    { name: `the UUID ${uuid}`, keys: [uuid] },
    ...written.map(({ source, images }) => ({
      name: `the disk ${source}`,
      // An image's name is unique only on its server, so the key includes the server.
      keys: images.flatMap((image) =>
        image.endpoints.length === 0
          ? image.source
          : image.endpoints.map(({ address, port }) => `${image.source} ${address} ${port}`),
      ),
    })),
  ];
}
