/** How far each VM of an incident has come, according to the journals that could be read. */
import type { JournalRow } from "@quorate/journal-file";
import { isWait, peerOf, vmOf } from "./rows.ts";

/**
 * - `assigned`: the master has chosen its host, and that host's journal says no more.
 * - `started`: its process runs. That says nothing about its guest.
 * - `booting`: it was started, and its probe has not passed.
 */
export type Stage = "waiting" | "assigned" | "started" | "booting" | "ready" | "resumed" | "migrated";

export interface Outcome {
  vm: string;
  stage: Stage;
  node: number | null;
  /** The decision by which it reached that stage. */
  row: JournalRow;
  placedMs?: number;
  startedMs?: number;
}

/** `rows` must be in order. VMs that only went through something else, such as a shutdown, are left out. */
export function outcomesOf(rows: readonly JournalRow[]): Outcome[] {
  const outcomes = new Map<string, Outcome>();
  for (const row of rows) {
    const vm = vmOf(row);
    const next = vm === null ? null : advance(outcomes.get(vm), row);
    if (vm !== null && next !== null) outcomes.set(vm, { ...next, vm, row });
  }
  return [...outcomes.values()];
}

function advance(before: Outcome | undefined, row: JournalRow): Omit<Outcome, "vm" | "row"> | null {
  const { code, node, wallMs, facts } = row;

  switch (code) {
    case "VM_PLACED":
      return { stage: "assigned", node: peerOf(row), placedMs: wallMs };
    // This is recorded before libvirt is asked, so the process may not run yet.
    case "VM_STARTED":
      return { ...before, stage: "assigned", node };
    // A VM's gates open as soon as its process runs, which is long before the guest answers.
    case "VM_REACHABLE":
      if (before?.stage === "waiting") return { stage: "resumed", node };
      if (before?.stage === "booting") return { ...before, startedMs: wallMs };
      return before?.stage === "assigned" ? { ...before, stage: "started", node, startedMs: wallMs } : null;
    case "VM_BOOTING":
    case "VM_READY":
      // Without a probe, a guest counts as ready after a configured time, which measures nothing.
      if (typeof facts["probe"] !== "string" || before?.stage === "migrated" || before?.stage === "resumed")
        return null;
      return { startedMs: wallMs, ...before, stage: code === "VM_READY" ? "ready" : "booting", node };
    case "VM_MOVED":
      return { stage: "migrated", node: typeof facts["to"] === "number" ? facts["to"] : null };
    default:
      return isWait(row) ? { stage: "waiting", node: null } : null;
  }
}
