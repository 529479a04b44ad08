/** The requests of `vm hold` (ADR 79). */
import type { Issuer } from "@quorate/contracts";
import {
  afterCommand,
  type StoredRecord,
  type VmsLoop,
  endsHold,
  refuseToHold,
  unknownVm,
} from "@quorate/core-vm";
import type { DiskHolds } from "@quorate/host/resources";
import type { FirmwareSync } from "../firmware/firmware-sync.ts";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import type { Definitions } from "../inventory/definitions.ts";
import { missingText } from "../inventory/desired-state-reconciler.ts";
import { refuseUnsupportedHosts } from "../upgrade/unsupported-hosts.ts";
import {
  type BasisDeps,
  basisOf,
  type CommitDeps,
  recordWrites,
  type ReplicaDeps,
  replicaIfNeeded,
} from "./record-command.ts";

type Deps = BasisDeps &
  ReplicaDeps &
  CommitDeps & {
    readonly vmLoop: Pick<VmsLoop, "host" | "cluster">;
    readonly records: Pick<ClusterRecords, "prepare" | "hasDefinition" | "replications">;
    readonly definitions: Pick<Definitions, "text">;
    readonly firmware: Pick<FirmwareSync, "ofDigest" | "isFailing">;
    readonly holds: Pick<DiskHolds, "requireSupport" | "launcher">;
  };

interface HoldCommand {
  readonly vm: string;
  readonly action: "begin" | "end";
  readonly id: string | null;
  readonly by?: Issuer | undefined;
}

/** Resolves when a quorum has stored the change. Throws QuorateError. */
export async function changeHold(deps: Deps, { vm, action, id, by }: HoldCommand) {
  await deps.records.prepare();
  const replica = await replicaIfNeeded(deps);
  const hold = action === "begin" && id !== null ? { id, node: deps.vmLoop.host.config.node } : undefined;
  const writes = await recordWrites(deps, "command", async () => {
    const { stored, desired: before, current } = basisOf(deps, vm, replica);
    if (current === undefined || current.record.wanted === "undefined") throw unknownVm(vm);
    if (hold !== undefined) refuseToBegin(deps, current);
    else if (!endsHold(current.record, id)) return [];
    const desired = afterCommand(stored, before, { by: by ?? null, settings: { hold } });
    return [{ desired, xml: (await missingText(deps, desired)) ?? null }];
  });
  return { isChanged: writes.length > 0 };
}

export function holdLauncher({ holds, records, vmLoop }: Deps, vm: string, id: string) {
  const copyPaths = (replication: string) =>
    records.replications.get(replication)?.copies.find(({ node }) => node === vmLoop.host.config.node)
      ?.paths ?? [];
  return { launcher: holds.launcher(vm, id, copyPaths) };
}

function refuseToBegin({ holds, firmware, vmLoop, records }: Deps, current: StoredRecord): void {
  refuseUnsupportedHosts(vmLoop.cluster);
  holds.requireSupport();
  refuseToHold(current, {
    node: vmLoop.host.config.node,
    replications: records.replications,
    isFirmwareUnsaved: firmware.isFailing(firmware.ofDigest(current.record.definition)?.uuid ?? ""),
  });
}
