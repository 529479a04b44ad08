/** `vm policy`. A VM's policies are in its record, and its rules are in the configuration (ADR 74). */
import {
  isSameJson,
  type NodeId,
  NOTHING_CHANGED,
  type PolicyChange,
  QuorateError,
  quotedForShell,
  type VmCommandOf,
  type VmId,
  type VmMove,
  type VmRules,
} from "@quorate/contracts";
import { type CommandPlan, entryWith, type Issued } from "./plan.ts";
import type { ClusterStatus, VmStatus } from "./status.ts";
import { type CommandView, findManaged, unknownVm } from "./view.ts";

/** What the edit of the configuration would do. */
export interface RulesFacts {
  readonly hasSection: boolean;
  /** The text that each key gets. Null removes the key. */
  readonly changes: Readonly<Record<string, string | null>>;
  readonly before: VmRules | undefined;
  readonly after: VmRules | undefined;
  readonly warnings: readonly string[];
}

export interface PolicyPlan extends CommandPlan {
  readonly change: PolicyChange;
}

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

const MOVE_EFFECTS: Record<VmMove, string> = {
  live: "It is only live-migrated.",
  restart: "It is moved by shutting it down and starting it on the other host.",
  "live-or-restart": "It is live-migrated, and moved by a restart where that fails.",
};

/** `rules` is null if the command sets none. The plan has no writes if the record has these policies already. */
export function planPolicy(
  view: CommandView,
  status: ClusterStatus,
  rules: RulesFacts | null,
  { vm, prio, move, relocateAfterMs, by }: Issued<VmCommandOf<"policy">>,
): PolicyPlan {
  const settings = {
    ...(prio !== undefined && { prio }),
    ...(move !== undefined && { move }),
    ...(relocateAfterMs !== undefined && { relocateAfterMs }),
  };
  const setsPolicies = Object.keys(settings).length > 0;
  const [current, own] = [findManaged(view, vm), status.vms.get(vm)];
  // The configuration may have rules for a VM that does not exist. They can be changed and removed too.
  const isKnown =
    current !== undefined || (!setsPolicies && (own !== undefined || rules?.hasSection === true));
  if (!isKnown) throw unknownVm(vm);
  const { before, after, warnings = [] } = rules ?? {};
  if (own !== undefined && after?.hosts !== undefined && !isSameJson(before?.hosts, after.hosts))
    refuseHostsWithoutDisks(own, after.hosts);
  const previous = current && {
    prio: current.record.prio,
    move: current.record.move ?? "live",
    relocateAfterMs: current.record.relocateAfterMs ?? null,
  };
  const differs = previous !== undefined && !isSameJson(previous, { ...previous, ...settings });
  // The rules are compared and not their text, because the file may name a host that the command gives by its id.
  const changesRules = !isSameJson(before, after);
  const effects = [
    ...(differs ? policyEffects(vm, settings) : []),
    ...(changesRules && rules !== null ? ruleEffects(vm, rules) : []),
  ];
  return {
    effects: effects.length > 0 ? effects : [`${vm} has these settings already.`],
    obstacles: [],
    outcome: setsPolicies ? [`${vm} on node ${current?.node} ${policiesText(settings)}.`] : [],
    notes: rules === null ? [] : [...warnings, ...hostNotes(vm, own, after?.hosts)],
    writes: differs ? [entryWith(view, vm, settings, by)] : [],
    change: {
      isChanged: differs || changesRules,
      node: current?.node ?? null,
      ...(differs && { previous }),
      ...(rules !== null && { rules: { before, after, warnings: [...warnings] } }),
    },
  };
}

function refuseHostsWithoutDisks({ vm, diskHosts }: VmStatus, hosts: readonly NodeId[]): void {
  if (diskHosts.length === 0 || diskHosts.some((node) => hosts.includes(node))) return;
  throw new QuorateError(
    "UNSAFE",
    `The disks of ${vm} are only on node ${diskHosts.join(" and node ")}, so it could start on none of these hosts. ${NOTHING_CHANGED}`,
    "Add a host that has its disks to --hosts.",
  );
}

function policyEffects(vm: VmId, { prio, move, relocateAfterMs }: Policies): string[] {
  return [
    ...(prio === undefined
      ? []
      : [`${vm} gets the priority ${prio}: after a failure, higher ones start first.`]),
    ...(move === undefined ? [] : [MOVE_EFFECTS[move]]),
    ...(relocateAfterMs === undefined ? [] : [`${vm} ${relocateAfterText(relocateAfterMs)}.`]),
  ];
}

function ruleEffects(vm: VmId, { changes }: RulesFacts): string[] {
  const texts = Object.entries(changes).map(([key, text]) => `${key}: ${text ?? "default"}`);
  return [`${vm} gets these rules: ${texts.join("; ")}.`];
}

function hostNotes(vm: VmId, own: VmStatus | undefined, hosts: readonly NodeId[] | undefined): string[] {
  if (own === undefined) return [`Quorate manages no VM ${vm} at present.`];
  const { node, state } = own;
  if (hosts === undefined || node === null || state !== "running" || hosts.includes(node)) return [];
  return [
    `It runs on node ${node}, which is not one of its hosts. To move it: quorate vm move ${quotedForShell(vm)} ${hosts[0]}`,
  ];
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
