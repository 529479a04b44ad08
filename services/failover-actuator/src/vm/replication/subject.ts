/** What the commands for replicated disks share: the VM that they are about, and their commits. */
import {
  type Issuer,
  type NodeId,
  QuorateError,
  type Replication,
  replicatedStorage,
  type VmId,
  type VmRecord,
} from "@quorate/contracts";
import { afterCommand, type StoredRecord } from "@quorate/core-vm";
import { unknownVm } from "../commands/desired-state.ts";
import {
  basisOf,
  confirmation,
  recordCommand,
  replicaIfNeeded,
  requireRecords,
} from "../commands/record-command.ts";
import type { VmComponents } from "../components.ts";
import { type KnownDefinition, settingsOfDefinition } from "../inventory/definitions.ts";
import { definitionDigest } from "../inventory/record-store.ts";

export interface Subject {
  readonly vm: VmId;
  /** The host that runs the VM, or last did. */
  readonly node: NodeId;
  readonly record: VmRecord;
  readonly known: KnownDefinition;
  readonly isRunning: boolean;
  readonly replication: Replication | undefined;
  readonly replica: readonly StoredRecord[];
}

/** Reads the cluster's records anew. Throws QuorateError. */
export async function subjectOf(components: VmComponents, vm: VmId): Promise<Subject> {
  requireRecords(await components.records.prepare());
  const replica = await replicaIfNeeded(components);
  const { current } = basisOf(components, vm, replica);
  if (current === undefined || current.record.wanted === "undefined") throw unknownVm(vm);
  const { node, record } = current;
  const known = await components.definitions.get(record.definition, [node, ...components.otherNodes()]);
  const replication = components.replicated.active.find(({ id }) =>
    record.storages.includes(replicatedStorage(id)),
  );
  return { vm, node, record, known, isRunning: record.released === null, replication, replica };
}

export async function changeReplication(
  { records }: VmComponents,
  vm: VmId,
  next: Replication,
): Promise<void> {
  if (!(await records.commitReplication(next))) throw changedMeanwhile(vm);
}

/** Commits a replication's record together with the VM's definition, unless the VM has changed or moved meanwhile. */
export async function commitWithDefinition(
  components: VmComponents,
  { vm, node, known, replica }: Subject,
  by: Issuer | undefined,
  decide: () => { replication: Replication; xml: string },
): Promise<void> {
  const [entry] = await recordCommand(components, "definition", () => {
    const { stored, desired, current } = basisOf(components, vm, replica);
    const { replication, xml } = decide();
    const isNext =
      (components.records.replications.get(replication.id)?.epoch ?? 0) === replication.epoch - 1;
    const isSame = current?.node === node && current.record.definition === known.digest;
    if (!isNext || !isSame || current.record.wanted === "undefined") throw changedMeanwhile(vm);
    const parsed = components.definitions.read(xml, `the definition of ${vm}`);
    const settings = settingsOfDefinition({ digest: definitionDigest(xml), xml, parsed });
    const write = { desired: afterCommand(stored, desired, { by: by ?? null, settings }), xml, replication };
    return Promise.resolve([write] as const);
  });
  await confirmation(components, entry);
}

function changedMeanwhile(vm: VmId): QuorateError {
  return new QuorateError(
    "MACHINE_BUSY",
    `${vm} or its disks have just changed. Nothing was done.`,
    "Try again.",
  );
}
