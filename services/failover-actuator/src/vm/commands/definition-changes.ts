import { type DefinitionChange, type NodeId, QuorateError, type VmId } from "@quorate/contracts";
import { isDone, settingsAfter, type StoredRecord } from "@quorate/core-vm";
import { isSameDefinition } from "@quorate/host";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import type { Definitions, KnownDefinition } from "../inventory/definitions.ts";
import type { DefinitionCommand } from "./cluster-define.ts";
import { type BasisDeps, basisOf } from "./record-command.ts";

export interface ChangesDeps extends BasisDeps {
  readonly records: Pick<ClusterRecords, "desired" | "hasDefinition">;
  readonly definitions: Pick<Definitions, "find">;
  readonly otherNodes: () => NodeId[];
}

export interface DefinitionContext {
  /** The domains that this host's libvirt starts at boot. */
  readonly autostarting: readonly string[];
  readonly replica: readonly StoredRecord[];
}

/** Lists what a `vm define` would change. If the list is empty, the command must write nothing. */
export async function changesOf(
  deps: ChangesDeps,
  { prio, wanted, basedOn }: DefinitionCommand,
  known: KnownDefinition,
  context: DefinitionContext,
): Promise<DefinitionChange[]> {
  const { name: vm } = known.parsed;
  const record = commandedRecord(deps, vm, context);
  if (record === null || record.wanted === "undefined") return ["new"];
  // Defining a VM again is the remedy for a lost text, so the records must get it even if its digest is known.
  const isStored = deps.records.hasDefinition(vm, record.definition);
  const acceptsNoFailover = basedOn === undefined && record.failoverEnded === true && !record.gated;
  const isSame = isStored && !acceptsNoFailover && (await hasSameText(deps, record.definition, known));
  return [
    ...(isSame ? [] : (["definition"] as const)),
    ...(prio === null || prio === record.prio ? [] : (["prio"] as const)),
    ...(wanted === null || wanted === record.wanted ? [] : (["wanted"] as const)),
    ...(context.autostarting.includes(vm) ? (["autostart"] as const) : []),
  ];
}

/** The VM's record as it will be once its host has carried out all commands. */
function commandedRecord(deps: ChangesDeps, vm: VmId, { replica }: DefinitionContext) {
  const { stored, desired, current } = basisOf(deps, vm, replica);
  if (current === undefined) return null;
  if (desired === undefined || isDone(stored, desired)) return current.record;
  return { ...current.record, ...settingsAfter(stored?.record.applied, desired) };
}

async function hasSameText(deps: ChangesDeps, digest: string, known: KnownDefinition) {
  if (digest === known.digest) return true;
  try {
    return isSameDefinition((await deps.definitions.find(digest, deps.otherNodes())).xml, known.xml);
  } catch (error) {
    // A definition that is lost or damaged is replaced.
    if (error instanceof QuorateError) return false;
    throw error;
  }
}
