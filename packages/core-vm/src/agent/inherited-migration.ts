/** Finishes or undoes an outgoing live migration that an earlier incarnation began (ADR 97). */
import { samePlacement } from "../placement.ts";
import type { VmFacts } from "./facts.ts";
import { beginMigration } from "./migration.ts";
import type { InheritedMigration, SeenInstance } from "./operations.ts";
import type { VmContext } from "./state.ts";

/** Returns the instance as it is to count, given what the inspection has seen. */
export function takeInherited(
  context: VmContext,
  facts: VmFacts,
  migration: InheritedMigration,
  seen: SeenInstance | undefined,
): SeenInstance | undefined {
  const { vm, record, instance, migrationTried } = facts;
  const { placement, target, result } = migration;
  const isNew = migrationTried === null;
  if (record === null || !samePlacement(record.placement, placement)) return seen;
  if (instance !== null && !samePlacement(instance.placement, placement)) return seen;
  if (!isNew && (facts.migration === null || !samePlacement(migrationTried, target))) return seen;
  // The earlier incarnation may have stored the release, and not cleaned up yet.
  if (record.released !== null && (result !== "completed" || !samePlacement(record.released.to, target)))
    return seen;
  facts.migrationTried = target;
  facts.sentDisks = migration.disks && { to: migration.to, move: migration.disks };
  if (result === "running") {
    if (isNew) beginMigration(context, facts, migration);
    // The domain is gone a moment before the result is known.
    return { vm, state: "migrating" };
  }
  facts.migration = null;
  if (result === "failed") {
    const message = "the failover-actuator of its host was restarted";
    const hint = "The VM keeps running on its current host. Try again.";
    facts.failure = { vm, placement, move: target, code: "VM_MOVE_CANCELLED", message, hint };
  } else if (seen === undefined) {
    facts.instance = { state: "moved-out", placement, sinceUs: context.nowUs };
    Object.assign(facts, { movedTo: target, destroyed: false });
  }
  return seen;
}
