import { type Issuer, type NodeId, QuorateError, quotedForShell, type VmId } from "@quorate/contracts";
import { type Inventory, migrationOf, restartOf, type VmsLoop } from "@quorate/core-vm";
import { masterTerm } from "./confirm-off.ts";

interface CancelDeps {
  readonly vmLoop: Pick<VmsLoop, "master" | "cluster" | "toMaster">;
  readonly inventory: Pick<Inventory, "find">;
}

/** Cancels a VM's restart or live migration, or a pending request for one. This runs on the master. */
export function cancelMigration(
  deps: CancelDeps,
  { vm, by }: { vm: VmId; by?: Issuer | undefined },
): { from: NodeId; to: NodeId } {
  masterTerm(deps);
  const { master, cluster } = deps.vmLoop;
  const state = master.stateOf(vm);
  // A stopped VM has no owner until its disks are held.
  const from = state?.owner ?? deps.inventory.find(vm)?.node ?? null;
  const restart = state?.name === "restarting" && state.restart.hasFailed !== true ? state.restart : null;
  const to = (migrationOf(state) ?? restart)?.to ?? master.requestedTargetOf(vm);
  if (from === null || to === undefined) {
    const isRestarting = restartOf(state) !== null;
    const message = isRestarting
      ? `${vm} is being restarted, and that cannot be cancelled any more.`
      : `${vm} is not being migrated.`;
    throw new QuorateError("MACHINE_BUSY", message, "See: quorate vm list");
  }
  if (cluster.reports[from]?.leaving === true) {
    throw new QuorateError(
      "MACHINE_BUSY",
      `Node ${from} is being stopped, so ${vm} cannot stay there.`,
      `Let the migration go on, or shut the VM down: quorate vm stop ${quotedForShell(vm)}`,
    );
  }
  deps.vmLoop.toMaster({ kind: "cancel-move", vm, by });
  return { from, to };
}
