/** What all states with an owner share: watching the owner's report for the end of the placement. */
import { waitsUntil } from "@quorate/core-step";
import { samePlacement } from "../../placement.ts";
import { lacksDisk } from "../place.ts";
import { instanceAt, isFenced, isSameInstance, newestRecord, recordAt, reportOf } from "../queries.ts";
import { endsOf, setEnds } from "../restart-limit.ts";
import type { OwnedEntry, RelocatorContext } from "../state.ts";

/** A host that neither starts a VM nor reports a failure within this time loses the placement. */
const START_LIMIT_US = 60_000_000;
/** A VM's failure history is cleared once it is running this long after its placement. */
const FAILURES_RESET_US = 60_000_000;

export interface PlacementEnd {
  why: string;
  /** The code of the failure that the owner reported, if any. */
  code?: string | undefined;
}

/**
 * Returns why the VM's placement has ended, or null while it lasts. It also clears the VM's failure history when that
 * is due.
 */
export function watchPlacement(context: RelocatorContext, entry: OwnedEntry): PlacementEnd | null {
  const { vm, placement } = entry;
  const { owner } = entry.state;
  const report = reportOf(context, owner);
  // Silence is neither a refusal nor an end. The VMs of a fenced host are left to `placeAll`.
  if (report === null || isFenced(context, owner)) return null;
  const instance = instanceAt(context, owner, vm);
  if (isSameInstance(instance, placement)) {
    const hasHistory = entry.failures > 0 || entry.tries.length > 0 || endsOf(context, entry) > 0;
    const runs = instance.confirmed && instance.state === "running";
    const watchedFromUs = Math.max(entry.givenAtUs, context.masterState.sinceUs);
    if (hasHistory && runs && !waitsUntil(context, watchedFromUs + FAILURES_RESET_US)) {
      entry.failures = 0;
      entry.tries = [];
      setEnds(context, entry, 0);
    }
    return null;
  }
  if (instance !== null) return null;
  const record = recordAt(context, owner, vm);
  const isClaimed = record !== null && samePlacement(record.placement, placement);
  // Without a stored release the next start also waits until the owner has accepted the withdrawal of its order.
  const isUnsaved = report.unsavedReleases?.includes(vm) === true;
  if (isClaimed && (record.released !== null || isUnsaved)) {
    const failure = report.failures.find((each) => each.vm === vm);
    // An ordered stop shows that an administrator is at work, and resets the count of unexpected ends.
    if (newestRecord(context, vm)?.record.wanted !== "running") setEnds(context, entry, 0);
    const disk = isUnsaved ? " The disk of that host is not writable." : "";
    return { why: (failure?.message ?? "It ended.") + disk, code: failure?.code };
  }
  if (!isClaimed && hasAcceptedStop(context, entry)) return { why: "It was stopped before its start." };
  // The target of a move with disks claims the VM only with the instance that has migrated there.
  if (!isClaimed && newestRecord(context, vm)?.record.released?.disks?.to === owner)
    return { why: "It ended there at the end of its move." };
  // No other host could take a VM with a local disk, and this one may still store the claim.
  const isLocal = newestRecord(context, vm)?.record.storage === "local";
  if (!isLocal && !isClaimed && lacksDisk(context, owner))
    return { why: "The disk of that host is not writable." };
  const since = Math.max(entry.givenAtUs, entry.notBeforeUs, context.masterState.sinceUs);
  return waitsUntil(context, since + START_LIMIT_US) ? null : { why: "It was not started in time." };
}

/** A host that gets this order before it has claimed the placement has nothing to release. */
function hasAcceptedStop(
  context: RelocatorContext,
  { vm, placement, state: { owner } }: OwnedEntry,
): boolean {
  const sent = context.masterState.lastSent[owner];
  if (sent === undefined || (reportOf(context, owner)?.adopted.number ?? 0) < sent.number) return false;
  return sent.body.orders.some(
    (order) => order.vm === vm && order.kind === "stop" && samePlacement(order.placement, placement),
  );
}
