/** Limits the CPU time of a group of processes, as a busy host or hypervisor would. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Lab } from "../lab.ts";

const ROOT = "/sys/fs/cgroup";

/** The kernel accepts no period longer than a second. */
type Quota = { runUs: number; periodUs: number };

/** True with cgroup v2, which has one hierarchy for all controllers. */
function isUnified(): boolean {
  return existsSync(join(ROOT, "cgroup.controllers"));
}

/**
 * Lets the processes run for `runUs` of each period and throttles them for the rest. Their new children inherit the
 * limit.
 */
export function limitCpu(lab: Lab, pids: readonly number[], { runUs, periodUs }: Quota): Disposable {
  const tree = isUnified() ? ROOT : join(ROOT, "cpu");
  const group = join(tree, `quorate-${lab.place.name}`);
  if (isUnified()) writeFileSync(join(tree, "cgroup.subtree_control"), "+cpu");
  mkdirSync(group, { recursive: true });
  if (isUnified()) writeFileSync(join(group, "cpu.max"), `${runUs} ${periodUs}`);
  else {
    writeFileSync(join(group, "cpu.cfs_period_us"), String(periodUs));
    writeFileSync(join(group, "cpu.cfs_quota_us"), String(runUs));
  }
  // The weight matches the niceness of Quorate's processes. Otherwise the group would get less than its quota on a busy
  // computer.
  writeFileSync(join(group, isUnified() ? "cpu.weight" : "cpu.shares"), isUnified() ? "1000" : "10240");
  for (const pid of pids) move(pid, group);
  const end = () => {
    const held = readFileSync(join(group, "cgroup.procs"), "utf8").split("\n").filter(Boolean);
    for (const pid of held) move(Number(pid), tree);
    rmdirSync(group);
  };
  return { [Symbol.dispose]: end };
}

function move(pid: number, group: string): void {
  try {
    writeFileSync(join(group, "cgroup.procs"), String(pid));
  } catch (error) {
    // ESRCH means that the process has already exited.
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}
