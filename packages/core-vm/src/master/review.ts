import { knownVms } from "./queries.ts";
import { entryNamed } from "./readiness.ts";
import type { EntryIn, RelocatorContext } from "./state.ts";
import { reviewLeaving } from "./states/leaving.ts";
import { reviewMigrating } from "./states/migrating.ts";
import { reviewPlaced } from "./states/placed.ts";
import type { VmStateName } from "./vm-state.ts";

type Handler<Name extends VmStateName> = (context: RelocatorContext, entry: EntryIn<Name>) => void;

/**
 * The handler of each state, which follows the hosts' reports. The VMs without an owner have none. They are left to
 * `placeAll`, because they compete for capacity and must be planned together.
 */
const HANDLERS: { [Name in VmStateName]: Handler<Name> | null } = {
  unplaced: null,
  placed: reviewPlaced,
  migrating: reviewMigrating,
  restarting: reviewLeaving,
  "stopping-with-host": reviewLeaving,
  stranded: reviewLeaving,
  "between-hosts": null,
};

function review<Name extends VmStateName>(context: RelocatorContext, entry: EntryIn<Name>, name: Name): void {
  HANDLERS[name]?.(context, entry);
}

export function reviewAll(context: RelocatorContext): void {
  for (const vm of knownVms(context)) {
    const entry = entryNamed(context, vm);
    if (entry !== undefined) review(context, entry, entry.state.name);
  }
}
