import type { NodeId, VmRecord } from "@quorate/contracts";
import type { Inventory } from "@quorate/core-vm";
import { type DiskPresence, plainDefinition } from "@quorate/host/resources";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import type { Definitions } from "../inventory/definitions.ts";
import { filesOfOthers } from "./others-files.ts";

interface Deps {
  readonly definitions: Pick<Definitions, "get" | "peek">;
  readonly inventory: Pick<Inventory, "all">;
  readonly presence: Pick<DiskPresence, "doubtsBeforeStart">;
  readonly records: Pick<ClusterRecords, "definition">;
  otherNodes(): NodeId[];
}

/** Looks for newer images of a stopped VM, as a start would. It has no NFS client, so this looks through the host's mount. */
export async function withDiskDoubts(deps: Deps, record: VmRecord): Promise<VmRecord> {
  const { definitions, inventory, presence } = deps;
  const { vm, definition, mayBeStale, diskDoubts } = record;
  if (mayBeStale !== true || diskDoubts !== undefined) return record;
  const { xml } = await definitions.get(definition, deps.otherNodes());
  const textOf = async (digest: string) =>
    definitions.peek(digest)?.xml ?? (await deps.records.definition(digest));
  const others = () => filesOfOthers(vm, inventory.all(), textOf);
  const disks = await presence.doubtsBeforeStart(record, xml, plainDefinition(xml), others);
  // `vm start --image` accepts only the doubts that a start has stored, so the remedy is a start.
  return disks.length === 0 ? record : { ...record, diskDoubts: { definition, disks: [] } };
}
