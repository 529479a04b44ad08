/** `quorate vm start --image`: ends a VM's wait for the choice between two images of a disk (ADR 109). */
import type { DiskDoubt, Issuer, VmId } from "@quorate/contracts";
import { entryWith, planImageChoice, type StoredRecord } from "@quorate/core-vm";
import { completeDefinition } from "@quorate/host";
import { withOtherImages } from "@quorate/host/resources";
import { type Definitions, type KnownDefinition, settingsOfDefinition } from "../inventory/definitions.ts";
import type { VmStorage } from "../storage/vm-storage.ts";
import { type PlanDeps, prepareView } from "./commit-plan.ts";
import { recordCommand } from "./record-command.ts";

type ChoiceDeps = PlanDeps & {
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
  const viewNow = await prepareView(deps);
  await recordCommand(deps, "definition", async () => {
    const view = viewNow();
    const { current, switched } = planImageChoice(view, vm, images);
    const known = await definitionWith(deps, current, switched);
    const settings = { ...settingsOfDefinition(known), diskDoubts: undefined, chosenImages: images };
    return [{ desired: entryWith(view, vm, settings, by ?? null), xml: known.xml }];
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
