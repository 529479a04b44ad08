/** Plans and orders the moves by which the VMs of a drained host take their local disks along (ADR 117). */
import {
  FILE_SURVEY_LIMIT_MS,
  type Issuer,
  type LeavingVm,
  type NodeId,
  QuorateError,
  quotedForShell,
} from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";

/** Gigabit Ethernet, for an estimate without `migration_bandwidth`. */
const ASSUMED_MIB_PER_S = 100;

function requestMove(bus: Bus, vm: string, to: NodeId, how: { isDryRun: boolean; by?: Issuer | undefined }) {
  const request = { command: { kind: "move" as const, vm, to, withDisks: {} }, ...how };
  return bus.request("failover-actuator", "machine-command", bus.nodeId, request, 2 * FILE_SURVEY_LIMIT_MS);
}

/** Returns the first of the hosts that can take the VM. Otherwise it throws the first refusal. */
async function firstAccepted(
  bus: Bus,
  vm: string,
  hosts: readonly NodeId[],
): Promise<{ to: NodeId; dataMib: number }> {
  const refusals: unknown[] = [];
  for (const to of hosts) {
    try {
      const { dataMib = 0, obstacles } = await requestMove(bus, vm, to, { isDryRun: true });
      if (obstacles.length === 0) return { to, dataMib };
      refusals.push(
        new QuorateError(
          "MIGRATION_REFUSED",
          obstacles.join(" "),
          `See: quorate vm show ${quotedForShell(vm)}`,
        ),
      );
    } catch (error) {
      refusals.push(error);
    }
  }
  throw refusals[0];
}

/** Orders the move to the first of the hosts that can take the VM, and does not wait for it. Throws QuorateError. */
export async function orderDiskMove(
  bus: Bus,
  vm: string,
  hosts: readonly NodeId[],
  by: Issuer | undefined,
): Promise<void> {
  const { to } = await firstAccepted(bus, vm, hosts);
  await requestMove(bus, vm, to, { isDryRun: false, by });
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
