import { type LeavingVm, type NodeId, otherDomains, type VmId } from "@quorate/contracts";
import { isReplicated } from "../master/disk-copies.ts";
import { beginMigration } from "../master/begin-moves.ts";
import { withDisksAlong } from "../master/disk-moves.ts";
import { whyNotMigratable } from "../master/migration-blockers.ts";
import { forLiveMigration } from "../master/migration-cpu.ts";
import { isMovable, isMovablePaused, targetOf } from "../master/move-targets.ts";
import { candidateNodes, planFor, planVmOf } from "../master/place.ts";
import { managedVms, newestRecord, reportOf } from "../master/queries.ts";
import { isIn, isOwned, type RelocatorContext, type RelocatorState } from "../master/state.ts";
import { runsOnLocalDisk } from "../placement.ts";
import { forecastMoves, whyStays } from "./forecast-moves.ts";

interface DrainPlan {
  leaving: LeavingVm[];
  /** The replicated VMs of all hosts, because the host may have one of their copies. */
  replicated: VmId[];
}

/** Forecasts what a drain and then a reboot would do to each domain of a host. Returns null while that is not known. */
export function planDrain(
  state: RelocatorState,
  node: NodeId,
  nowUs: number,
  undrained?: NodeId,
): DrainPlan | null {
  const { masterState, quorumStatus } = state;
  if (masterState === null || quorumStatus === null) return null;
  const drained = [node, ...state.config.policy.blocked.filter((each) => each !== undrained)];
  const context = forecastMoves({ ...state, masterState, quorumStatus }, nowUs, drained);
  const report = reportOf(context, node);
  if (report === null) return null;
  const managed = managedVms(context).filter(({ newest }) => newest.record.wanted !== "undefined");
  const names = new Set(managed.map(({ entry }) => entry.vm));
  const here = new Set([
    ...report.copies.flatMap(({ vm, state: now }) => (now === "ended" || now === "moved-out" ? [] : vm)),
    ...managed.flatMap(({ entry }) => (entry.state.owner === node ? entry.vm : [])),
    ...otherDomains(report),
  ]);
  return {
    leaving: [...here]
      .sort()
      .map((vm) =>
        names.has(vm) ? wayOf(context, vm, node) : { vm, how: "stop", why: "Quorate does not manage it." },
      ),
    replicated: managed.flatMap(({ newest: { record } }) => (isReplicated(record) ? record.vm : [])),
  };
}

function leavesPaused(context: RelocatorContext, vm: VmId): boolean {
  const [entry, newest] = [context.masterState.table[vm], newestRecord(context, vm)];
  if (entry === undefined || newest === null || !isOwned(entry)) return false;
  return isMovablePaused(context, entry, newest.record) && targetOf(context, entry, newest) !== null;
}

function wayOf(context: RelocatorContext, vm: VmId, node: NodeId): LeavingVm {
  const entry = context.masterState.table[vm];
  if (entry?.state.name === "migrating") return { vm, how: "live", why: "" };
  if (entry?.state.name === "restarting")
    return {
      vm,
      how: "restart",
      why: `${whyNotMigratable(context, entry) ?? "Its policy moves it by a restart"}.`,
    };
  if (leavesPaused(context, vm)) return { vm, how: "paused", why: "It was paused outside Quorate." };
  const { code, message } = whyStays(context, vm, node);
  const how = code === "VM_WAITS_FOR_BACKUP" ? "after-backup" : "stop";
  const disksTo = hostsForDisks(context, vm);
  return { vm, how, why: message, ...(disksTo.length > 0 && { disksTo }) };
}

/** The forecast goes on as if the VM went to the first of these hosts, so that no room is promised twice. */
function hostsForDisks(context: RelocatorContext, vm: VmId): NodeId[] {
  const [entry, stored] = [context.masterState.table[vm], newestRecord(context, vm)];
  if (entry === undefined || stored === null || !isIn(entry, "placed")) return [];
  if (!runsOnLocalDisk(stored.record) || stored.record.move === "restart") return [];
  const newest = withDisksAlong(stored);
  const best = isMovable(context, entry, newest.record) ? targetOf(context, entry, newest, true) : null;
  if (best === null) return [];
  const demand = forLiveMigration(context, entry, planVmOf(context, entry, newest));
  const others = candidateNodes(context).filter(
    (each) =>
      ![best, entry.state.owner].includes(each.node) && planFor(context, [demand], [each]).placed.has(vm),
  );
  beginMigration(context, entry, { to: best }, undefined);
  return [best, ...others.map(({ node }) => node)];
}
