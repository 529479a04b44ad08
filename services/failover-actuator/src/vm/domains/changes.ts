/** Carries out the changes of persistent domains that the core orders. */
import {
  assertNever,
  type DomainBaseline,
  type Issuer,
  type NodeId,
  QuorateError,
  RETRY_HINTS,
} from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import {
  type ChangeStep,
  definitionSerial,
  type DomainOutcome,
  desiredOf,
  type Inventory,
  changedMeanwhile,
} from "@quorate/core-vm";
import type { Hypervisor } from "@quorate/host";
import {
  type DiskPresence,
  type DomainReader,
  editToStore,
  hasAllErrorDefaults,
  isAsWritten,
  persistentDefinition,
  type PersistentDomains,
  type QemuImgWrapper,
  unpreparedPart,
  withErrorDefaults,
} from "@quorate/host/resources";
import type { Definer } from "../commands/define.ts";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import type { Definitions } from "../inventory/definitions.ts";
import { stepFailure } from "../step-failure.ts";
import { NO_CATALOG } from "./baselines.ts";
import type { KeptDefinitions } from "./kept-definitions.ts";
import { handBack, type HandBackDeps } from "./plain-domains.ts";
import type { SnapshotSync } from "./snapshot-sync.ts";

export interface ChangeDeps extends HandBackDeps {
  readonly node: NodeId;
  readonly reader: DomainReader;
  readonly hypervisor: Pick<Hypervisor, "renamePersistent" | "setAutostart">;
  readonly persistent: PersistentDomains;
  readonly definer: Pick<Definer, "define">;
  readonly kept: KeptDefinitions;
  readonly snapshots: SnapshotSync;
  readonly inventory: Inventory;
  readonly records: ClusterRecords;
  readonly definitions: Definitions;
  readonly presence: DiskPresence;
  readonly wrapper: Pick<QemuImgWrapper, "overlaysIn" | "forgetOverlays">;
  issuer(command: string): Issuer;
}

type Step<Kind> = ChangeStep & { kind: Kind };

const OUTDATED = { kind: "outdated" } as const;
const FOLLOW_WAIT = { everyMs: 200, limitMs: 2000 };

/** Throws QuorateError. */
export async function changeDomain(deps: ChangeDeps, step: ChangeStep): Promise<DomainOutcome> {
  const seen = "seen" in step ? step.seen : null;
  const xml = seen === null ? null : deps.reader.definitionOf(step.uuid, seen);
  if (xml === undefined) return OUTDATED;
  return (await perform(deps, step, xml)) ?? { kind: "done" };
}

/** `xml` is the text of the step's `seen`. */
async function perform(
  deps: ChangeDeps,
  step: ChangeStep,
  xml: string | null,
): Promise<DomainOutcome | void> {
  const { reader, hypervisor, persistent, definitions, baselines, snapshots } = deps;
  const { vm, uuid } = step;
  const changing = <Result>(change: Promise<Result>) => change.finally(() => reader.invalidate(uuid));
  switch (step.kind) {
    case "rename":
      return await changing(hypervisor.renamePersistent(uuid, vm));
    case "disable-autostart":
      return await changing(hypervisor.setAutostart({ name: vm, uuid }, false));
    case "store-edit":
      return await storeEdit(deps, step, xml ?? "");
    case "keep": {
      const before = baselines.of(step).xml ?? "";
      if (step.ifReverted && (await deps.presence.deletedOverlays(xml ?? "", before)).length > 0) {
        const outcome = await storeEdit(deps, { ...step, kind: "store-edit", ...step.ifReverted }, xml ?? "");
        if (outcome.kind !== "refused") return outcome;
      }
      const path = await deps.kept.keep(vm, xml ?? "", step.as);
      await baselines.update(step, { xml, definition: null });
      return { kind: "kept", path };
    }
    case "define":
      return await changing(define(deps, step, xml));
    case "undefine":
      if (step.storesCatalog) await snapshots.store(step);
      if (!(await reader.hasDefinition(uuid, step.seen))) return OUTDATED;
      await changing(persistent.remove(uuid));
      return await baselines.delete(uuid);
    case "discard-saved-state":
      // The instance may have ended by being saved.
      if (step.onlyIfRunning && (await reader.liveXml(vm)) === undefined) return OUTDATED;
      return await changing(persistent.removeSavedState(uuid));
    case "exchange-catalog": {
      const stored = await definitions.get(step.definition, deps.otherNodes());
      return await snapshots.exchange(step, stored.xml, step.isRunning);
    }
    case "hand-back": {
      if (step.seen !== null && !(await reader.hasDefinition(uuid, step.seen))) return OUTDATED;
      const collision = await changing(handBack(deps, step, xml));
      return collision === null ? undefined : await afterCollision(deps, vm, collision);
    }
    case "update-baseline":
      return await baselines.update(step, step.change);
    case "clear-baseline-catalog":
      return await baselines.update(step, { catalog: NO_CATALOG });
    case "delete-baseline":
      return await baselines.delete(uuid);
    default:
      return assertNever(step);
  }
}

async function storeEdit(deps: ChangeDeps, step: Step<"store-edit">, xml: string): Promise<DomainOutcome> {
  const { node, reader, definer, baselines, issuer } = deps;
  const { vm, basedOn } = step;
  const live = await reader.liveXml(vm);
  const overlays = deps.wrapper.overlaysIn(xml);
  const catalog = () => deps.persistent.catalog(step.uuid);
  const change: Partial<DomainBaseline> = { xml };
  let outcome: DomainOutcome = { kind: "done" };
  try {
    const edited = await editToStore(
      { vm, before: baselines.of(step).xml ?? xml, after: xml, live, overlays, catalog },
      deps.presence,
    );
    if (edited === null) {
      const followed = await poll(() => definitionWithChain(deps, step, xml), FOLLOW_WAIT);
      // The record follows only a VM that runs.
      if (followed === null && (await reader.liveXml(vm)) === undefined) return OUTDATED;
      if (followed !== null && baselines.of(step).definition !== null) change.definition = followed;
    } else {
      if (basedOn === null) throw changedMeanwhile(vm);
      change.definition = null;
      const { obstacles } = await definer.define({
        ...{ xml: edited, prio: null, wanted: null, node, by: issuer("edit"), basedOn },
        committed(entry, stored) {
          change.serial = definitionSerial(entry);
          if (hasAllErrorDefaults(xml) && unpreparedPart(xml, persistentDefinition(stored)) === null)
            change.definition = entry.record.definition;
        },
      });
      if (change.serial !== undefined) outcome = { kind: "committed", obstacles };
    }
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return { kind: "refused", error: stepFailure(error).error };
  }
  deps.wrapper.forgetOverlays(overlays);
  await baselines.update(step, change);
  return outcome;
}

async function afterCollision(
  { kept }: ChangeDeps,
  vm: string,
  { lost }: { lost: string | null },
): Promise<DomainOutcome> {
  return lost === null ? OUTDATED : { kind: "kept", path: await kept.keep(vm, lost, "undone") };
}

/** Returns the stored definition if it has followed the images of `xml`, and no command has replaced it. */
function definitionWithChain(
  deps: ChangeDeps,
  { vm, basedOn }: Step<"store-edit">,
  xml: string,
): string | null {
  const known = deps.definitions.peek(deps.inventory.find(vm)?.record.definition ?? "");
  if (known === undefined || basedOn !== definitionSerial(desiredOf(deps.records.desired, vm))) return null;
  return unpreparedPart(xml, persistentDefinition(known.xml)) === null ? known.digest : null;
}

async function define(
  deps: ChangeDeps,
  step: Step<"define">,
  current: string | null,
): Promise<DomainOutcome> {
  const { reader, persistent, baselines } = deps;
  const { vm, uuid, definition, serial } = step;
  const { xml, parsed } = await deps.definitions.get(definition, deps.otherNodes());
  // The VM has just got another UUID, under which it is defined next.
  if (parsed.uuid !== uuid) return OUTDATED;
  const written = withErrorDefaults(persistentDefinition(deps.storage.host.withBackingImages({ vm, xml })));
  // libvirt 11.3 crashes if a definition replaces the one whose disks a snapshot is changing.
  if (step.seen !== null && (await reader.liveXml(vm)) !== undefined && (await persistent.hasJob(uuid)))
    throw new QuorateError("MACHINE_BUSY", `libvirt is busy with ${vm}.`, RETRY_HINTS.sameHost);
  if (step.seen !== null && !(await reader.hasDefinition(uuid, step.seen))) return OUTDATED;
  const baseline = baselines.of(step);
  await baselines.update(step, { xml: null });
  const result = await persistent.replace(uuid, current, written).catch(async (error: unknown) => {
    if (error instanceof QuorateError && error.code !== "HYPERVISOR_DOWN")
      await baselines.update(step, baseline);
    throw error;
  });
  if ("lost" in result) {
    await baselines.update(step, baseline);
    return await afterCollision(deps, vm, result);
  }
  const { after } = result;
  // An edit that has waited for the write is in `after` already.
  const known = step.followsEdit && !isAsWritten(after, written) ? written : after;
  await baselines.update(step, {
    xml: known,
    definition,
    serial,
    isPlain: undefined,
    isToRelease: undefined,
  });
  return { kind: "done" };
}
