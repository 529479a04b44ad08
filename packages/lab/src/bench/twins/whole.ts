/** Tells whether the cluster is whole: all processes run, all hosts agree, nothing is degraded, and the VM runs. */
import { z } from "zod";
import { question } from "../../cluster/query.ts";
import type { DebianHost } from "../../debian/debian-host.ts";
import { parseOrNull } from "../../or-null.ts";

export const PROCESSES = [
  ...["supervisor", "nats-server", "membership", "quorum-evaluator"],
  ...["config-distributor", "failover-actuator", "journal"],
];

export const pidOf = (name: string) => `$(cut -d' ' -f1 /run/quorate/pids/${name}.pid)`;

const AnswerSchema = z.tuple([
  z.object({
    role: z.string(),
    leader: z.int(),
    view: z.object({ members: z.array(z.int()) }),
    degraded: z.tuple([]),
  }),
  z.object({ machines: z.array(z.object({ state: z.literal("running"), movingTo: z.null() })) }),
]);

const ASK = `for name in ${PROCESSES.join(" ")}; do read -r pid _ < /run/quorate/pids/$name.pid; kill -0 $pid || exit; done
echo [; ${question("status").join(" ")}; echo ,; ${question("vms").join(" ")}; echo ]`;

/** Returns the master's host, or null if the cluster is not whole. */
export async function masterIfWhole(hosts: readonly DebianHost[]): Promise<DebianHost | null> {
  const leaders = new Set<number>();
  let master: DebianHost | null = null;
  // The hosts are asked in turn, which takes less from the guests at any moment.
  for (const host of hosts) {
    const [status] = parseOrNull(AnswerSchema, (await host.try(ASK)).stdout) ?? [];
    if (status?.view.members.length !== hosts.length) return null;
    leaders.add(status.leader);
    if (status.role === "master") master = host;
  }
  return leaders.size === 1 ? master : null;
}
