import { isDeepStrictEqual } from "node:util";
import {
  type NodeId,
  QuorateError,
  type StorageFencing,
  type VmDevices,
  type VmId,
} from "@quorate/contracts";
import type { ClusterReader, Inventory } from "@quorate/core-vm";
import type { VmDefinition } from "@quorate/host";
import type { Definitions } from "../inventory/definitions.ts";
import { storageUseOf } from "../storage/storage-uses.ts";

interface DevicesDeps {
  readonly inventory: Pick<Inventory, "find">;
  readonly vmLoop: { readonly cluster: Pick<ClusterReader, "replica"> };
  readonly definitions: Pick<Definitions, "get" | "sharedMounts">;
  otherNodes(): NodeId[];
}

const WEAKEST_FIRST: readonly StorageFencing[] = ["local", "proof", "storage", "lease"];

/** Returns the devices of a VM on any host. One that was redefined while it runs keeps its old ones until it stops. */
export async function describeDevices(deps: DevicesDeps, vm: VmId): Promise<VmDevices> {
  const { inventory, vmLoop, definitions } = deps;
  const stored = inventory.find(vm, vmLoop.cluster.replica);
  if (stored === undefined || stored.record.wanted === "undefined")
    throw new QuorateError("MACHINE_UNKNOWN", `Quorate manages no VM ${vm}.`, "See: quorate vm list");
  const { definition, started, released } = stored.record;
  const askFirst = [...new Set([stored.node, ...deps.otherNodes()])];
  const read = async (digest: string) =>
    devicesOf((await definitions.get(digest, askFirst)).parsed, definitions.sharedMounts);
  const running = released === null ? started?.definition : undefined;
  const now = await read(running ?? definition);
  return { ...now, differAtNextStart: !isDeepStrictEqual(now, await read(definition)) };
}

function devicesOf({ uuid, disks, nics }: VmDefinition, sharedMounts: readonly string[]) {
  return {
    uuid,
    disks: disks.map((disk) => {
      const { name, kind, fencing } = storageUseOf(disk.images[0] ?? disk, sharedMounts);
      const chain = new Set(disk.images.map((image) => storageUseOf(image, sharedMounts).fencing));
      return {
        target: disk.target,
        source: disk.source,
        storage: name,
        kind,
        fencing: WEAKEST_FIRST.find((each) => chain.has(each)) ?? fencing,
        isReadOnly: disk.writing === "none",
      };
    }),
    nics: nics.map(({ mac, kind, source, network, gated }) => ({
      mac,
      kind,
      source,
      ...(network === undefined ? {} : { network }),
      isGated: gated,
    })),
  };
}
