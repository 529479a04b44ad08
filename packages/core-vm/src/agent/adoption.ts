/** Gives a running domain its first record, also under the name of an earlier VM (ADR 116). */
import {
  comparePlacements,
  compareRecords,
  type PlacementName,
  UNGATED_PROCESS_NOTE,
  type VmOrder,
  type VmRecord,
} from "@quorate/contracts";
import { FIRST_PLACEMENT, isGivenUp } from "../placement.ts";
import { factsFor, type VmContext, type VmHostState } from "./state.ts";
import { adoptDomain } from "./unmanaged.ts";

/** Describes an adopted instance for its record. It is not gated until it is live-migrated or restarted. */
export function startedByLibvirt(
  definition: string,
  given: readonly string[] = [UNGATED_PROCESS_NOTE],
): NonNullable<VmRecord["started"]> {
  return { definition, gated: false, given: [...given] };
}

/**
 * Returns a placement that outranks the earlier VM's, and that no master gives to this name. A master uses the next number
 * at the latest for the assignment that carries the earlier placement, so all its later ones are higher.
 */
export function placementOfAdoption(earlier: VmRecord | null): PlacementName {
  if (earlier === null) return FIRST_PLACEMENT;
  return { term: earlier.placement.term, number: earlier.placement.number + 1 };
}

/** Does nothing if the earlier VM has not ended, or if this host has a newer record than `earlier`. */
export function adoptAsSuccessor(
  context: VmContext,
  adopted: Omit<VmRecord, "placement" | "revision" | "released">,
  earlier: VmRecord,
): void {
  const { state } = context;
  const facts = factsFor(state, adopted.vm);
  const { record, instance } = facts;
  if (!isGivenUp(earlier) || instance !== null) return;
  if (record !== null && (record.released === null || compareRecords(record, earlier) > 0)) return;
  const placement = placementOfAdoption(earlier);
  if (!adoptDomain(context, adopted.vm, placement)) return;
  facts.record = { ...adopted, applied: earlier.applied, placement, revision: 1, released: null };
  Object.assign(facts, { wasOut: state.grant?.out === true, isNewSuccessor: true, confirmed: null });
  delete state.orders[adopted.vm];
}

/**
 * Whether the order may be meant for the earlier VM, because the master has not seen the new record yet. Ignoring it is
 * safe, since no master starts a VM while a member reports an instance of it.
 */
export function isForPredecessor(state: VmHostState, order: VmOrder): boolean {
  const { isNewSuccessor, wasOut, record } = factsFor(state, order.vm);
  if (isNewSuccessor !== true || wasOut || record?.released !== null) return false;
  return order.kind === "destroy" || comparePlacements(order.placement, record.placement) !== 0;
}
