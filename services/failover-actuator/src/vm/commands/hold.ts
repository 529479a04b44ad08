/** The requests of `vm hold` (ADR 79). */
import {
  hostsWithout,
  type Issuer,
  type NodeId,
  QuorateError,
  quotedForShell,
  replicationOfStorage,
} from "@quorate/contracts";
import { afterCommand, type StoredRecord, type VmsLoop } from "@quorate/core-vm";
import type { DiskHolds } from "@quorate/host/resources";
import type { FirmwareSync } from "../firmware/firmware-sync.ts";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import type { Definitions } from "../inventory/definitions.ts";
import { missingText } from "../inventory/desired-state-reconciler.ts";
import { unknownVm } from "./desired-state.ts";
import {
  type BasisDeps,
  basisOf,
  type CommitDeps,
  recordWrites,
  refuseHeld,
  type ReplicaDeps,
  replicaIfNeeded,
  requireRecords,
} from "./record-command.ts";

type Deps = BasisDeps &
  ReplicaDeps &
  CommitDeps & {
    readonly vmLoop: Pick<VmsLoop, "host">;
    readonly records: Pick<ClusterRecords, "prepare" | "hasDefinition" | "replications">;
    readonly definitions: Pick<Definitions, "text">;
    readonly firmware: Pick<FirmwareSync, "ofDigest" | "isFailing">;
    readonly holds: Pick<DiskHolds, "requireSupport" | "launcher">;
    otherNodes(): NodeId[];
  };

interface HoldCommand {
  readonly vm: string;
  readonly action: "begin" | "end";
  readonly id: string | null;
  readonly by?: Issuer | undefined;
}

/** Resolves when a quorum has stored the change. Throws QuorateError. */
export async function changeHold(deps: Deps, { vm, action, id, by }: HoldCommand) {
  requireRecords(await deps.records.prepare());
  const replica = await replicaIfNeeded(deps);
  const hold = action === "begin" && id !== null ? { id, node: deps.vmLoop.host.config.node } : undefined;
  const writes = await recordWrites(deps, "command", async () => {
    const { stored, desired: before, current } = basisOf(deps, vm, replica);
    if (current === undefined || current.record.wanted === "undefined") throw unknownVm(vm);
    const held = current.record.hold?.id;
    if (hold !== undefined) refuseToBegin(deps, current);
    else if (held === undefined || (id !== null && held !== id)) return [];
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

function refuseToBegin(
  { holds, firmware, vmLoop, records, otherNodes }: Deps,
  { node, record }: StoredRecord,
): void {
  const { vm } = record;
  holds.requireSupport();
  refuseHeld(record);
  if (record.wanted === "running")
    throw new QuorateError(
      "MACHINE_BUSY",
      `${vm} is not stopped.`,
      `Stop it: quorate vm stop --wait ${quotedForShell(vm)}`,
    );
  // Its last host tries to save them only for as long as it has the VM's newest placement.
  if (firmware.isFailing(firmware.ofDigest(record.definition)?.uuid ?? ""))
    throw new QuorateError(
      "FIRMWARE_STATE_UNAVAILABLE",
      `The UEFI variables or TPM state of ${vm} are not saved yet.`,
      `Run quorate status on node ${node}.`,
    );
  const { reports } = vmLoop.cluster;
  const older = hostsWithout("disk-holds", otherNodes(), reports).filter((each) => each in reports);
  if (older.length > 0)
    throw new QuorateError(
      "UNSAFE",
      `Node ${older.join(", node ")} has an older version, which knows no holds.`,
      "Upgrade all hosts first. See: quorate upgrade --help",
    );
  const copies = record.storages.flatMap(
    (storage) => records.replications.get(replicationOfStorage(storage) ?? "")?.copies ?? [],
  );
  const hosts = record.storage === "local" ? [node] : copies.map((copy) => copy.node);
  if (hosts.length > 0 && !hosts.includes(vmLoop.host.config.node))
    throw new QuorateError(
      "USAGE",
      `This host does not have the disks of ${vm}.`,
      `Run it on node ${hosts.join(" or node ")}.`,
    );
}
