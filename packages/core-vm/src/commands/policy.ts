/** The part of `vm policy` that is stored in a VM's record. Its rules are in the configuration (ADR 58). */
import type { VmCommandOf, VmMove } from "@quorate/contracts";
import { type CommandPlan, EMPTY_PLAN, entryWith, type Issued } from "./plan.ts";
import { type CommandView, requireManaged } from "./view.ts";

export interface Policies {
  readonly prio?: number;
  readonly move?: VmMove;
  /** Null restores the cluster's value. */
  readonly relocateAfterMs?: number | null;
}

const MOVE_TEXTS: Record<VmMove, string> = {
  live: "is live-migrated",
  restart: "is shut down and restarted where others are live-migrated",
  "live-or-restart": "is live-migrated, or moved by a restart if that fails",
};

export function planPolicy(
  view: CommandView,
  { vm, prio, move, relocateAfterMs, by }: Issued<VmCommandOf<"policy">>,
): CommandPlan {
  const { node } = requireManaged(view, vm);
  const settings = {
    ...(prio !== undefined && { prio }),
    ...(move !== undefined && { move }),
    ...(relocateAfterMs !== undefined && { relocateAfterMs }),
  };
  const effects = [`${vm} on node ${node} ${policiesText(settings)}.`];
  return { ...EMPTY_PLAN, effects, outcome: effects, writes: [entryWith(view, vm, settings, by)] };
}

/** The predicate of a sentence about the VM. */
export function policiesText({ prio, move, relocateAfterMs }: Policies): string {
  return [
    ...(prio === undefined ? [] : [`has the priority ${prio}`]),
    ...(move === undefined ? [] : [MOVE_TEXTS[move]]),
    ...(relocateAfterMs === undefined ? [] : [relocateAfterText(relocateAfterMs)]),
  ].join(", ");
}

function relocateAfterText(ms: number | null): string {
  if (ms === null) return "waits for a lost host as long as machines.relocate_after says";
  return ms === 0 ? "does not wait for a lost host" : `waits ${ms / 1000} s for a lost host`;
}
