import type { NodeId } from "@quorate/contracts";
import { diskMoveRequest, refuseMoveOrder, type VmsLoop } from "@quorate/core-vm";
import type { Host } from "../host/host.ts";
import type { LocalImages } from "./local-images.ts";

type ImageWorld = { readonly hosts: ReadonlyMap<NodeId, Host>; readonly localImages: LocalImages };

/** Gives the master the order of `vm move`. Throws QuorateError. */
export function orderMove(
  world: ImageWorld,
  loop: VmsLoop,
  vm: string,
  to: NodeId,
  withDisks: boolean | "nfs",
): void {
  const reporting = loop.inventory.reports.map(({ node }) => node);
  refuseMoveOrder(loop.master, reporting, { vm, to });
  const stored = loop.inventory.find(vm);
  const request =
    withDisks === false ? null : diskMoveRequest(loop.cluster, stored, { vm, to, withDisks: {} });
  if (request === null || stored === undefined) return loop.toMaster({ kind: "move", vm, to });
  const { from, isStopped } = request;
  const image = isStopped
    ? world.localImages.find(from, stored.record)
    : world.hosts.get(from)?.vmKernel?.instances.get(vm)?.image;
  const disks = world.localImages.planMove(image, stored.record, withDisks === "nfs");
  if (disks !== undefined)
    loop.toMaster({ kind: "move", vm, to, disks: { ...disks, ...(isStopped && { isStopped }) } });
}
