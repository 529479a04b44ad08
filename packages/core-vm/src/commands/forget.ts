/** `vm forget`. */
import { quotedForShell, someNames, type VmCommandOf } from "@quorate/contracts";
import { type CommandPlan, type ConfiguredVm, EMPTY_PLAN, entryWith, type Issued } from "./plan.ts";
import { type ClusterStatus, FORCED_OFF, refuseForceOnOlderHosts, statusesOf } from "./status.ts";
import { type CommandView, findManaged, requireManaged } from "./view.ts";

export interface ForgetPlan extends CommandPlan {
  /** The VM's section is removed from the configuration after the commit. */
  readonly removesRules: boolean;
}

/**
 * The VM's section goes with it, because its probe could get the next VM of that name restarted. Groups and the `after` of
 * other VMs are those VMs' rules too, so they stay. For a name that has only a section, the plan removes just that, which
 * also completes a command that was interrupted.
 */
export function planForget(
  view: CommandView,
  status: ClusterStatus,
  { hasSection, isInGroups, dependents }: ConfiguredVm,
  { vm, force = false, by }: Issued<VmCommandOf<"forget">>,
): ForgetPlan {
  const notes = [
    hasSection && "Its rules are removed from the configuration.",
    dependents.length > 0 &&
      `It stays in the start order of ${someNames(dependents)}, but is not waited for.`,
    isInGroups && "It stays in its groups. See: quorate group list",
  ].filter((note) => note !== false);
  if (hasSection && findManaged(view, vm) === undefined) {
    const effects = [`Quorate manages no VM ${vm}.`];
    return { ...EMPTY_PLAN, effects, outcome: effects, notes, removesRules: true };
  }
  const { node } = requireManaged(view, vm);
  if (force) refuseForceOnOlderHosts(statusesOf(status, [vm]));
  const { state, keptCopiesNotes = [] } = status.vms.get(vm) ?? {};
  const isOff = state === "stopped";
  const shutdown = [
    `${vm} will be shut down, and Quorate will forget its definition. Its disks are kept.`,
    `To leave it running and hand it back to libvirt instead: quorate vm release ${quotedForShell(vm)}`,
    ...(force ? [FORCED_OFF] : []),
  ];
  const what = isOff ? `has forgotten ${vm}` : `will shut down ${vm} on node ${node} and forget it`;
  return {
    effects: [
      ...(isOff ? [`Quorate will forget the definition of ${vm}. Its disks are kept.`] : shutdown),
      ...keptCopiesNotes,
    ],
    obstacles: [],
    outcome: [`Quorate ${what}. Its disks are kept.`, ...keptCopiesNotes],
    notes,
    writes: [entryWith(view, vm, { wanted: "undefined" }, by)],
    removesRules: hasSection,
  };
}
