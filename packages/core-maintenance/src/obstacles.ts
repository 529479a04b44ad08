/** What keeps a host from being taken down. The plan refuses for these, and a run waits for them and then stops. */
import { type NodeId, quotedForShell, type RebootRun } from "@quorate/contracts";
import type { ClusterView, HostView, VmsView } from "./view.ts";

const MINUTE_MS = 60_000;

export const LIMITS_MS = {
  /** A new master may not have admitted everybody yet. */
  missingHost: 10_000,
  /** For what passes by itself, such as the restart of a service by an update. */
  usual: 2 * MINUTE_MS,
  /** For a booted host to reach its storage, and for its VMs to start. */
  startUp: 10 * MINUTE_MS,
  /** For a guest to shut down, if nothing forces it off. It differs from the other limits, so that it has its own timer. */
  guest: 15 * MINUTE_MS,
  reboot: 30 * MINUTE_MS,
  update: 120 * MINUTE_MS,
  /** For what is making progress: a migration, a backup, a resync. The run's drain lasts as long. */
  work: 1440 * MINUTE_MS,
} as const;

export interface Wait {
  /** Sentences. They become the cause if the run stops. */
  readonly waits: string;
  readonly limitMs: number;
}

export function waitFor(waits: string, limit: keyof typeof LIMITS_MS = "usual"): Wait {
  return { waits, limitMs: LIMITS_MS[limit] };
}

export function missingVoter({ hosts, boots, lacksWitness }: ClusterView, except?: NodeId): Wait | null {
  const missing = hosts.find(({ node }) => node !== except && boots[node] === undefined)?.node;
  if (missing !== undefined) return waitFor(`Node ${missing} is missing from the cluster.`, "missingHost");
  return lacksWitness ? waitFor("The witness does not vote.", "missingHost") : null;
}

export function whyUnhealthy({ node, own, fault }: HostView): string | null {
  if (own === null) return `Node ${node} does not answer.`;
  if (own.isGoingDown) return `Node ${node} is being stopped.`;
  if (own.isReplacingProcesses)
    return `Node ${node} is still replacing its processes after a restart of Quorate.`;
  return own.update?.state === "running" ? `Node ${node} is still running its update script.` : fault;
}

export function clusterObstacle(view: ClusterView): Wait | null {
  const why = view.isDisarmed
    ? "Automatic failover is off, so no VM can be moved. To switch it on: quorate arm"
    : view.hosts.map(whyUnhealthy).find((each) => each !== null);
  // Each process takes a token or more.
  const limit = view.hosts.some(({ own }) => own?.isReplacingProcesses) ? "startUp" : "usual";
  return missingVoter(view) ?? (why === undefined ? null : waitFor(why, limit));
}

export function hostObstacle(
  { node, own, masterWithout }: HostView,
  { update }: Pick<RebootRun, "update">,
): Wait | null {
  if (masterWithout === null)
    return waitFor(`Without node ${node} the others would have no quorum, or no host that may be master.`);
  const why = own?.cannotReboot ?? (update ? own?.cannotUpdate : null) ?? null;
  return why === null ? null : waitFor(`Node ${node}: ${why}`);
}

export function copyObstacle({ copyProblems }: VmsView): Wait | null {
  const problem = copyProblems.find(({ isResyncing }) => isResyncing) ?? copyProblems[0];
  return problem === undefined ? null : waitFor(problem.message, problem.isResyncing ? "work" : "startUp");
}

/** A reboot can be given up, so it forces no guest off. */
export function guestObstacle({ vms }: VmsView, host: NodeId): Wait | null {
  const asked = vms.filter(({ node, stopping }) => node === host && stopping !== undefined);
  const first = asked.find(({ stopping }) => stopping?.hasLimit !== true) ?? asked[0];
  if (first === undefined) return null;
  const text = `${first.vm} has been asked to shut down, and still runs on node ${host}.`;
  if (first.stopping?.hasLimit === true)
    return waitFor(`${text} It is forced off if it takes too long.`, "work");
  return waitFor(
    `${text} To allow forcing it off: quorate vm policy ${quotedForShell(first.vm)} --shutdown-grace 5m`,
    "guest",
  );
}

/** A paused VM counts, because a backup that has paused it would not survive the reboot. */
export function interrupted({ leaving }: Pick<VmsView, "leaving">): VmsView["leaving"] {
  return leaving.filter(({ how }) => how === "restart" || how === "stop" || how === "paused");
}

export function unplannedInterruption(vms: VmsView, { interrupts }: RebootRun): Wait | null {
  const first = interrupted(vms).find(({ vm }) => !interrupts.includes(vm));
  return first === undefined
    ? null
    : waitFor(`${first.vm} would be interrupted, which the plan did not show. ${first.why}`);
}
