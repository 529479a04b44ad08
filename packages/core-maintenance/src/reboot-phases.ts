/** The phases of one host's reboot. Each compares the committed run with the cluster, so any master can continue. */
import {
  type LeavingVm,
  type NodeId,
  type PlannedMove,
  type RebootRun,
  type RebootStep,
  startLimitMs,
} from "@quorate/contracts";
import {
  clusterObstacle,
  copyObstacle,
  guestObstacle,
  hostObstacle,
  LIMITS_MS,
  unplannedInterruption,
  type Wait,
  waitFor,
  whyUnhealthy,
} from "./obstacles.ts";
import { endRun } from "./reboot-plan.ts";
import type { ClusterView, HostView, VmsView } from "./view.ts";

/** Each may be repeated. */
export type Action =
  | { readonly kind: "drain"; readonly node: NodeId; readonly untilMs: number | null }
  | { readonly kind: "hand-over"; readonly to: NodeId }
  | { readonly kind: "move"; readonly move: PlannedMove }
  /** The VM goes to the first of these hosts that can take its disks. */
  | { readonly kind: "move-disks"; readonly vm: string; readonly hosts: readonly NodeId[] };

export type Verdict =
  | (Wait & {
      readonly action?: Action;
      /** What follows at the time limit, instead of a stop. */
      readonly otherwise?: RebootRun;
    })
  | { readonly next: RebootRun }
  | { readonly failure: string };

export interface Situation {
  readonly run: RebootRun;
  readonly view: ClusterView;
  readonly host: HostView;
  /** A text says why they are not known. */
  readonly vms: VmsView | string;
  /** For how long this master has seen the phase. */
  readonly phaseMs: number;
}

export const PHASES: Record<RebootStep["phase"], (situation: Situation) => Verdict> = {
  check,
  drain,
  update,
  reboot,
  rejoin,
  return: bringBack,
};

function enter(run: RebootRun, phase: RebootStep["phase"]): Verdict {
  return { next: { ...run, step: { ...run.step, phase } } };
}

function withState(run: RebootRun, state: "rebooted" | "skipped"): RebootRun {
  return {
    ...run,
    hosts: run.hosts.map((host) => (host.node === run.step.node ? { ...host, state } : host)),
  };
}

/** Returns what must be over or done before the host is drained, and again before it is updated and rebooted. */
function notReady({ run, view, host }: Situation, vms: VmsView): Verdict | null {
  // Until a host has read this run, it may still carry out the order of a cancelled one.
  const behind = view.hosts.find(({ own }) => own?.runs.includes(run.id) !== true);
  const obstacle =
    clusterObstacle(view) ??
    (behind === undefined ? null : waitFor(`Node ${behind.node} has not read the plan yet.`)) ??
    hostObstacle(host, run) ??
    copyObstacle(vms) ??
    unplannedInterruption(vms, run);
  if (obstacle !== null || view.master !== host.node || host.masterWithout === null) return obstacle;
  const to = host.masterWithout;
  return { ...waitFor(`Node ${to} has not become master yet.`), action: { kind: "hand-over", to } };
}

function check(situation: Situation): Verdict {
  const { run, view, host, vms } = situation;
  if (typeof vms === "string") return waitFor(vms);
  // An administrator's own drain is neither changed nor ended.
  const isOwn = host.drainedUntilMs === null || host.drainedUntilMs === run.drain?.untilMs;
  const own = isOwn
    ? { untilMs: Math.ceil(view.wallMs / 1000) * 1000 + LIMITS_MS.work, isKept: false }
    : null;
  const step = { ...run.step, vms: [...new Set([...run.step.vms, ...vms.leaving.map(({ vm }) => vm)])] };
  return notReady(situation, vms) ?? enter({ ...run, drain: own, step }, "drain");
}

/** Returns null once the host has only the VMs left that the plan has shown as staying until it stops. */
function notEmpty(situation: Situation): Verdict | null {
  const {
    run,
    view,
    host: { node, drainedUntilMs },
    vms,
    phaseMs,
  } = situation;
  const untilMs = run.drain?.untilMs ?? drainedUntilMs;
  if (untilMs === null || untilMs <= view.wallMs) return { failure: `The drain of node ${node} has ended.` };
  if (untilMs !== drainedUntilMs)
    return { ...waitFor(`Node ${node} is not drained yet.`), action: { kind: "drain", node, untilMs } };
  if (typeof vms === "string") return waitFor(vms);
  const backup = vms.leaving.find(({ how }) => how === "after-backup");
  const left = vms.leaving.find(({ how }) => how !== "stop" && how !== "paused");
  return (
    guestObstacle(vms, node) ??
    moveInProgress(vms, phaseMs) ??
    (backup === undefined ? null : waitFor(backup.why, "work")) ??
    notReady(situation, vms) ??
    (left === undefined ? notUp(vms) : notLeft(left, node, vms))
  );
}

function notLeft({ vm, disksTo: hosts }: LeavingVm, node: NodeId, { vms }: VmsView): Verdict {
  const text = `${vm} has not left node ${node} yet.`;
  if (hosts === undefined) return waitFor(text);
  const isBackedUp = vms.some((each) => each.vm === vm && each.isBackedUp);
  return { ...waitFor(text, isBackedUp ? "work" : "usual"), action: { kind: "move-disks", vm, hosts } };
}

function moveInProgress({ vms }: VmsView, phaseMs: number): Verdict | null {
  for (const { vm, moveFailure } of vms)
    if (moveFailure !== null && moveFailure.agoMs < phaseMs)
      return { failure: `${vm} could not be moved: ${moveFailure.why}.` };
  const moving = vms.find(({ state }) => state === "moving");
  return moving === undefined ? null : waitFor(`${moving.vm} is being moved.`, "work");
}

function notUp({ vms }: VmsView): Wait | null {
  const first = vms.find(({ state }) => state === "down" || state === "booting");
  if (first === undefined) return null;
  // The limit allows two starts of the largest VM. A limit for each VM would restart the timer whenever `first` changes.
  const startMs = startLimitMs(Math.max(...vms.map(({ memoryMib }) => memoryMib)));
  const limitMs = LIMITS_MS.startUp * Math.ceil((2 * startMs) / LIMITS_MS.startUp);
  return { waits: first.blocked ?? `${first.vm} is not ready yet.`, limitMs };
}

function drain(situation: Situation): Verdict {
  return notEmpty(situation) ?? enter(situation.run, situation.run.update ? "update" : "reboot");
}

function update(situation: Situation): Verdict {
  const { run, host } = situation;
  const { node, own } = host;
  if (own === null) return waitFor(`Node ${node} does not answer.`, "startUp");
  if (own.update?.run !== run.id) return waitFor(`Node ${node} has not started its update script yet.`);
  if (own.update.state === "running")
    return waitFor(`The update script is running on node ${node}.`, "update");
  if (own.update.state === "failed")
    return {
      failure: `The update script has failed on node ${node}. See there: journalctl -u quorate-update`,
    };
  if (run.ifNeeded && !own.needsReboot) return enter(withState(run, "skipped"), "rejoin");
  return notEmpty(situation) ?? enter(run, "reboot");
}

function reboot({ run, view, host: { node }, vms }: Situation): Verdict {
  const boot = view.boots[node];
  const guest = boot === run.boots[node] && typeof vms !== "string" ? guestObstacle(vms, node) : null;
  if (guest !== null) return guest;
  if (boot === undefined || boot === run.boots[node])
    return waitFor(`Node ${node} is not back from its reboot yet.`, "reboot");
  return enter(withState({ ...run, boots: { ...run.boots, [node]: boot } }, "rebooted"), "rejoin");
}

function rejoin({ run, host, vms }: Situation): Verdict {
  const why = whyUnhealthy(host);
  if (why !== null) return waitFor(why, "startUp");
  return typeof vms === "string" ? waitFor(vms, "startUp") : (copyObstacle(vms) ?? enter(run, "return"));
}

/** Returns null once the run's own drain has ended. */
export function undrain(run: RebootRun, { node, drainedUntilMs }: HostView): Verdict | null {
  if (drainedUntilMs !== run.drain?.untilMs) return null;
  return { ...waitFor(`Node ${node} is still drained.`), action: { kind: "drain", node, untilMs: null } };
}

function bringBack({ run, view, host, vms, phaseMs }: Situation): Verdict {
  if (host.drainedUntilMs !== null) return undrain(run, host) ?? nextHost(run, view);
  if (typeof vms === "string") return waitFor(vms);
  return moveInProgress(vms, phaseMs) ?? notBack(run, vms) ?? notUp(vms) ?? nextHost(run, view);
}

function notBack(run: RebootRun, { returning, vms }: VmsView): Verdict | null {
  const { step, interrupts, leftAway } = run;
  if (returning === null) return null;
  if ("waits" in returning) return waitFor(`No VM is moved back, because ${returning.waits}.`);
  const move = returning.moves.find(({ vm }) => step.vms.includes(vm));
  if (move !== undefined)
    return { ...waitFor(`${move.vm} is being moved back.`), action: { kind: "move", move } };
  const excused = new Set([...interrupts, ...leftAway]);
  for (const { vm, node, state, mayStayAway, isBackedUp } of vms) {
    if (!step.vms.includes(vm) || excused.has(vm) || state !== "up") continue;
    if (run.withDisks?.includes(vm) === true && node !== step.node) {
      // It is not known here whether the host is to blame, so the run stops if the VM cannot return.
      const wait = waitFor(
        `${vm} has not been moved back with its disks yet.`,
        isBackedUp ? "work" : "usual",
      );
      return { ...wait, action: { kind: "move-disks", vm, hosts: [step.node] } };
    }
    const stays = returning.stays.find((each) => each.vm === vm);
    if (stays === undefined || mayStayAway) continue;
    const wait = waitFor(
      `${vm} cannot return to node ${step.node}: ${stays.why}.`,
      isBackedUp ? "work" : "usual",
    );
    // If the host has lost a bridge or a storage in its reboot, the next one would lose it too.
    return stays.isRefusedByHost === true
      ? wait
      : { ...wait, otherwise: { ...run, leftAway: [...leftAway, vm] } };
  }
  return null;
}

function nextHost(before: RebootRun, { master, wallMs }: ClusterView): Verdict {
  const run = { ...before, drain: null };
  const pending = run.hosts.filter(({ state }) => state === "pending");
  const next = pending.find(({ node }) => node !== master) ?? pending[0];
  const note = run.leftAway.length === 0 ? "" : `Not moved back: ${run.leftAway.join(", ")}.`;
  if (next === undefined) return { next: endRun(run, "done", note, wallMs) };
  return { next: { ...run, step: { node: next.node, phase: "check", vms: [] } } };
}
