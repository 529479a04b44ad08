/** Gathers the facts for `vm move --with-disks` from the two hosts (ADR 117). */
import { createdPaths, type DiskMove, FILE_SURVEY_LIMIT_MS } from "@quorate/contracts";
import {
  type DiskMoveRequest,
  outcomeOnNfs,
  pathsToAsk,
  planDiskMove,
  refuseLackingTarget,
  refuseUnsavedFirmware,
} from "@quorate/core-vm";
import { definitionDigest, requirementsOf, withMovedFiles } from "@quorate/host/resources";
import type { Bus } from "@quorate/runtime";
import type { FirmwareSync } from "../firmware/firmware-sync.ts";
import { type Definitions, relocatabilityOf, storagesOf } from "../inventory/definitions.ts";
import type { OfferWatch } from "../offers/offer-watch.ts";

const SERVICE = "failover-actuator";

export interface DiskPlanDeps {
  readonly definitions: Pick<Definitions, "get" | "read">;
  readonly firmware: Pick<FirmwareSync, "ofDigest" | "isFailing">;
  readonly offers: Pick<OfferWatch, "summaryFor">;
}

/** It changes nothing on any host. Throws QuorateError. */
export async function planDisks(
  bus: Bus,
  { definitions, offers, firmware }: DiskPlanDeps,
  request: DiskMoveRequest,
): Promise<{ disks: DiskMove; effects: string[] }> {
  const { vm, from, to, isStopped } = request;
  const source = await bus.request(SERVICE, "machine-source-files", from, { vm }, FILE_SURVEY_LIMIT_MS);
  if (isStopped === true)
    refuseUnsavedFirmware(vm, from, firmware.isFailing(firmware.ofDigest(source.definition)?.uuid ?? ""));
  const paths = pathsToAsk(source.files, request);
  const { places } = await bus.request(SERVICE, "machine-target-places", to, { paths }, FILE_SURVEY_LIMIT_MS);
  const { files, effects, isOntoNfs } = planDiskMove(source.files, places, request);
  const { xml } = await definitions.get(source.definition, [from]);
  const unmarked = withMovedFiles(xml, files);
  const exports = isOntoNfs
    ? await bus.request(SERVICE, "machine-target-exports", to, { xml: unmarked }, FILE_SURVEY_LIMIT_MS)
    : undefined;
  const moved = withMovedFiles(xml, { ...files, nfs: exports });
  const parsed = definitions.read(moved, vm);
  const needs = [...requirementsOf(moved)].filter(
    ([, { kind, name }]) => kind !== "file" || !createdPaths(files).includes(name),
  );
  refuseLackingTarget(
    (await offers.summaryFor(moved, new Map(needs), { vm, home: to, runsOn: from })).lacking,
    request,
  );
  const definition = { from: source.definition, to: definitionDigest(moved) };
  const disks = { ...files, definition, storages: storagesOf(parsed), ...(isStopped && { isStopped }) };
  if (exports === undefined) return { disks, effects };
  const { gated, hostNetworks } = relocatabilityOf(parsed);
  const isFenced = (target: string) =>
    parsed.disks.find((disk) => disk.target === target)?.storage?.kind === "nfs";
  const outcome = outcomeOnNfs(request, {
    isFenced: files.images.every(({ target }) => isFenced(target)),
    warnings: exports.warnings,
    obstacles: parsed.obstacles,
    hasHostNetworks: hostNetworks !== undefined,
  });
  return { disks: { ...disks, nfs: { marks: exports.marks, gated } }, effects: [...effects, outcome] };
}
