/** What a command's function returns (ADR 112). It refuses by throwing QuorateError, and then nothing is changed. */
import type { DesiredVm, Issuer, PlanSentences, VmId } from "@quorate/contracts";
import { afterCommand, type VmSettings } from "../desired.ts";
import { refuseHeld } from "./hold.ts";
import { basisIn, type CommandView } from "./view.ts";

export interface CommandPlan extends PlanSentences {
  /** The entries of the cluster records, which are committed together. */
  readonly writes: readonly DesiredVm[];
}

export type Issued<Command> = Omit<Command, "kind"> & { readonly by: Issuer | null };

export const EMPTY_PLAN: CommandPlan = { effects: [], obstacles: [], outcome: [], notes: [], writes: [] };

/** What the configuration says about one VM name. */
export interface ConfiguredVm {
  readonly hasSection: boolean;
  readonly isInGroups: boolean;
  /** The VMs that name it in `after`. */
  readonly dependents: readonly VmId[];
}

export const NOT_CONFIGURED: ConfiguredVm = { hasSection: false, isInGroups: false, dependents: [] };

/** Returns the VM's entry with these settings. Throws QuorateError if they would start or forget a VM whose disks are held. */
export function entryWith(
  view: CommandView,
  vm: VmId,
  settings: Partial<VmSettings>,
  by: Issuer | null,
): DesiredVm {
  const { stored, desired } = basisIn(view, vm);
  const entry = afterCommand(stored, desired, { by, settings });
  refuseUnlessStoppedWhileHeld(entry);
  return entry;
}

export function refuseUnlessStoppedWhileHeld({ record }: DesiredVm): void {
  if (record.wanted !== "stopped") refuseHeld(record);
}
