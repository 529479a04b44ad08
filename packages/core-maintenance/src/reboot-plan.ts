/** How a rolling reboot begins and ends. */
import {
  type LeavingVm,
  type NodeId,
  type RebootRun,
  type RebootStep,
  RECENT_RUN_MS,
} from "@quorate/contracts";
import { clusterObstacle, hostObstacle, interrupted } from "./obstacles.ts";
import type { ClusterView, HostView, VmsView } from "./view.ts";

export interface RebootRequest extends Pick<RebootRun, "id" | "by" | "update" | "ifNeeded"> {
  readonly nodes: readonly NodeId[] | "all";
  /** No disks are copied. */
  readonly leavesLocal?: boolean;
}

export interface RebootPlan {
  /** In their order. */
  readonly hosts: readonly {
    readonly node: NodeId;
    readonly skipped: "not-needed" | "done-before" | null;
    readonly leaving: readonly LeavingVm[];
  }[];
  /** Null if all hosts are skipped. */
  readonly run: RebootRun | null;
}

/** Whether the run has ended and has nothing left to undo. */
export function isOver({ end, drain }: RebootRun): boolean {
  return end !== null && (drain === null || drain.isKept);
}

export function endRun(
  run: RebootRun,
  state: NonNullable<RebootRun["end"]>["state"],
  why: string,
  atMs: number,
): RebootRun {
  return { ...run, end: { state, why, atMs } };
}

/** `last` is the run before this one, which must be over. `vms` has the view of each requested host. */
export function planReboot(
  { nodes, leavesLocal = false, ...request }: RebootRequest,
  last: RebootRun | null,
  view: ClusterView,
  vms: ReadonlyMap<NodeId, VmsView>,
): RebootPlan | { refusal: string } {
  const unfinished = unfinishedRun(last, view);
  const earlier =
    nodes === "all" && unfinished?.update === request.update
      ? doneIn(unfinished, view, request.ifNeeded)
      : [];
  const skipOf = ({ node, own }: HostView) => {
    if (earlier.some((host) => host.node === node)) return "done-before" as const;
    // An update may be what makes the reboot necessary.
    return request.ifNeeded && !request.update && own?.needsReboot === false ? ("not-needed" as const) : null;
  };
  // The host that an earlier run has emptied comes first. While it is drained, it does so even as master, because only
  // the first step takes that drain over and ends it.
  const rank = ({ node }: HostView) => {
    const isEmptied = node === unfinished?.step.node;
    if (isEmptied && unfinished.drain !== null) return 0;
    return node === view.master ? 2 : Number(!isEmptied);
  };
  const chosen = view.hosts
    .filter(({ node }) => nodes === "all" || nodes.includes(node))
    .toSorted((left, right) => rank(left) - rank(right));
  const pending = chosen.filter((host) => skipOf(host) === null);
  const views = pending.flatMap(({ node }) => vms.get(node) ?? []);
  const refusal =
    [clusterObstacle(view), ...pending.map((host) => hostObstacle(host, request))].find(
      (each) => each !== null,
    )?.waits ?? views[0]?.copyProblems[0]?.message;
  if (refusal !== undefined) return { refusal };
  const step = firstStep(unfinished?.step, earlier, pending[0]?.node);
  // The last run has moved these away, and this one brings them back before it reaches their present host.
  const returning = leavesLocal ? [] : (unfinished?.withDisks ?? []).filter((vm) => step?.vms.includes(vm));
  const hosts = chosen.map((host) => ({
    node: host.node,
    skipped: skipOf(host),
    leaving: (vms.get(host.node)?.leaving ?? []).filter(
      ({ vm }) => host.node === step?.node || !returning.includes(vm),
    ),
  }));
  if (step === null) return { hosts, run: null };
  const leaving = hosts.flatMap((host) => (host.skipped === null ? host.leaving : []));
  const interrupts = interrupted({ leaving }).map(({ vm }) => vm);
  const moved = leaving.flatMap(({ vm, dataMib }) => (dataMib === undefined ? [] : vm));
  const withDisks = [...new Set([...moved, ...returning]).difference(new Set(interrupts))];
  const run: RebootRun = {
    ...request,
    boots: view.boots,
    hosts: hosts.map(
      ({ node, skipped }) =>
        earlier.find((host) => host.node === node) ?? {
          node,
          state: skipped === null ? "pending" : "skipped",
        },
    ),
    interrupts,
    ...(withDisks.length > 0 && { withDisks }),
    leftAway: [],
    step,
    drain: unfinished?.step.node === step.node ? unfinished.drain : null,
    end: null,
  };
  return { hosts, run };
}

/** A host that was rebooted before the last run stopped still has to get its VMs back. */
function firstStep(
  last: RebootStep | undefined,
  done: RebootRun["hosts"],
  node: NodeId | undefined,
): RebootStep | null {
  if (last !== undefined && done.some((host) => host.node === last.node)) return { ...last, phase: "rejoin" };
  return node === undefined ? null : { node, phase: "check", vms: last?.node === node ? last.vms : [] };
}

function unfinishedRun(last: RebootRun | null, { wallMs }: ClusterView): RebootRun | null {
  if (last?.end == null || last.end.state === "done") return null;
  return Math.abs(wallMs - last.end.atMs) < RECENT_RUN_MS ? last : null;
}

/** A host may have come back from its reboot only after the run had stopped. */
function doneIn({ hosts, step, boots }: RebootRun, view: ClusterView, ifNeeded: boolean): RebootRun["hosts"] {
  const isBack = step.phase === "reboot" && boots[step.node] !== view.boots[step.node];
  return hosts
    .map((host) => (isBack && host.node === step.node ? { ...host, state: "rebooted" as const } : host))
    .filter(({ state }) => state === "rebooted" || (ifNeeded && state === "skipped"));
}
