/** Lets a VM start elsewhere although this host's disk does not take the release of its placement (ADR 108). */
import { isSameJson, type VmRecord } from "@quorate/contracts";
import { hasFailed, waitsUntil } from "@quorate/core-step";
import { samePlacement } from "../placement.ts";
import type { VmFacts } from "./facts.ts";
import type { VmContext } from "./state.ts";

/** A write that takes longer counts as failed. */
const HUNG_AFTER_US = 10_000_000;

export function noteUnsavedRelease(context: VmContext, facts: VmFacts): void {
  const { record, saved } = facts;
  if (saved?.released !== null || record?.released?.to !== null) return;
  if (!samePlacement(record.placement, saved.placement) || !isSaveStuck(context)) return;
  if (!hasUnsavedChange(context, record, saved)) facts.releasedUnsaved = record.placement;
}

function isSaveStuck(context: VmContext): boolean {
  if (hasFailed(context.state, "records", "save-records")) return true;
  const operation = context.state.operations["records"];
  return operation !== undefined && !waitsUntil(context, operation.startedAtUs + HUNG_AFTER_US);
}

/** Whether the record has a change that only this host knows, and that the next start must not miss. */
function hasUnsavedChange({ state }: VmContext, record: VmRecord, saved: VmRecord): boolean {
  // The guest may have written to images that the saved definition lacks.
  if (record.definition !== saved.definition) return true;
  // The check for stale images (ADR 109) goes by these.
  if (record.diskDoubts !== undefined && !isSameJson(record.diskDoubts, saved.diskDoubts)) return true;
  if (!isSameJson(record.overlayDirectories ?? [], saved.overlayDirectories ?? [])) return true;
  // The next incarnation would open the gates without a lease.
  if (saved.unprotected !== undefined) return true;
  if (record.onlyByTool === true) return true;
  // A stop that the master has not ordered may be the guest's own, and then the VM is to stay off.
  return record.wanted !== "running" && state.orders[record.vm]?.order.kind !== "stop";
}

/** Whether nothing is left of the placement in the saved record, although that does not say so. */
export function isReleasedUnsaved({ releasedUnsaved, record, saved }: VmFacts): boolean {
  if (saved?.released !== null || !samePlacement(releasedUnsaved, saved.placement)) return false;
  return record?.released !== null || !samePlacement(record.placement, saved.placement);
}
