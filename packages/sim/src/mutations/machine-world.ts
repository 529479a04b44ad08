import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { ROOT } from "./load-mutated.ts";

type MachineWorld = { violations: readonly string[]; nowUs: number; blockedReasons(): string[] };

/** By the names that stand for them in the place of a generator: what runs a seed of each. */
const RUNS = {
  machines: "runSchedule",
  "machines-proofs": "runProofSchedule",
  "machines-watchdogs": "runWatchdogSchedule",
  "machines-snapshots": "runSnapshotSchedule",
} as const;
type Name = keyof typeof RUNS;
type Schedules = Record<(typeof RUNS)[Name], (seed: number) => MachineWorld> & {
  hasConverged(world: MachineWorld): boolean;
};

const SCHEDULES = "packages/core-failover/test/vm-schedule.ts";

export function isVmWorld(name: string): name is Name {
  return name in RUNS;
}

/**
 * One seed of core-failover's own world of virtual machines: three hosts, shared storage, live moves, a model of the
 * quorum that keeps its rules. Half a minute of faults, then everything has to run. A room's tests are no module of
 * it, so it is found by its path. With `proofs` there is a machine that no gate holds, and operators who vouch for hosts; with
 * `watchdogs` there are these in the place of operators; with `snapshots` backups make some of machines that run.
 */
export async function runVms(
  seed: number,
  name: string,
): Promise<{ invariant: string; message: string; atUs: number } | null> {
  const schedules = (await import(pathToFileURL(join(ROOT, SCHEDULES)).href)) as Schedules;
  const world = schedules[RUNS[isVmWorld(name) ? name : "machines"]](seed);
  const [message] = world.violations;
  const atUs = Math.round(world.nowUs);
  // What it says without a number is of a gate that outlives its lease, or of a disk written twice.
  if (message !== undefined)
    return { invariant: /^(INV-\d|LOST)/.exec(message)?.[0] ?? "INV-3", message, atUs };
  if (!schedules.hasConverged(world))
    return { invariant: "LIVENESS", message: world.blockedReasons().join("; "), atUs };
  return null;
}
