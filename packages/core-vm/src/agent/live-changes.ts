import { isSameJson, type PlacementName, type VmId, type VmRecord } from "@quorate/contracts";
import type { VmContext } from "./state.ts";
import { isGated, samePlacement } from "../placement.ts";

/** A VM that was changed outside Quorate while it was running. */
export interface RunningVm {
  vm: VmId;
  /** The definitions in the record that the running VM was compared with. */
  seen: { definition: string; started: string | null };
  /** The record's new values: `next` describes the next start, and `started` the running instance. */
  next: Pick<
    VmRecord,
    | "definition"
    | "storage"
    | "gated"
    | "fencedByStorage"
    | "storages"
    | "snapshot"
    | "diskDoubts"
    | "overlayDirectories"
    | "formerImages"
  >;
  started: NonNullable<VmRecord["started"]>;
  /** The placement of the compared instance, if its record has `onlyByTool`. */
  toolStart?: PlacementName;
}

/**
 * Updates the record to match the running VM. It is then stored, and spreads with the next report. If the guest now
 * writes to a file on this host only, no other host may start the VM, and it is restarted here from that file.
 */
export function followRunning(context: VmContext, { vm, seen, next, started, toolStart }: RunningVm): void {
  const facts = context.state.vms[vm];
  const record = facts?.record ?? null;
  if (facts === undefined || record === null || record.released !== null) return;
  // The comparison is outdated if the VM was redefined, ended or given away meanwhile. It will be repeated.
  if (record.definition !== seen.definition || (record.started?.definition ?? null) !== seen.started) return;
  if (!samePlacement(facts.instance?.placement, record.placement)) return;
  const { memoryBeforeMib } = record.started ?? {};
  const noted = { ...started, ...(memoryBeforeMib !== undefined && { memoryBeforeMib }) };
  facts.record = { ...record, ...next, started: noted, revision: record.revision + 1 };
  // A choice that came too late must not apply to a later doubt.
  delete facts.record.chosenImages;
  if (isGated(record) && !isGated(facts.record)) facts.record.failoverEnded = true;
  if (samePlacement(toolStart, record.placement)) delete facts.record.onlyByTool;
  if (isOnlyNotes(record, facts.record)) return;
  const message = messageOf(record, facts.record);
  context.recordReason("VM_CHANGED", message, { vm, snapshot: next.snapshot ?? null });
}

function isOnlyNotes(before: VmRecord, after: VmRecord): boolean {
  const withoutNotes = ({ started }: VmRecord) => {
    const {
      arrivedWith: _compared,
      ungated: _why,
      unprepared: _disks,
      addedNics: _nics,
      ...rest
    } = started ?? {};
    return rest;
  };
  return before.definition === after.definition && isSameJson(withoutNotes(before), withoutNotes(after));
}

/** A drive is empty too if its medium was missing at the start, so that is not called a change. */
function messageOf(before: VmRecord, after: VmRecord): string {
  const changed = `${after.vm} was changed while running here: ${consequence(before, after)}`;
  const [known, removed] = [before.started?.removed ?? [], after.started?.removed ?? []];
  if (isSameJson(known, removed)) return changed;
  const text =
    removed.length === 0
      ? `${after.vm} has the disks and media of its definition again.`
      : `${after.vm} differs from its definition: ${removed.join("; ")}.`;
  const isAlone =
    before.definition === after.definition &&
    isSameJson(before.started?.given ?? [], after.started?.given ?? []);
  return isAlone ? text : `${changed} ${text}`;
}

function consequence(before: VmRecord, after: VmRecord): string {
  const snapshot = after.snapshot ?? null;
  const given = after.started?.given ?? [];
  if (JSON.stringify(given) !== JSON.stringify(before.started?.given ?? [])) {
    const held =
      after.started?.gated === false && after.gated
        ? " Until it is restarted, Quorate cannot cut it off if its host falls silent."
        : "";
    return given.length === 0
      ? `it has the devices of its definition again${before.started?.gated === false && after.started?.gated === true ? ", and Quorate can cut it off again" : ""}.`
      : `it has ${given.join(", ")} now. That is lost at a restart, unless it is also stored in its definition.${held}`;
  }
  if (snapshot !== null)
    return `it writes to a snapshot file on this host, ${snapshot}. Until the snapshot is merged, the VM cannot be started elsewhere.`;
  if ((before.snapshot ?? null) !== null && after.storage === "shared")
    return "its snapshot was merged, so it can be started elsewhere again.";
  if (after.storage === "local" && before.storage === "shared")
    return "one of its disks is on this host only now, so it cannot be started elsewhere.";
  const size = after.started?.size;
  if (JSON.stringify(size) !== JSON.stringify(before.started?.size)) {
    return size === undefined
      ? "it has the memory and CPUs of its definition again."
      : `it has more memory or CPUs than its definition says (${size.memoryMib} MiB, CPUs: ${size.vcpus}), and they stay reserved until it stops.`;
  }
  const { definition, gated } = before.started ?? before;
  if (definition === after.started?.definition && gated !== after.started.gated) {
    return gated
      ? "Quorate cannot cut it off now if its host falls silent."
      : "Quorate can cut it off again.";
  }
  return "it has other disks now, and will be started with them from now on.";
}
