/** `quorate vm start --image`: ends a VM's wait for the choice between two images of a disk (ADR 109). */
import {
  type DiskDoubt,
  type Issuer,
  QuorateError,
  quotedForShell,
  switchedBy,
  type VmId,
} from "@quorate/contracts";
import { afterCommand, type StoredRecord, unknownVm, isShuttingDown } from "@quorate/core-vm";
import { completeDefinition } from "@quorate/host";
import { withOtherImages } from "@quorate/host/resources";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import { type Definitions, type KnownDefinition, settingsOfDefinition } from "../inventory/definitions.ts";
import type { VmStorage } from "../storage/vm-storage.ts";
import {
  type BasisDeps,
  basisOf,
  type CommitDeps,
  recordCommand,
  type ReplicaDeps,
  replicaIfNeeded,
} from "./record-command.ts";

type ChoiceDeps = BasisDeps &
  ReplicaDeps &
  CommitDeps & {
    readonly records: Pick<ClusterRecords, "prepare">;
    readonly definitions: Pick<Definitions, "get" | "add" | "withConfig">;
    readonly storage: Pick<VmStorage, "recognise">;
  };

interface Choice {
  readonly vm: VmId;
  readonly images: string[];
  readonly by?: Issuer | undefined;
}

/** Throws QuorateError. */
export async function chooseImages(deps: ChoiceDeps, { vm, images, by }: Choice) {
  await deps.records.prepare();
  const replica = await replicaIfNeeded(deps);
  await recordCommand(deps, "definition", async () => {
    const { stored, desired: before, current } = basisOf(deps, vm, replica);
    if (current === undefined || current.record.wanted === "undefined") throw unknownVm(vm);
    const switched = switchedBy(current.record, images);
    if (isShuttingDown(deps.vmLoop.cluster, current)) {
      const message = `${vm} is still on node ${current.node}, which follows its disks. Nothing was changed.`;
      throw new QuorateError("MACHINE_BUSY", message, `See: quorate vm show ${quotedForShell(vm)}`);
    }
    const known = await definitionWith(deps, current, switched);
    const settings = { ...settingsOfDefinition(known), diskDoubts: undefined, chosenImages: images };
    return [{ desired: afterCommand(stored, before, { by: by ?? null, settings }), xml: known.xml }];
  });
  return {};
}

async function definitionWith(
  { definitions, storage }: ChoiceDeps,
  { node, record }: StoredRecord,
  switched: readonly DiskDoubt[],
): Promise<KnownDefinition> {
  const known = await definitions.get(record.definition, [node]);
  if (switched.length === 0) return known;
  const uuidOf = () => Promise.resolve(known.parsed.uuid);
  const complete = await completeDefinition(withOtherImages(known.xml, switched), "the definition", uuidOf);
  const { xml } = await storage.recognise(complete, { before: known.xml, marksOnly: true });
  return await definitions.add(definitions.withConfig(xml));
}
