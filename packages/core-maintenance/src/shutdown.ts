/** A shutdown of the cluster. Once a host has read the order, it needs no master to be off in time. */
import type { Maintenance, NodeId, ShutdownRun } from "@quorate/contracts";
import { endRun, isOver } from "./reboot-plan.ts";
import type { Boots } from "./view.ts";

export const SHUTDOWN_MINIMUM_MS = 30_000;
/** The most time that is reserved for the host's own shutdown. */
const HOST_RESERVE_MS = 60_000;
/** A host waits this long for others to read the order, and for its notification. Both need a quorum. */
const READ_WAIT_MS = 15_000;
/** The master waits this long for the other hosts to leave the cluster. */
const LAST_WAIT_MS = 10_000;

/** Instants on the host's monotonic clock. */
export interface ShutdownTimes {
  readonly beganMs: number;
  /** VMs that still run are destroyed by then, and the host's own shutdown begins. */
  readonly vmsEndMs: number;
  /** systemd then stops waiting for services. */
  readonly forceMs: number;
}

/** A later caller can only bring the times forward. */
export function shutdownTimes(known: ShutdownTimes | null, withinMs: number, nowMs: number): ShutdownTimes {
  const reserveMs = Math.min(HOST_RESERVE_MS, withinMs / 3);
  return {
    beganMs: known?.beganMs ?? nowMs,
    vmsEndMs: Math.min(known?.vmsEndMs ?? Infinity, nowMs + withinMs - reserveMs),
    forceMs: Math.min(known?.forceMs ?? Infinity, nowMs + withinMs - reserveMs / 3),
  };
}

export function mayPowerOff(
  { beganMs, vmsEndMs }: ShutdownTimes,
  { areVmsOff, haveAllRead, isNotified }: { areVmsOff: boolean; haveAllRead: boolean; isNotified: boolean },
  nowMs: number,
): boolean {
  return nowMs >= vmsEndMs || (areVmsOff && ((haveAllRead && isNotified) || nowMs >= beganMs + READ_WAIT_MS));
}

/**
 * Whether the master stays in the cluster a little longer. A host that took over from it would take the address and start
 * the managed service while it powers off.
 */
export function waitsToLeaveLast(
  { run, times }: { run: ShutdownRun; times: ShutdownTimes },
  {
    node,
    master,
    members,
    sinceMs,
  }: { node: NodeId; master: NodeId | null; members: Boots; sinceMs: number },
  nowMs: number,
): boolean {
  // Half of the time that is left belongs to the host's own shutdown.
  if (master !== node || nowMs >= sinceMs + Math.min(LAST_WAIT_MS, (times.forceMs - sinceMs) / 2))
    return false;
  return Object.entries(run.boots).some(([other, boot]) => Number(other) !== node && members[other] === boot);
}

/**
 * Extends the order to the hosts that have joined the cluster since, with the time that is left. Returns null if there is
 * none, or if it is another host's turn to commit that.
 */
export function withLateHosts(
  { run, times }: { run: ShutdownRun; times: ShutdownTimes },
  { node, members }: { node: NodeId; members: Boots },
  nowMs: number,
): ShutdownRun | null {
  const hosts = Map.groupBy(Object.keys(members).map(Number), (each) => each in run.boots);
  if (!hosts.has(false) || Math.min(...(hosts.get(true) ?? [])) !== node || isShutdownOver(run, members))
    return null;
  const limitMs = times.forceMs + (times.forceMs - times.vmsEndMs) / 2;
  const leftMs = Math.max(SHUTDOWN_MINIMUM_MS, Math.ceil(limitMs - nowMs));
  return { ...run, boots: { ...members, ...run.boots }, withinMs: Math.min(run.withinMs, leftMs) };
}

/** The order is void once one of its hosts has booted again, so that a host that has missed it never follows it late. */
export function isShutdownOver({ boots }: ShutdownRun, members: Boots): boolean {
  const present = Object.keys(boots).filter((node) => members[node] !== undefined);
  return present.length === 0 || present.some((node) => members[node] !== boots[node]);
}

/** Begins a shutdown, or joins the one in progress. A rolling reboot gives way to it. */
export function joinShutdown(
  { reboot, shutdown }: Maintenance,
  asked: ShutdownRun,
  wallMs: number,
): Maintenance {
  const current = shutdown === null || isShutdownOver(shutdown, asked.boots) ? asked : shutdown;
  // A complete run would otherwise be shown after the next boot, as if it had caused that.
  const kept = reboot?.end?.state === "done" && isOver(reboot) ? null : reboot;
  return {
    reboot: kept?.end === null ? endRun(kept, "stopped", "The cluster was shut down.", wallMs) : kept,
    shutdown: {
      ...current,
      boots: { ...current.boots, ...asked.boots },
      withinMs: Math.min(current.withinMs, asked.withinMs),
    },
  };
}
