import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { ROOT } from "./load-mutated.ts";

/** Maps each name that an attempt may give instead of a generator to the function that runs one seed. */
const RUNS = {
  "replicated-disks": "runReplicationSchedule",
  "replicated-disks-scenarios": "runReplicationScenario",
  "replicated-disks-commands": "runReplicationCommand",
  "replicated-disks-cases": "runReplicationCase",
} as const;
type Name = keyof typeof RUNS;
type Schedules = Record<
  (typeof RUNS)[Name],
  (seed: number) => { violations: readonly string[]; nowUs: number }
>;

const SCHEDULES = "packages/core-vm/test/replication/support/schedule.ts";

export function isReplicationWorld(name: string): name is Name {
  return name in RUNS;
}

/**
 * Runs one seed in core-vm's test world for replicated disks, which has models of DRBD, the records and the VM core. A
 * package does not export its tests, so the module is imported by path.
 */
export async function runReplication(
  seed: number,
  name: Name,
): Promise<{ invariant: string; message: string; atUs: number } | null> {
  const schedules = (await import(pathToFileURL(join(ROOT, SCHEDULES)).href)) as Schedules;
  const { violations, nowUs } = schedules[RUNS[name]](seed);
  const [message] = violations;
  if (message === undefined) return null;
  return { invariant: message.startsWith("INV-8") ? "INV-8" : "LIVENESS", message, atUs: nowUs };
}
