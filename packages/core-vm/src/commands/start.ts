/** `vm start`. It returns once the command is stored, so its sentences say what will happen. */
import {
  type NodeId,
  type PlanSentences,
  QuorateError,
  quotedForShell,
  someNames,
  type VmCommandOf,
  type VmId,
} from "@quorate/contracts";
import { type CommandPlan, entryWith, type Issued } from "./plan.ts";
import { alreadySentences, entriesUntilRefusal, isAlready, namesAre } from "./several.ts";
import { type ClusterStatus, statusesOf, type VmStatus } from "./status.ts";
import { type CommandView, requireManaged, unmanagedHosts } from "./view.ts";

export type StartRequest = Issued<VmCommandOf<"start">> & {
  /** Set if a libvirt tool on `node` asks for the start. With `isOnlyStarter`, Quorate never boots the VM itself. */
  readonly tool?: { readonly node: NodeId; readonly isOnlyStarter: boolean };
};

export interface StartPlan extends CommandPlan {
  /** The VMs whose restart the master is asked to withdraw. */
  readonly withdrawnRestarts: readonly VmId[];
}

export function planStart(view: CommandView, status: ClusterStatus, request: StartRequest): StartPlan {
  const { vms, waits = false, tool, by } = request;
  if (waits) refusePendingStops(statusesOf(status, vms));
  const settings = {
    wanted: "running" as const,
    ...(tool !== undefined && { firstNode: tool.node }),
    ...(tool?.isOnlyStarter === true && { onlyByTool: true as const }),
    ...(tool === undefined && view.followsTools && { mayHaveBooted: true as const }),
  };
  // A VM that runs gets the command too, because that clears its count of restarts.
  const writes = entriesUntilRefusal(vms, (vm) => {
    refuseSecondInstance(view, vm);
    return entryWith(view, vm, settings, by);
  });
  const restarting = statusesOf(status, vms).flatMap(({ vm, isRestarting }) => (isRestarting ? vm : []));
  const withdrawnRestarts = waits || status.hasOlderMaster ? [] : restarting;
  return { ...startSentences(status, request, withdrawnRestarts), writes, withdrawnRestarts };
}

function refuseSecondInstance(view: CommandView, vm: VmId): void {
  const { record } = requireManaged(view, vm);
  const [node] = unmanagedHosts(view, vm);
  if (node === undefined || record.wanted !== "stopped") return;
  throw new QuorateError(
    "MACHINE_BUSY",
    `${vm} runs on node ${node}, but was not started by Quorate, which therefore cannot cut it off.`,
    `Shut it down there (virsh shutdown ${quotedForShell(vm)}), then start it: quorate vm start ${quotedForShell(vm)}`,
  );
}

/** Nobody can tell whether such a guest has begun to shut down. */
function isStopPending({ wanted, isActive }: VmStatus): boolean {
  return wanted === "stopped" && isActive;
}

/** A guest that is shutting down is still reported as running, so the wait would end just before the guest does. */
function refusePendingStops(statuses: readonly VmStatus[]): void {
  const vms = statuses.filter(isStopPending).map(({ vm }) => vm);
  if (vms.length === 0) return;
  throw new QuorateError(
    "MACHINE_BUSY",
    `The shutdown of ${someNames(vms)} has not finished. Nothing was changed.`,
    `Without --wait, this command withdraws the stop. Or wait for it first: quorate vm stop --wait ${vms.map(quotedForShell).join(" ")}`,
  );
}

/** The master refuses to withdraw some restarts, so the caller asks again with those that it has withdrawn. */
export function startSentences(
  status: ClusterStatus,
  { vms, all }: Pick<StartRequest, "vms" | "all">,
  withdrawnRestarts: readonly VmId[],
): PlanSentences {
  const statuses = statusesOf(status, vms);
  const withdrawn = new Set(withdrawnRestarts);
  const isUnstopped = (each: VmStatus) => isStopPending(each) || withdrawn.has(each.vm);
  const unstopped = statuses.filter(isUnstopped);
  // `vm start` allows a failed guest another restart.
  const runsAlready = (each: VmStatus) =>
    isAlready(each, "running") && !each.hasRestartHold && !isUnstopped(each);
  const running = statuses.filter(runsAlready);
  const left = statuses.filter((each) => !runsAlready(each));
  const paused = left.filter(({ state, hasRestartHold }) => state === "paused" && !hasRestartHold);
  const conflicts = left.flatMap(({ diskConflict }) => diskConflict ?? []);
  const explained = new Set([...running, ...unstopped, ...paused, ...conflicts].map(({ vm }) => vm));
  const starting = vms.filter((vm) => !explained.has(vm));
  const effects = [
    ...startingSentences(starting, vms.length === 1 && all !== true),
    ...alreadySentences(namesOf(running), "running"),
    ...withdrawnSentences(namesOf(unstopped)),
  ];
  const started = new Set(vms);
  const obstacles = [
    ...paused.map(
      ({ vm }) =>
        `${vm} is paused, and this command does not resume it. See why: quorate vm show ${quotedForShell(vm)}`,
    ),
    ...conflicts.flatMap(({ message, remedy }) => [
      message,
      `The command is stored, and takes effect once that has ended. ${remedy}`,
    ]),
    ...statusesOf(status, starting).flatMap((each) => orderSentences(each, status, started)),
  ];
  const notes = [
    ...unstopped.flatMap(({ vm, node, isOnOlderHost }) =>
      isOnOlderHost
        ? `warning: Node ${node} has an older version, which cannot withdraw the shutdown of ${vm} once it has begun. It forces the guest off if need be, and the VM starts again.`
        : [],
    ),
    ...statuses.flatMap(({ vm, isRestarting }) =>
      isRestarting && status.hasOlderMaster
        ? `warning: The master has an older version, which cannot withdraw the restart of ${vm}. That goes on.`
        : [],
    ),
  ];
  // Only a preview says why a VM has waited so far. The command may end that wait, as it does after too many restarts.
  const waits = statusesOf(status, starting).flatMap(({ blocked }) => blocked ?? []);
  return { effects, obstacles: [...obstacles, ...waits], outcome: [...effects, ...obstacles], notes };
}

function namesOf(statuses: readonly VmStatus[]): VmId[] {
  return statuses.map(({ vm }) => vm);
}

function startingSentences(vms: readonly VmId[], isSingle: boolean): string[] {
  const [vm] = vms;
  if (vm === undefined) return [];
  return isSingle
    ? [`Quorate will start ${vm} and keep it running. To follow it: quorate vm show ${quotedForShell(vm)}`]
    : [`Quorate will start ${vms.join(", ")}. To follow that: quorate vm list`];
}

function withdrawnSentences(vms: readonly VmId[]): string[] {
  if (vms.length === 0) return [];
  return [
    `${vms.join(", ")} had not stopped yet, and the stop is withdrawn. A VM whose shutdown has begun is started again, and any other runs on without a restart.`,
  ];
}

/** Names the VMs in `after` that are not ready, and that the same command does not start. */
function orderSentences(
  { vm, state, after, afterTimeout }: VmStatus,
  status: ClusterStatus,
  started: ReadonlySet<VmId>,
): string[] {
  if (state === "running" || state === "migrating") return [];
  const needed = statusesOf(status, after).filter((each) => !started.has(each.vm));
  const stopped = namesOf(needed.filter(({ wanted }) => wanted === "stopped"));
  const awaited = namesOf(needed.filter(({ wanted, isReady }) => wanted === "running" && !isReady));
  return [
    ...(awaited.length === 0
      ? []
      : [`${vm} waits until ${namesAre(awaited)} ready, for at most ${afterTimeout} (after).`]),
    ...(stopped.length === 0
      ? []
      : [
          `${namesAre(stopped)} stopped, so ${vm} does not wait for ${stopped.length === 1 ? "it" : "them"} (after). To start what it needs: quorate vm start ${stopped.map(quotedForShell).join(" ")}`,
        ]),
  ];
}
