/** The master decides where a VM starts, so `vm define` names a node only after it has seen the VM run there. */
import { fetchVmKnowledge, type VmLine, vmLines } from "@quorate/queries";
import { type NodeId, QuorateError } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import type { Bus } from "@quorate/runtime";

/** A start takes a second or two. A slow one is no reason to keep the administrator waiting. */
const START_LIMIT_MS = 10_000;
const POLL_MS = 200;

export type FirstStart =
  | { readonly runsOn: NodeId }
  /**
   * `waits` is the master's reason why the VM has not started. It is null if the VM is to stay stopped, or no reason is
   * known.
   */
  | { readonly runsOn: null; readonly isStopped: boolean; readonly waits: string | null };

export const STOPPED: FirstStart = { runsOn: null, isStopped: true, waits: null };
export const UNKNOWN: FirstStart = { runsOn: null, isStopped: false, waits: null };

/**
 * Waits until each of these VMs runs, or is known not to start. A VM that is missing from the result did not start in
 * time. It looks only once for a VM that is not `awaited`.
 */
export async function firstStarts(
  bus: Bus,
  nodeId: NodeId,
  vms: readonly string[],
  awaited: readonly string[],
): Promise<ReadonlyMap<string, FirstStart>> {
  const starts = new Map<string, FirstStart>();
  let open = new Set(vms);
  const areSettled = async () => {
    const around = await fetchVmKnowledge(bus, nodeId, { vms: [...open] }).catch((error: unknown) => {
      // The definitions are stored, so the command must not fail now.
      if (error instanceof QuorateError) return null;
      throw error;
    });
    if (around?.master == null) return true;
    for (const line of vmLines(around.own, around.master)) {
      const start = open.has(line.vm) ? startOf(line) : null;
      if (start === null) continue;
      starts.set(line.vm, start);
      open.delete(line.vm);
    }
    open = new Set(awaited.filter((vm) => open.has(vm)));
    return open.size === 0;
  };
  if (open.size > 0) await poll(areSettled, { everyMs: POLL_MS, limitMs: START_LIMIT_MS });
  return starts;
}

function startOf({ wanted, node, state, blocked }: VmLine): FirstStart | null {
  if (wanted !== "running") return STOPPED;
  if (node !== null && ["running", "paused", "migrating"].includes(state)) return { runsOn: node };
  return blocked === null ? null : { runsOn: null, isStopped: false, waits: blocked };
}

/** `asked` is the node that was requested for the first start. */
export function firstStartText(vm: string, start: FirstStart, asked: NodeId): string {
  const managed = `${vm} is managed by Quorate`;
  if (start.runsOn === asked) return `${managed}, on node ${asked}.`;
  if (start.runsOn !== null) return `${managed}, on node ${start.runsOn}: node ${asked} could not take it.`;
  if (start.isStopped) return `${managed}, and is not started.`;
  return `${managed}, and does not run yet. ${start.waits ?? "See: quorate vm list"}`;
}

/** Summarises several starts: `, on node 4` if all VMs run there, and otherwise the count for each node. */
export function firstStartsText(starts: readonly FirstStart[]): string {
  const counts = Map.groupBy(starts, (start) => {
    if (start.runsOn !== null) return `on node ${start.runsOn}`;
    return start.isStopped ? "not started" : "not running yet";
  });
  const parts = [...counts].toSorted(([left], [right]) => right.localeCompare(left, "en", { numeric: true }));
  if (parts.length === 0) return "";
  if (parts.length === 1) return `, ${parts[0]?.[0]}`;
  return `: ${parts.map(([where, { length }]) => `${length} ${where}`).join(", ")}`;
}
