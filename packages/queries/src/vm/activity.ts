/** What the answers of this host and the master say about a VM's instance. Commands are decided and followed with it. */
import { isPreviousRelease, isSameJson, type PlacementName, type VmReport } from "@quorate/contracts";
import { durationText } from "@quorate/corosync-conf";
import type { VmKnowledge } from "./lines.ts";
import type { VmLine } from "./schema.ts";

/** Whether the VM's host reports an instance that has started and not ended. */
export function isActive({ state }: VmLine): boolean {
  return !["starting", "stopped", "ended", "down", "unknown"].includes(state);
}

export function isReady({ state, health, rules }: VmLine): boolean {
  if (state !== "running" && state !== "migrating") return false;
  return health === undefined ? rules?.probe === undefined : health.state === "ready";
}

/** A command with `--all` asks for each of thousands of VMs, so each report is indexed once. */
const PLACEMENTS = new WeakMap<VmReport, ReadonlyMap<string, PlacementName | null>>();

export function placementOf({ own, master }: VmKnowledge, { vm, node }: VmLine): PlacementName | null {
  const report = (master ?? own).reports.find((each) => each.node === node);
  if (report === undefined) return null;
  const index = () => new Map(report.copies.map((each) => [each.vm, each.placement]));
  return PLACEMENTS.getOrInsertComputed(report, index).get(vm) ?? null;
}

/** Whether the VM is active on a host that runs 1.1.0. */
export function isOnOlderHost({ own }: VmKnowledge, line: VmLine): boolean {
  const report = own.reports.find(({ node }) => node === line.node);
  if (report === undefined || !isActive(line)) return false;
  return isPreviousRelease(report);
}

/** Says so if the VM will be forced off when it takes too long to shut down. */
export function shutdownLimitNotes(known: VmKnowledge, line: VmLine): string[] {
  const { vm, node, rules } = line;
  if (isOnOlderHost(known, line)) {
    const time = durationText(known.own.shutdownGraceMs ?? 60_000);
    return [
      `warning: Node ${node} has an older version, which forces ${vm} off if it has not shut down after ${time}.`,
    ];
  }
  const graceMs = rules?.shutdownGraceMs ?? known.own.shutdownGraceMs;
  if (graceMs === undefined || !isActive(line)) return [];
  return [`${vm} is forced off if it has not shut down after ${durationText(graceMs)} (shutdown_grace).`];
}

/**
 * - `ended`: the instance that was to be restarted is gone.
 * - `moving`: the VM is being migrated instead, and would arrive under a new placement, as after a restart.
 * - `lost`: the master does not have the order, because it is a new one, or has been restarted.
 */
export type RestartProgress = "unknown" | "ended" | "ordered" | "withdrawn" | "moving" | "lost";

/** How the restart of the instance with this placement stands, once a master has accepted the order. */
export function restartProgress(known: VmKnowledge, line: VmLine, placement: PlacementName): RestartProgress {
  const { master } = known;
  if (master === null) return "unknown";
  if (!isSameJson(placementOf(known, line), placement)) return "ended";
  if (master.table.some(({ vm, isRestarting }) => vm === line.vm && isRestarting === true)) return "ordered";
  if (master.refusedMoves?.some(({ vm, isCancelled }) => vm === line.vm && isCancelled === true))
    return "withdrawn";
  return line.movingTo === null ? "lost" : "moving";
}
