import type { LabPlan } from "../../src/plan.ts";

export const FILL_DISK = "dd if=/dev/zero of=/var/lib/quorate/filler bs=4k 2>/dev/null || true";
export const FREE_DISK = "rm /var/lib/quorate/filler";

/** Puts every host's state directory on its own small file system. */
export function onSmallDisks(plan: LabPlan): LabPlan {
  const mount = ["mount", "-t", "tmpfs", "-o", "size=64m,mode=0700", "tmpfs", "/var/lib/quorate"];
  const hosts = plan.hosts.map((host) => ({
    ...host,
    program: { ...host.program, prepare: [mount, ...host.program.prepare] },
  }));
  return { ...plan, hosts };
}
