/** Plans which VMs of a drained host can take their local disks along, by dry runs of `vm move --with-disks` (ADR 117). */
import { FILE_SURVEY_LIMIT_MS, type LeavingVm, type NodeId, QuorateError } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";

/** Gigabit Ethernet, for an estimate without `migration_bandwidth`. */
const ASSUMED_MIB_PER_S = 100;

/** Returns the first of the hosts that can take the VM. Otherwise it throws the first refusal. */
async function firstAccepted(
  bus: Bus,
  vm: string,
  hosts: readonly NodeId[],
): Promise<{ to: NodeId; dataMib: number }> {
  const refusals: unknown[] = [];
  for (const to of hosts) {
    const request = { command: { kind: "move" as const, vm, to, withDisks: {} }, isDryRun: true };
    try {
      const { dataMib = 0 } = await bus.request(
        "failover-actuator",
        "machine-command",
        bus.nodeId,
        request,
        2 * FILE_SURVEY_LIMIT_MS,
      );
      return { to, dataMib };
    } catch (error) {
      refusals.push(error);
    }
  }
  throw refusals[0];
}

/** Returns the forecast with each VM that can take its disks along as a live migration. For the others it adds why they cannot. */
export async function withDiskMoves(bus: Bus, leaving: readonly LeavingVm[]): Promise<LeavingVm[]> {
  const planned: LeavingVm[] = [];
  for (const each of leaving) {
    const { vm, disksTo } = each;
    try {
      const move = disksTo && (await firstAccepted(bus, vm, disksTo));
      planned.push(move ? { vm, how: "live", why: "", disksTo: [move.to], dataMib: move.dataMib } : each);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      planned.push({ ...each, why: `${error.message} ${error.hint}` });
    }
  }
  return planned;
}

/** Returns a sentence with the size and the time of the planned moves with disks, or null if there are none. */
export function diskMovesText(leaving: readonly LeavingVm[], bandwidthMibPerS = 0): string | null {
  const moved = leaving.filter(({ dataMib }) => dataMib !== undefined);
  if (moved.length === 0) return null;
  const totalMib = moved.reduce((sum, { dataMib = 0 }) => sum + dataMib, 0);
  const rate = bandwidthMibPerS === 0 ? ASSUMED_MIB_PER_S : bandwidthMibPerS;
  const seconds = Math.ceil(totalMib / rate);
  const time = seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
  return `The disks of ${moved.map(({ vm }) => vm).join(", ")} go along: ${totalMib} MiB, which take about ${time} at ${rate} MiB/s.`;
}
