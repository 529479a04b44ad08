/** Completes the XML that an operator has supplied, and writes it to disk for a command that may still be refused. */
import { randomUUID } from "node:crypto";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import {
  lostParts,
  type NodeId,
  printable,
  QuorateError,
  runningDefinition,
  type VmRecord,
} from "@quorate/contracts";
import { serialQueue } from "@quorate/contracts/jobs";
import { desiredOf, outdatedDiskWarnings, type VmsLoop } from "@quorate/core-vm";
import {
  completeDefinition,
  type Hypervisor,
  keepSnapshots,
  restoreDisks,
  type VmDefinition,
} from "@quorate/host";
import { type DiskPresence, resolveDefinition, restoreBootFiles } from "@quorate/host/resources";
import { type PortMarksDeps, withGatedPorts } from "../gates/port-marks.ts";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import type { Definitions, StagedDefinition } from "../inventory/definitions.ts";
import { formerImageWarnings } from "../inventory/former-images.ts";
import type { VmStorage } from "../storage/vm-storage.ts";
import { partsOf } from "./export.ts";
import { type BasisDeps, basisOf } from "./record-command.ts";

export type StageDeps = BasisDeps &
  PortMarksDeps & {
    readonly vmLoop: Pick<VmsLoop, "host">;
    readonly records: Pick<ClusterRecords, "replications">;
    readonly definitions: Pick<Definitions, "read" | "withConfig" | "stage" | "find" | "get">;
    readonly hypervisor: Pick<Hypervisor, "resources">;
    readonly storage: Pick<VmStorage, "recognise">;
    readonly presence: Pick<DiskPresence, "keepExistingSnapshots">;
    readonly otherNodes: () => NodeId[];
  };

export interface Staged extends StagedDefinition {
  /** The digest of the VM's definition from which this one took its UUID and snapshots. */
  readonly completedBy: string | undefined;
  /** What the VM's storage still needs. */
  readonly warnings: readonly string[];
  /** Those of the warnings that name a disk with old data. */
  readonly outdated: readonly string[];
}

/** Returns a function that stages definitions. They are parsed one at a time, and their disk writes overlap. */
export function definitionStager(
  deps: StageDeps,
): (xml: string, isRunning: boolean, isEdit?: boolean) => Promise<Staged> {
  const enqueue = serialQueue();
  return async (given, isRunning, isEdit = false) => {
    const before = deps.records.desired;
    const { xml, parsed, warnings, outdated } = await enqueue(() => complete(deps, given, isRunning, isEdit));
    // If the record changed during the completion, the empty digest forces another completion.
    const isSame = desiredOf(before, parsed.name) === desiredOf(deps.records.desired, parsed.name);
    const completedBy = isSame ? knownRecord(deps, parsed.name)?.definition : "";
    return { ...(await deps.definitions.stage(xml, parsed)), completedBy, warnings, outdated };
  };
}

async function complete(deps: StageDeps, given: string, isRunning: boolean, isEdit: boolean) {
  const { definitions, hypervisor, storage, records } = deps;
  // Parsing blocks the event loop, which also renews the leases, so it yields before each definition.
  await yieldToEventLoop();
  // `virsh dumpxml` of a running VM has the paths of that instance.
  const resolved = await resolveDefinition(restoreDisks(given), "the definition", hypervisor.resources);
  const marked = await withGatedPorts(resolved, deps, isRunning);
  const completed = await completeDefinition(marked, "the definition", (name) => uuidOf(deps, name));
  const first = definitions.read(completed, "the definition");
  const current = await currentDefinition(deps, first.name);
  // The new definition's file may predate the VM's snapshot overlays. An edit comes from the host that sees them.
  const keep = async (before: string) =>
    isEdit ? await deps.presence.keepExistingSnapshots(completed, before) : keepSnapshots(completed, before);
  const layered = (current === null ? null : await keep(current)) ?? completed;
  const followed = current === null ? layered : restoreBootFiles(layered, current);
  // Nobody reads the warnings for an edit, and finding them opens the images.
  const recognised = await storage.recognise(followed, { before: current ?? "", marksOnly: isEdit });
  const xml = definitions.withConfig(recognised.xml);
  const parsed = xml === completed ? first : definitions.read(xml, "the definition");
  const added = parsed.disks.flatMap(({ source }) => (current?.includes(source) === true ? [] : source));
  const outdated = [
    ...outdatedDiskWarnings(records.replications.values(), added),
    ...(await formerImagesIn(deps, parsed)),
  ];
  return { xml, parsed, warnings: [...recognised.warnings, ...outdated], outdated };
}

async function formerImagesIn(deps: StageDeps, { name, disks }: VmDefinition): Promise<string[]> {
  const record = knownRecord(deps, name);
  if (record?.formerImages === undefined || record.wanted === "undefined") return [];
  // XML that replaces a lost definition is checked too.
  const current = await deps.definitions.get(record.definition, deps.otherNodes()).catch(() => null);
  return formerImageWarnings(record.formerImages, current?.parsed.disks ?? [], disks);
}

/** Lists the UUID and the written disks that the VM has and the new definition lacks. */
export async function replacedParts(deps: StageDeps, parsed: VmDefinition): Promise<string[]> {
  const record = knownRecord(deps, parsed.name);
  // A lost definition has no text to compare with.
  if (record === null || (await currentDefinition(deps, parsed.name)) === null) return [];
  const { parsed: before } = await deps.definitions.find(record.definition, deps.otherNodes());
  return before === null ? [] : lostParts(partsOf(before), partsOf(parsed)).map(printable);
}

/** The record that a new definition of this name changes. */
export function knownRecord(deps: BasisDeps, vm: string): VmRecord | null {
  return basisOf(deps, vm, []).current?.record ?? null;
}

/** Returns the UUID for a definition that has none: the VM's current UUID, or a random one for a new VM. */
async function uuidOf(deps: StageDeps, vm: string): Promise<string> {
  const record = knownRecord(deps, vm);
  if (record === null || record.wanted === "undefined") return randomUUID();
  const known = await deps.definitions.find(record.definition, deps.otherNodes());
  if (known.parsed !== null) return known.parsed.uuid;
  return (await deps.definitions.get(runningDefinition(record), deps.otherNodes())).parsed.uuid;
}

/**
 * Returns the XML that a new definition replaces, or null if there is none.
 * The VM's snapshot overlays are taken from that XML, because a record names only those that are local to a host.
 */
async function currentDefinition(deps: StageDeps, vm: string): Promise<string | null> {
  const record = knownRecord(deps, vm);
  if (record === null || record.wanted === "undefined") return null;
  try {
    return (await deps.definitions.find(record.definition, deps.otherNodes())).xml;
  } catch (error) {
    // A definition that no host has any more is replaced by the new one, unless the record shows a snapshot overlay.
    const isLost = error instanceof QuorateError && error.code === "DEFINITION_MISSING";
    if (!isLost || (record.snapshot ?? null) !== null) throw error;
    return null;
  }
}
