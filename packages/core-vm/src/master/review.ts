import { sortedValues } from "@quorate/core-step";
import { isIn, type RelocatorContext } from "./state.ts";
import { reviewLeaving } from "./states/leaving.ts";
import { reviewMigrating } from "./states/migrating.ts";
import { reviewPlaced } from "./states/placed.ts";

/**
 * Passes each VM that has an owner to the handler of its state, which follows the hosts' reports. The VMs without an
 * owner are left to `placeAll`, because they compete for capacity and must be planned together.
 */
export function reviewAll(context: RelocatorContext): void {
  for (const entry of sortedValues(context.masterState.table)) {
    if (isIn(entry, "placed")) reviewPlaced(context, entry);
    else if (isIn(entry, "migrating")) reviewMigrating(context, entry);
    else if (isIn(entry, "restarting", "stopping-with-host", "stranded")) reviewLeaving(context, entry);
  }
}
