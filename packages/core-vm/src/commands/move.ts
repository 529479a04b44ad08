/** `vm move`. The master decides in its next pass whether the target can take the VM, and reports a refusal itself. */
import {
  type NodeId,
  type PlanSentences,
  QuorateError,
  quotedForShell,
  type VmCommandOf,
  type VmId,
} from "@quorate/contracts";
import type { MasterReader } from "../readers/master-reader.ts";
import { type ClusterStatus, FORCED_OFF, refuseForceOnOlderHosts, type VmStatus } from "./status.ts";
import { unknownVm } from "./view.ts";

/** What is known about the VM and the target. */
export interface MoveFacts {
  /** The reasons for which the master will probably refuse. */
  readonly obstacles: readonly string[];
  /** The groups that the move would break. */
  readonly groupWarnings: readonly string[];
  /** The host of the VM's local disks, if it has any and is stopped. */
  readonly stoppedOn?: NodeId | undefined;
}

export interface MovePlan extends PlanSentences {
  /** False if the VM is on the target, or on its way there by a restart. */
  readonly needsOrder: boolean;
}

export function planMove(
  status: ClusterStatus,
  { obstacles, groupWarnings, stoppedOn }: MoveFacts,
  { vm, to, force = false, purpose, withDisks }: Omit<VmCommandOf<"move">, "kind">,
): MovePlan {
  const own = status.vms.get(vm);
  if (own === undefined) throw unknownVm(vm);
  if (stoppedOn === undefined) refuseWithoutHost(own);
  else if (withDisks === undefined && stoppedOn !== to) {
    const hint = `To take it along: quorate vm move ${quotedForShell(vm)} ${to} --with-disks`;
    throw new QuorateError(
      "MIGRATION_REFUSED",
      `${vm} is stopped, and its disk is on node ${stoppedOn} only.`,
      hint,
    );
  }
  // Without a master, the last reports may be out of date.
  if (status.hasMaster && (runsOn(own, to) || stoppedOn === to)) {
    const effects = [`${vm} ${stoppedOn === to ? "is" : "runs"} on node ${to} already.`];
    return { effects, obstacles: [], outcome: effects, notes: [], needsOrder: false };
  }
  if (force) refuseForceOnOlderHosts([own]);
  return {
    effects: [
      `${vm} moves to node ${to}: live if its policy allows it, otherwise by a restart there.`,
      ...(force ? [FORCED_OFF] : []),
    ],
    obstacles: [...obstacles],
    outcome: [],
    // A move that breaks a group only gets a warning, because released versions accepted it.
    notes: purpose === undefined ? [...groupWarnings] : [],
    // The command may be repeated with --force while the guest of a move by restart is being waited for.
    needsOrder: own.movingTo !== to || !own.isStopping,
  };
}

export function runsOn(
  { node, movingTo, state }: Pick<VmStatus, "node" | "movingTo" | "state">,
  host: NodeId,
): boolean {
  return node === host && movingTo === null && ["running", "suspended"].includes(state);
}

/** The master neither starts nor refuses the move of a VM that has no host, so the command would wait for nothing. */
export function refuseWithoutHost({
  vm,
  wanted,
  blocked,
  isUnplaced,
}: Pick<VmStatus, "vm" | "wanted" | "blocked" | "isUnplaced">): void {
  if (!isUnplaced) return;
  const [message, name] = [`${vm} runs on no host, so it cannot be moved.`, quotedForShell(vm)];
  if (wanted === "stopped")
    throw new QuorateError("MIGRATION_REFUSED", message, `Start it first: quorate vm start ${name}`);
  if (blocked !== null)
    throw new QuorateError("MIGRATION_REFUSED", `${message} ${blocked}`, `See: quorate vm show ${name}`);
}

/** The master's part. `reporting` are the hosts that have sent a report. Throws QuorateError. */
export function refuseMoveOrder(
  master: Pick<MasterReader, "stateOf">,
  reporting: readonly NodeId[],
  { vm, to }: { vm: VmId; to: NodeId },
): void {
  const state = master.stateOf(vm);
  if (state === undefined) throw unknownVm(vm);
  if (state.name === "migrating") throw beingMoved(vm, state.migration.to);
  if (state.owner === to)
    throw new QuorateError("MACHINE_BUSY", `${vm} is on node ${to} already.`, "There is nothing to do.");
  if (!reporting.includes(to))
    throw new QuorateError("NODE_UNKNOWN", `Node ${to} has not reported its VMs yet.`, "See: quorate nodes");
}

export function beingMoved(vm: VmId, to: NodeId): QuorateError {
  const hint = `Wait until that is finished, or cancel it: quorate vm cancel ${quotedForShell(vm)}`;
  return new QuorateError("MACHINE_BUSY", `${vm} is being moved to node ${to}.`, hint);
}
