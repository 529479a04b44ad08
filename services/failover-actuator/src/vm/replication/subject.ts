/** What the commands for replicated disks share: the VM that they are about, and their commits. */
import {
  type Issuer,
  MOVE_HOLD_ID,
  type NodeId,
  QuorateError,
  quotedForShell,
  type Replication,
  replicatedStorage,
  type VmId,
  type VmRecord,
} from "@quorate/contracts";
import {
  afterCommand,
  type CommandSubject,
  type StoredRecord,
  refuseHeld,
  unknownVm,
} from "@quorate/core-vm";
import { definitionDigest } from "@quorate/host/resources";
import {
  type BasisDeps,
  basisOf,
  type CommitDeps,
  confirmation,
  recordCommand,
  type ReplicaDeps,
  replicaIfNeeded,
} from "../commands/record-command.ts";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import { type Definitions, type KnownDefinition, settingsOfDefinition } from "../inventory/definitions.ts";
import type { ReplicatedDisks } from "./replicated-disks.ts";

export type SubjectDeps = BasisDeps &
  CommitDeps &
  ReplicaDeps & {
    readonly records: Pick<ClusterRecords, "prepare" | "replications" | "commitReplication">;
    readonly definitions: Pick<Definitions, "get" | "read">;
    readonly replicated: Pick<ReplicatedDisks, "active">;
    otherNodes(): NodeId[];
  };

export interface Subject extends CommandSubject {
  readonly record: VmRecord;
  readonly known: KnownDefinition;
  readonly replication: Replication | undefined;
  /** The VM records of the hosts that have not reported. It has nothing to do with disks. */
  readonly replica: readonly StoredRecord[];
}

/** Reads the cluster's records anew. Throws QuorateError. */
export async function subjectOf(deps: SubjectDeps, vm: VmId): Promise<Subject> {
  await deps.records.prepare();
  const replica = await replicaIfNeeded(deps);
  const { current } = basisOf(deps, vm, replica);
  if (current === undefined || current.record.wanted === "undefined") throw unknownVm(vm);
  const { node, record } = current;
  refuseHeld(record);
  refuseDuringDiskMove(record);
  const known = await deps.definitions.get(record.definition, [node, ...deps.otherNodes()]);
  const replication = deps.replicated.active.find(({ id }) =>
    record.storages.includes(replicatedStorage(id)),
  );
  return { vm, node, record, known, isRunning: record.released === null, replication, replica };
}

export async function changeReplication(
  { records }: { readonly records: Pick<ClusterRecords, "commitReplication"> },
  vm: VmId,
  next: Replication,
): Promise<void> {
  if (!(await records.commitReplication(next))) throw changedMeanwhile(vm);
}

/** Commits a replication's record together with the VM's definition, unless the VM has changed or moved meanwhile. */
export async function commitWithDefinition(
  deps: SubjectDeps,
  { vm, node, known, replica }: Subject,
  by: Issuer | undefined,
  decide: () => { replication: Replication; xml: string },
): Promise<void> {
  const [entry] = await recordCommand(deps, "definition", () => {
    const { stored, desired, current } = basisOf(deps, vm, replica);
    const { replication, xml } = decide();
    const isNext = (deps.records.replications.get(replication.id)?.epoch ?? 0) === replication.epoch - 1;
    const isSame = current?.node === node && current.record.definition === known.digest;
    if (!isNext || !isSame || current.record.wanted === "undefined") throw changedMeanwhile(vm);
    refuseDuringDiskMove(current.record);
    const parsed = deps.definitions.read(xml, `the definition of ${vm}`);
    const settings = settingsOfDefinition({ digest: definitionDigest(xml), xml, parsed });
    const write = { desired: afterCommand(stored, desired, { by: by ?? null, settings }), xml, replication };
    return Promise.resolve([write] as const);
  });
  await confirmation(deps, entry);
}

/** Once the source has handed the disks over, the target may have claimed them unheard, and the source's would be deleted. */
function refuseDuringDiskMove({ vm, started, released }: VmRecord): void {
  if (started?.hold !== MOVE_HOLD_ID && released?.disks === undefined) return;
  const hint = `Try again when that has ended. See: quorate vm show ${quotedForShell(vm)}`;
  throw new QuorateError("MACHINE_BUSY", `${vm} is being moved with its disks.`, hint);
}

function changedMeanwhile(vm: VmId): QuorateError {
  return new QuorateError(
    "MACHINE_BUSY",
    `${vm} or its disks have just changed. Nothing was done.`,
    "Try again.",
  );
}
