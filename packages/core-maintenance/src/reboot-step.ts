/** The master's step of a rolling reboot. It is called with a fresh view of the cluster until the run is over. */
import type { RebootRun } from "@quorate/contracts";
import { LIMITS_MS, missingVoter, waitFor } from "./obstacles.ts";
import { type Action, PHASES, type Situation, undrain, type Verdict } from "./reboot-phases.ts";
import { endRun } from "./reboot-plan.ts";
import type { HostView } from "./view.ts";

/** Only timers. A new master starts them again, which only delays a stop. */
export interface DriverState {
  readonly phase: string;
  readonly phaseSinceMs: number;
  readonly wait: { readonly text: string; readonly limitMs: number; readonly sinceMs: number } | null;
}

/** A commit is a compare-and-swap on the run that was given. */
export type RebootEffect = Action | { readonly kind: "commit"; readonly run: RebootRun };

type Input = Omit<Situation, "host" | "phaseMs"> & {
  /** Why the last effect has failed. */
  readonly refusal: string | null;
};

export function stepReboot(
  before: DriverState | null,
  input: Input,
  nowMs: number,
): { state: DriverState; effect: RebootEffect | null } {
  const { run, view } = input;
  const phase = `${run.id} ${run.step.node} ${run.step.phase}`;
  const state = before?.phase === phase ? before : { phase, phaseSinceMs: nowMs, wait: null };
  const commit = (next: RebootRun) => ({
    state: { ...state, wait: null },
    effect: { kind: "commit", run: next } as const,
  });
  const stop = (why: string) => commit(endRun(run, "stopped", why, view.wallMs));
  const verdict = verdictOf(input, nowMs - state.phaseSinceMs);
  if ("next" in verdict) return commit(verdict.next);
  if ("failure" in verdict) return stop(verdict.failure);
  const { waits, limitMs, action = null, otherwise } = verdict;
  const text = action === null || input.refusal === null ? waits : `${waits} ${input.refusal}`;
  // Waits that alternate would restart each other's timers for ever.
  if (run.end === null && nowMs - state.phaseSinceMs >= LIMITS_MS.work)
    return stop(`It gave up after a day: ${text}`);
  const sinceMs = state.wait?.limitMs === limitMs ? state.wait.sinceMs : nowMs;
  if (run.end === null && nowMs - sinceMs >= limitMs) {
    if (otherwise !== undefined) return commit(otherwise);
    const span = limitMs < 60_000 ? `${limitMs / 1000} s` : `${limitMs / 60_000} min`;
    return stop(`It gave up after ${span}: ${text}`);
  }
  return { state: { ...state, wait: { text, limitMs, sinceMs } }, effect: action };
}

function verdictOf(input: Input, phaseMs: number): Verdict {
  const { run, view } = input;
  const { node, phase } = run.step;
  const host = view.hosts.find((each) => each.node === node);
  // A run that took its drain for ended would forget it, and the host would stay drained for a day.
  if (run.drain !== null && (run.end !== null || phase === "return") && !view.isConfigCommitted)
    return waitFor("The master's configuration is not committed yet.");
  if (run.end !== null) return cleanUp(input, host);
  if (host === undefined) return { failure: `Node ${node} has been removed from the cluster.` };
  if (host.own?.failure?.run === run.id) return { failure: `Node ${node}: ${host.own.failure.why}` };
  const rebooting = phase === "reboot" ? node : undefined;
  const restarted = Object.entries(run.boots).find(
    ([id, boot]) => Number(id) !== rebooting && (view.boots[id] ?? boot) !== boot,
  );
  if (restarted !== undefined)
    return { failure: `Node ${restarted[0]} has restarted, which was not planned.` };
  return (
    missingVoter(view, rebooting) ??
    PHASES[phase]({ ...input, vms: withPlannedDiskMoves(input), host, phaseMs })
  );
}

/** The master forecasts a VM with local disks as shut down, because it never begins such a move by itself. */
function withPlannedDiskMoves({ run, vms }: Input): Input["vms"] {
  if (typeof vms === "string") return vms;
  const leaving = vms.leaving.map((each) =>
    each.disksTo !== undefined && run.withDisks?.includes(each.vm) === true
      ? { ...each, how: "live" as const }
      : each,
  );
  return { ...vms, leaving };
}

/** A host that is half updated stays drained, unless the cluster needs its room for the VMs of a failed one. */
function cleanUp({ run, view }: Input, host: HostView | undefined): Verdict {
  const update = host?.own?.update;
  const isHalfUpdated = update?.run === run.id && update.state !== "done";
  if (isHalfUpdated && run.drain !== null && view.hosts.every(({ node }) => node in view.boots))
    return { next: { ...run, drain: { ...run.drain, isKept: true } } };
  return (host && undrain(run, host)) ?? { next: { ...run, drain: null } };
}
