/** Lets a group of processes have a CPU for a part of the time alone, as a busy host or its hypervisor does. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Lab } from "../lab.ts";

const ROOT = "/sys/fs/cgroup";

/** The kernel takes no period longer than a second. */
type Quota = { runUs: number; periodUs: number };

/** Of cgroups' second version everything is in one tree. */
function isUnified(): boolean {
  return existsSync(join(ROOT, "cgroup.controllers"));
}

/**
 * For so much of each period, in one piece, the processes run; for the rest they stand still. What
 * they start meanwhile is held like them.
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
  // As much weight as our processes have by their niceness: on a busy machine the group would get less than its quota.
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
    // It has ended meanwhile.
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}
