/** `vm rename`. One commit forgets the old name and defines the new one, so that no interruption leaves both or neither. */
import { QuorateError, quotedForShell, refuseInDoubt, type VmCommandOf, type VmId } from "@quorate/contracts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { afterCreation } from "../desired.ts";
import { lastRunIn } from "../last-run.ts";
import type { DerivedSettings } from "./define.ts";
import { type CommandPlan, type ConfiguredVm, EMPTY_PLAN, entryWith, type Issued } from "./plan.ts";
import { type Comparisons, refuseTaken } from "./taken.ts";
import {
  basisIn,
  type CommandView,
  findManaged,
  isShuttingDown,
  requireManaged,
  unmanagedHosts,
} from "./view.ts";

type RenameRequest = Issued<VmCommandOf<"rename">>;

export interface RenameFacts {
  readonly configured: ConfiguredVm;
  readonly hasSectionForNewName: boolean;
  /** Whether the host on which the command was given has a domain with the new name. */
  readonly isNewNameInUseHere: boolean;
  /** The definition under the new name. It is null only if `vmToRename` returns null. */
  readonly renamed: { readonly derived: DerivedSettings; readonly others: Comparisons } | null;
}

export interface RenamePlan extends CommandPlan {
  /** The parts of the configuration that get the new name after the commit. */
  readonly updated: ("groups" | "rules")[];
}

/** If only the configuration still has the old name, the plan has no writes, and completes the earlier command. */
export function planRename(view: CommandView, facts: RenameFacts, request: RenameRequest): RenamePlan {
  const { vm, to, by } = request;
  const { configured, renamed } = facts;
  const old = vmToRename(view, request);
  // A name that is taken is refused below, with a better reason than any about its rules.
  const isTaken = old !== null && findManaged(view, to) !== undefined;
  if (configured.hasSection && facts.hasSectionForNewName && !isTaken)
    throw bothHaveRules(vm, to, old === null ? vm : to);
  const updated = [
    ...(configured.isInGroups ? (["groups"] as const) : []),
    ...(configured.hasSection || configured.dependents.length > 0 ? (["rules"] as const) : []),
  ];
  const ofConfiguration = updated.length === 0 ? "" : ` Its ${updated.join(" and ")} have the new name.`;
  const planOf = (effect: string, outcome: string) => ({
    ...EMPTY_PLAN,
    effects: [effect],
    outcome: [outcome + ofConfiguration],
    updated,
  });
  const repeated = `${vm} was renamed to ${to} already.`;
  if (old === null || renamed === null) return planOf(repeated, repeated);
  if (facts.isNewNameInUseHere && !isTaken)
    throw new QuorateError(
      "MACHINE_EXISTS",
      `A VM with the name ${to} runs on this host.`,
      "Choose another name.",
    );
  const replaces = [vm, ...refuseTaken(view, to, renamed.others, vm)];
  const { prio, move, relocateAfterMs, mayBeStale, chosenImages, overlayDirectories, formerImages } =
    old.record;
  const kept = {
    prio,
    move,
    relocateAfterMs,
    keepsNetworks: old.record.keepsNetworks,
    lastRun: lastRunIn(old),
  };
  const images = { mayBeStale, chosenImages, overlayDirectories, formerImages };
  const settings = { vm: to, ...renamed.derived, wanted: "stopped" as const, ...kept, ...images };
  const { stored, desired } = basisIn(view, to);
  return {
    ...planOf(`${vm} gets the name ${to}.`, `${vm} is now ${to}.`),
    writes: [
      afterCreation(stored, desired, { by, settings, node: old.node, replaces, renamedFrom: vm }),
      entryWith(view, vm, { wanted: "undefined" }, by),
    ],
  };
}

/** Returns the VM whose definition is needed, or null if an earlier command has renamed it. Throws QuorateError. */
export function vmToRename(
  view: CommandView,
  { vm, to }: Pick<RenameRequest, "vm" | "to">,
): StoredRecord | null {
  if (vm === to) throw new QuorateError("USAGE", `${vm} has that name already.`, "Give it another one.");
  const hasNewName = basisIn(view, to).desired?.renamedFrom === vm && findManaged(view, to) !== undefined;
  if (hasNewName && findManaged(view, vm) === undefined) return null;
  const old = requireManaged(view, vm);
  refuseRunning(view, old);
  refuseInDoubt(old.record);
  return old;
}

function refuseRunning(view: CommandView, stored: StoredRecord): void {
  const { vm, wanted } = stored.record;
  const name = quotedForShell(vm);
  if (wanted === "running")
    throw new QuorateError("MACHINE_BUSY", `${vm} is not stopped.`, `Stop it first: quorate vm stop ${name}`);
  if (isShuttingDown(view, stored))
    throw new QuorateError(
      "MACHINE_BUSY",
      `${vm} is still shutting down.`,
      `Try again when it has: quorate vm show ${name}`,
    );
  const [node] = unmanagedHosts(view, vm);
  if (node === undefined) return;
  const message = `${vm} runs on node ${node}, where somebody started it without Quorate.`;
  throw new QuorateError("MACHINE_BUSY", message, `Shut it down there first: virsh shutdown ${name}`);
}

/** `absent` is the name that no VM has, so forgetting it only removes its section. */
function bothHaveRules(vm: VmId, to: VmId, absent: VmId): QuorateError {
  return new QuorateError(
    "CONFIG_INVALID",
    `The configuration has rules for both ${vm} and ${to}. Nothing was changed.`,
    `Remove one of the two sections, for example: quorate vm forget ${quotedForShell(absent)}`,
  );
}
