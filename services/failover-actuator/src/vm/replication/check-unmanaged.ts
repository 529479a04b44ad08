/** The checks of `vm replicate` and of its move that need no record, so that `vm adopt --replicate` can make them first (ADR 118). */
import { FILE_SURVEY_LIMIT_MS, type NodeId, type VmId } from "@quorate/contracts";
import { pathsToAsk, planDiskMove, type VmsLoop } from "@quorate/core-vm";
import type { Bus } from "@quorate/runtime";
import { type DiscoverDeps, resolver } from "../commands/discover.ts";
import type { Definitions } from "../inventory/definitions.ts";
import type { DiskMoves } from "../migration/disk-moves.ts";
import { measureDisks, replicableDisks } from "./local-disks.ts";
import { copiesAfterMove } from "./move-first.ts";
import { newCopy } from "./new-copy.ts";

export type UnmanagedDeps = DiscoverDeps & {
  readonly vmLoop: Pick<VmsLoop, "cluster">;
  readonly definitions: Pick<Definitions, "sharedMounts">;
  readonly diskMoves: Pick<DiskMoves, "filesOf">;
};

/** Runs on the domain's host, and changes nothing. Throws QuorateError. */
export async function checkUnmanaged(
  bus: Bus,
  deps: UnmanagedDeps,
  { vm, xml, isRunning, to }: { vm: VmId; xml: string; isRunning: boolean; to?: NodeId | undefined },
) {
  const [node, { cluster }] = [bus.nodeId, deps.vmLoop];
  const known = await resolver(deps)(xml, vm);
  // A process that libvirt has started is never switched in place, so a running domain must be able to move.
  const [live] = isRunning ? await deps.hypervisor.live([vm]) : [];
  const areMoved = live !== undefined;
  const local = replicableDisks({ vm, known }, { isFlattened: areMoved });
  const disks = await measureDisks(bus, { vm, node }, local, { areMoved });
  if (live === undefined) {
    await newCopy(bus, cluster, { vm, disks, from: { node, paths: disks.map(({ path }) => path) }, to });
    return {};
  }
  const { sharedMounts } = deps.definitions;
  const files = await deps.diskMoves.filesOf({ vm, live: live.xml, definition: known.xml, sharedMounts });
  await copiesAfterMove(bus, cluster, { vm, node, local, disks, to }, async (host) => {
    const request = { vm, from: node, to: host };
    const asked = { paths: pathsToAsk(files, request) };
    const { places } = await bus.request(
      "failover-actuator",
      "machine-target-places",
      host,
      asked,
      FILE_SURVEY_LIMIT_MS,
    );
    return planDiskMove(files, places, request).effects;
  });
  return {};
}
