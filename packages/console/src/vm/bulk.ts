/** Carries out one action for many VMs, each by a command of its own. */
import type { VmLine } from "@quorate/queries";
import type { ActionEnd } from "../send-action.ts";

/** A node runs four commands at once. One is left to other users of its console. */
const AT_ONCE = 3;

export type BulkAction = { action: "vm.start" | "vm.stop" } | { action: "vm.move"; node: string };

export interface BulkResult {
  /** `unknown`: the answer was lost, so the command may or may not have been carried out. */
  state: "queued" | "sent" | "succeeded" | "failed" | "unknown" | "not sent";
  output: string;
}

/** Returns why the action would do nothing to the VM, or null if it applies. */
export function whySkipped({ wanted, node, isCrashLoop }: VmLine, action: BulkAction): string | null {
  if (action.action === "vm.start")
    return wanted === "running" && isCrashLoop !== true ? "already set to run" : null;
  if (wanted !== "running")
    return action.action === "vm.stop" ? "already set to stay off" : "set to stay off";
  return action.action === "vm.move" && String(node) === action.node ? "already there" : null;
}

/** Says how the action may interrupt a VM that one would expect to keep running, or returns null. */
export function restartWarning({ move }: VmLine, { action }: BulkAction): string | null {
  if (action !== "vm.move") return null;
  if (move === "restart") return "Shut down and restarted there";
  return move === "live-or-restart" ? "Restarted there if live migration fails" : null;
}

/**
 * Returns the names in rounds, each of which is finished before the next begins. A VM is started after those that it
 * needs, and shut down before them. `all` supplies the VMs in between that are not selected.
 */
export function roundsOf(
  names: readonly string[],
  all: readonly VmLine[],
  { action }: BulkAction,
): string[][] {
  if (action === "vm.move") return [[...names]];
  const after = new Map(all.map(({ vm, rules }) => [vm, rules?.after ?? []]));
  const depths = new Map<string, number>();
  const depthOf = (vm: string): number => {
    if (!depths.has(vm)) {
      // The configuration has no cycles, but this list may mix two of its versions.
      depths.set(vm, 0);
      depths.set(vm, Math.max(-1, ...(after.get(vm) ?? []).map(depthOf)) + 1);
    }
    return depths.get(vm) ?? 0;
  };
  const sign = action === "vm.start" ? 1 : -1;
  return [...Map.groupBy(names, depthOf)]
    .sort(([left], [right]) => sign * (left - right))
    .map(([, round]) => round);
}

export interface BulkDeps {
  send: (vm: string) => Promise<{ end: ActionEnd; output: string }>;
  /** Waits before a command that found the node busy is sent again. */
  pause: () => Promise<void>;
  report: (vm: string, result: BulkResult) => void;
  isStopped: () => boolean;
}

/** A failed command does not hold up the others. After a lost answer or login, nothing more is sent. */
export async function runRounds(rounds: readonly (readonly string[])[], deps: BulkDeps): Promise<void> {
  let isBroken = false;
  const run = async (vm: string): Promise<BulkResult> => {
    while (!isBroken && !deps.isStopped()) {
      deps.report(vm, { state: "sent", output: "" });
      const { end, output } = await deps.send(vm);
      if (end === "succeeded" || end === "failed") return { state: end, output };
      if (end !== "busy") {
        isBroken = true;
        return { state: end === "logged-out" ? "failed" : "unknown", output };
      }
      deps.report(vm, { state: "queued", output });
      await deps.pause();
    }
    return { state: "not sent", output: "" };
  };
  for (const round of rounds) {
    const queue = round.values();
    const work = async () => {
      for (const vm of queue) deps.report(vm, await run(vm));
    };
    await Promise.all(Array.from({ length: AT_ONCE }, work));
  }
}
