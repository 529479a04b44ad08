/** An administrator starts a domain with libvirt on the disk of a forgotten VM, and adopts it in place (ADR 116). */
import { nullIfExpected } from "@quorate/contracts";
import {
  commandView,
  findManaged,
  predecessorToAdopt,
  startedByLibvirt,
  type VmsLoop,
} from "@quorate/core-vm";
import type { Node } from "../host/node.ts";
import type { World } from "../world/world.ts";
import { startGuestWrites } from "./hypervisor.ts";
import { settingsOf } from "./initial-records.ts";
import type { GuestInstance } from "./kernel.ts";
import { otherNameOf } from "./storage.ts";

const RETRY_US = 300_000;

/** Returns false unless the disk is free. The command is repeated for as long as the domain runs and is not managed. */
export function startAndAdopt(world: World, host: Node, vm: string): boolean {
  const kernel = host.vmKernel;
  const isInUse = [vm, otherNameOf(vm)].some(
    (name) =>
      (world.commandChecker?.recordOf(name)?.wanted ?? "undefined") !== "undefined" ||
      world.all.some(({ up, vmKernel }) => up && vmKernel?.vms.includes(name) === true),
  );
  if (!host.up || kernel === null || isInUse) return false;
  const execution = { ...world.storage.begin(vm, host.nowUs(), host.nowUs()), isUngated: true as const };
  const instance: GuestInstance = { state: "running", execution, migration: null, isPlain: true };
  kernel.instances.set(vm, instance);
  startGuestWrites(host, kernel, vm);
  kernel.notifyChanged();
  const attempt = () => {
    if (kernel.instances.get(vm) !== instance) return;
    if (world.commandChecker?.recordOf(vm)?.wanted === "running") return;
    host.actuator.deliverToVms(({ loop }) => adopt(world, host, loop, vm, instance));
    host.inThisBoot(RETRY_US, attempt);
  };
  host.inThisBoot(RETRY_US, attempt);
  return true;
}

function adopt(world: World, host: Node, loop: VmsLoop, vm: string, instance: GuestInstance): void {
  const view = commandView(loop, []);
  const isSeen = loop.host.unmanagedDomains[vm]?.state === "running";
  // The real command has read the cluster's records, which takes a master.
  if (!isSeen || !host.nodeGates.open || (loop.cluster.desired?.term ?? 0) === 0) return;
  if (findManaged(view, vm) !== undefined) return;
  try {
    const after = predecessorToAdopt(view, vm);
    const record = settingsOf(vm, world.storage);
    // It follows the last command for that name, and has no serial of its own.
    world.commandChecker?.noteSent(vm, (after?.applied ?? 0) + 0.5, record);
    delete instance.isPlain;
    loop.toHost({ kind: "define", record, after, running: startedByLibvirt(record.definition) });
    world.countFault("vm-adopted");
  } catch (error) {
    nullIfExpected(error);
  }
}
