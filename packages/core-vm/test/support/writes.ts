import { type Host, openGate } from "./model.ts";
import type { WorldView } from "./world-view.ts";

/**
 * The longest delay of a write in the network or the storage array. It is shorter than the settle time before a start.
 */
const HELD_BACK_US = 450_000;

/**
 * Makes each running guest of a host write. Writes wait in a socket while the gate is closed, and some are delayed on
 * the way.
 */
export function writeAll(world: WorldView, host: Host): void {
  for (const [vm, instance] of host.copies) {
    if (instance.state !== "running" && instance.state !== "migrating") continue;
    const waiting = host.sockets.get(vm) ?? [];
    if (waiting.length < 4) host.sockets.set(vm, [...waiting, instance.execution]);
  }
  for (const [vm, waiting] of [...host.sockets]) {
    if (openGate(host, vm, world.nowUs)?.storage !== true && !world.ungated.has(vm)) continue;
    // While the storage is unreachable, the writes stay queued in the host.
    if (host.storageGone) continue;
    host.sockets.delete(vm);
    for (const execution of waiting) {
      const heldUs = world.random() < 0.2 ? world.random() * HELD_BACK_US : world.random() * 3_000;
      world.at(heldUs, () => arrive(world, host, vm, execution));
    }
  }
}

/** A write that arrives after a newer execution has begun would corrupt the disk. */
function arrive(world: WorldView, host: Host, vm: string, execution: number): void {
  const current = world.disks.get(vm) ?? 0;
  if (execution === current) return;
  world.violations.push(
    `INV-3: a write of execution ${execution} of ${vm}@${host.node} arrives after ${current} began`,
  );
}
