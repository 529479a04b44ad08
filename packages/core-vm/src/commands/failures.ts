/** Decides whether a restart or a move that the master has accepted has failed. The command line asks while it waits. */
import { type NodeId, QuorateError, quotedForShell } from "@quorate/contracts";
import { refuseWithoutHost } from "./move.ts";
import type { VmStatus } from "./status.ts";

type Followed = Pick<VmStatus, "vm" | "node" | "state" | "wanted" | "movingTo" | "blocked"> & {
  /** The host that has the VM's newest record. */
  readonly keeper?: NodeId;
};

export interface MoveProgress {
  readonly to: NodeId;
  /** An earlier answer has shown the VM on its way. */
  readonly hasBegun: boolean;
  readonly isUnplaced: boolean;
  /** The VM is stopped, and moves with its disks. */
  readonly isStopped?: boolean;
  /** Why the master has dropped the order, if it has. */
  readonly refusal: string | undefined;
  /** What to do about the VM's last failed migration. */
  readonly hint: string | undefined;
}

/** Throws QuorateError if the VM will not arrive. */
export function refuseFailedMove(
  line: Followed,
  { to, hasBegun, isUnplaced, isStopped = false, refusal, hint }: MoveProgress,
): void {
  const { vm, node, keeper, state, movingTo } = line;
  if (refusal !== undefined && movingTo === null) {
    // A VM whose host is lost is about to fail over.
    const stays = ["unknown", "down"].includes(state) ? "" : `stays on node ${node ?? keeper ?? "?"} and `;
    throw new QuorateError(
      "MIGRATION_REFUSED",
      `${vm} ${stays}is not moved to node ${to}: ${refusal}.`,
      hint ?? `See: quorate vm show ${quotedForShell(vm)}`,
    );
  }
  if (isStopped && hasBegun && isUnplaced && keeper !== to) throw unmovedVm(line, "failed");
  if (!isStopped && !hasBegun && movingTo !== to) refuseWithoutHost({ ...line, isUnplaced });
  if (hasBegun && movingTo === null && node !== null && node !== to && state === "running")
    throw unmovedVm(line, "failed");
}

export function unmovedVm({ vm, node, keeper }: Followed, outcome: "failed" | "did not start"): QuorateError {
  return new QuorateError(
    "MIGRATION_REFUSED",
    `${vm} stays on node ${node ?? keeper ?? "?"}: the move ${outcome}.`,
    `The reason: quorate why vm:${quotedForShell(vm)}`,
  );
}

/** Throws QuorateError if the move that was to be cancelled has completed. */
export function refuseLateCancel(
  { vm, node, keeper }: Followed,
  from: NodeId,
  to: NodeId,
  hasLocalDisk = false,
): void {
  if ((node ?? (hasLocalDisk ? keeper : null)) !== to || to === from) return;
  throw new QuorateError(
    "MACHINE_BUSY",
    `It was too late: ${vm} has arrived on node ${to}.`,
    `To move it back: quorate vm move ${quotedForShell(vm)} ${from}${hasLocalDisk ? " --with-disks" : ""}`,
  );
}

/** Throws QuorateError if another command has taken the place of the restart. */
export function refuseOverruledRestart(
  { vm, movingTo }: Followed,
  { isWithdrawn, isMoving }: { isWithdrawn: boolean; isMoving: boolean },
): void {
  if (isWithdrawn)
    throw new QuorateError(
      "MACHINE_BUSY",
      `The restart of ${vm} was withdrawn while this command waited.`,
      `See by whom: quorate why vm:${quotedForShell(vm)}`,
    );
  if (isMoving)
    throw new QuorateError(
      "MACHINE_BUSY",
      `${vm} is being moved to node ${movingTo} instead of restarted.`,
      `Afterwards, repeat: quorate vm restart ${quotedForShell(vm)}`,
    );
}
