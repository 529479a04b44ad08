/** What the planner is told about the host on which a VM last ran (ADR 108). */
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { lastRunIn } from "../last-run.ts";
import { limitMib } from "../planner/memory.ts";
import type { PlanVm } from "../planner/planner.ts";
import { reportOf } from "./queries.ts";
import type { RelocatorContext } from "./state.ts";

export function lastRunOf(
  context: RelocatorContext,
  stored: StoredRecord,
): Pick<PlanVm, "lastHost" | "ranWithMib"> {
  const { node, withMib } = lastRunIn(stored);
  if (withMib === 0) return { lastHost: node };
  // 1.1.0 has not noted the figure. Its VMs keep the limit under which they were started.
  const hostMib = reportOf(context, node)?.memoryMib ?? 0;
  return {
    lastHost: node,
    ranWithMib: withMib ?? limitMib(hostMib, context.state.config.policy.memoryPercent),
  };
}
