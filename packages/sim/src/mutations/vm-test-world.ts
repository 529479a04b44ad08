import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { ROOT } from "./load-mutated.ts";

type VmTestWorld = { violations: readonly string[]; nowUs: number; blockedReasons(): string[] };

/** Maps each name that an attempt may give instead of a generator to the function that runs one seed. */
const RUNS = {
  machines: "runSchedule",
  "machines-proofs": "runProofSchedule",
  "machines-watchdogs": "runWatchdogSchedule",
  "machines-snapshots": "runSnapshotSchedule",
  "machines-attachments": "runAttachmentSchedule",
} as const;
type Name = keyof typeof RUNS;
type Schedules = Record<(typeof RUNS)[Name], (seed: number) => VmTestWorld> & {
  hasConverged(world: VmTestWorld): boolean;
};

const SCHEDULES = "packages/core-vm/test/support/schedule.ts";

export function isVmWorld(name: string): name is Name {
  return name in RUNS;
}

/**
 * Runs one seed in core-failover's own VM test world, which has three hosts, shared storage, live migration and a
 * correct model of the quorum. After half a minute of faults, every VM must run. A package does not export its tests,
 * so the module is imported by path.
 *
 * `machines-proofs` adds a VM without a gate and operators who confirm that hosts are off. `machines-watchdogs` has
 * watchdogs instead of operators. `machines-snapshots` adds backups that take snapshots of running VMs,
 * and `machines-attachments` a disk that is moved from one VM to another.
 */
export async function runVms(
  seed: number,
  name: string,
): Promise<{ invariant: string; message: string; atUs: number } | null> {
  const schedules = (await import(pathToFileURL(join(ROOT, SCHEDULES)).href)) as Schedules;
  const world = schedules[RUNS[isVmWorld(name) ? name : "machines"]](seed);
  const [message] = world.violations;
  const atUs = Math.round(world.nowUs);
  // A message without an invariant's name reports a gate that outlived its lease or a disk with two writers, which is
  // INV-3.
  if (message !== undefined)
    return { invariant: /^(INV-\d|LOST)/.exec(message)?.[0] ?? "INV-3", message, atUs };
  if (!schedules.hasConverged(world))
    return { invariant: "LIVENESS", message: world.blockedReasons().join("; "), atUs };
  return null;
}
