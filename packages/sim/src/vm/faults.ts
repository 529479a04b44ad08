import { assertNever } from "@quorate/contracts";
import type { Node } from "../host/node.ts";
import type { Answer } from "../records/commands.ts";
import type { FaultKind, NodeRef } from "../schedule.ts";
import { resumeByOthers } from "./hypervisor.ts";
import { moveVm, restartVm } from "./operator-orders.ts";
import { takeName, useTool } from "./tools.ts";
import type { World } from "../world/world.ts";
import { startAndAdopt } from "./adoption.ts";

type VmFault = Extract<
  FaultKind,
  {
    kind:
      | `vm-${string}`
      | "confirm-off"
      | "storage-gone"
      | "array-slow"
      | "start-slow"
      | "shutdown-slow"
      | "shutdown-ignored"
      | "no-grace"
      | "key-lost"
      | "expect-started"
      | "expect-spared"
      | "expect-unbroken";
  }
>;

const UNPROTECT_US = 300_000;
const POLL_US = 10_000;

/** Applies one VM action. Returns false if the run has no VMs or the action had no target. */
export function applyVmFault(world: World, action: VmFault, resolve: (ref: NodeRef) => Node | null): boolean {
  if (world.vmChecker === null) return false;
  switch (action.kind) {
    case "vm-end": {
      const host = world.all.find(
        ({ id, up, vmKernel }) => up && (action.node ?? id) === id && vmKernel?.instances.has(action.vm),
      );
      if (host === undefined) return false;
      host.vmKernel?.end(action.vm, "died");
      host.actuator.vmsChanged();
      return true;
    }
    case "vm-hang": {
      const { vm } = action;
      const execution = world.all.find((host) => host.serves(vm))?.vmKernel?.instances.get(vm)?.execution;
      if (execution != null) execution.readyAtUs = Infinity;
      return execution != null;
    }
    case "vm-change":
      return world.liveChanges?.change(action.vm, action.change) === true;
    case "vm-disk-borrowed":
      world.liveChanges?.attachToUnmanaged(resolve(action.node));
      world.after(action.forUs, () => world.liveChanges?.attachToUnmanaged(null));
      return true;
    case "confirm-off": {
      const host = resolve(action.node);
      if (host === null || host.up) return false;
      // Every host gets the request, and only the master acts on it.
      for (const { actuator } of world.all)
        actuator.deliverToVms(({ loop }) => loop.toMaster({ kind: "confirm-off", node: host.id }));
      return true;
    }
    case "vm-idle": {
      const instances = world.all.flatMap((host) => host.vmKernel?.instances.get(action.vm) ?? []);
      for (const instance of instances) {
        instance.isIdle = true;
        world.after(action.forUs, () => (instance.isIdle = false));
      }
      return instances.length > 0;
    }
    case "vm-pause": {
      const { vm } = action;
      // The simulated backup tool resumes the VM no later than the end of the fault phase.
      const forUs = Math.min(action.forUs, Math.max(0, world.faultsEndUs - world.nowUs));
      return world.all.some((host) => host.up && pauseByOthers(world, host, vm, forUs));
    }
    case "vm-protection": {
      const input = { kind: "protection", vms: [action.vm], protected: action.protected, by: null } as const;
      // Every host gets the request, and only the VM's owner acts on it.
      for (const host of world.hosts.values())
        host.actuator.deliverToVms((actor) => actor.loop.toHost(input));
      return true;
    }
    case "vm-command": {
      const host = resolve(action.via);
      if (host === null || !host.actuator.running) return false;
      host.actuator.deliverToVms((actor) => actor.command(action.vm, action.command));
      return true;
    }
    case "vm-tool":
      return useTool(world, action.vm, action.action);
    case "vm-name-taken": {
      const host = resolve(action.node);
      return host !== null && takeName(host, action.vm);
    }
    case "vm-adopt": {
      const host = resolve(action.node);
      return host !== null && startAndAdopt(world, host, action.vm);
    }
    case "vm-release":
      return release(world, action);
    case "vm-move": {
      const target = resolve(action.to);
      if (target === null) return false;
      if (action.cancelAfterUs !== undefined)
        world.after(action.cancelAfterUs, () => {
          for (const host of world.hosts.values())
            host.actuator.deliverToVms(({ loop }) => loop.toMaster({ kind: "cancel-move", vm: action.vm }));
        });
      moveVm(world, action.vm, target.id, action.withDisks);
      return true;
    }
    case "vm-restart":
      restartVm(world, action.vm, action.repeatsAfterUs);
      return true;
    case "storage-gone": {
      const affected = action.node === "all" ? world.all : [resolve(action.node)];
      const { refuses = false } = action;
      for (const host of affected) if (host !== null) setStorage(host, refuses ? "refuses" : "silent");
      world.after(action.forUs, () => {
        for (const host of affected) if (host !== null) setStorage(host, null);
      });
      return true;
    }
    case "array-slow": {
      const host = resolve(action.node);
      if (host !== null) host.arraySlowUntilUs = Math.min(world.nowUs + action.forUs, world.faultsEndUs);
      return host !== null;
    }
    case "start-slow": {
      const host = resolve(action.node);
      if (host !== null) host.startSlowUntilUs = Math.min(world.nowUs + action.forUs, world.faultsEndUs);
      return host !== null;
    }
    case "shutdown-slow": {
      const host = resolve(action.node);
      if (host !== null) host.shutdownSlowUntilUs = Math.min(world.nowUs + action.forUs, world.faultsEndUs);
      return host !== null;
    }
    case "shutdown-ignored": {
      const host = resolve(action.node);
      if (host !== null)
        host.shutdownIgnoredUntilUs = Math.min(world.nowUs + action.forUs, world.faultsEndUs);
      return host !== null;
    }
    case "no-grace":
      world.commitsGrace = false;
      return true;
    case "key-lost": {
      const host = resolve(action.node);
      if (host !== null) world.storage.reservations.lose(host.id);
      return host !== null;
    }
    case "expect-spared":
      if (world.storage.reservations.wasPreemptedSince(action.node, world.nowUs - action.withinUs))
        world.checker.violate(
          "LIVENESS",
          `node ${action.node} was preempted while it was still expected back`,
        );
      return true;
    case "expect-unbroken":
      expectUnbroken(world, action.vm, world.nowUs + action.forUs);
      return true;
    case "expect-started": {
      const { vm, times, withinUs } = action;
      const started = world.storage.startsSince(vm, world.nowUs - withinUs);
      // A VM is served where it runs, passes its gates and reaches its storage.
      const served = world.all.filter((host) => host.serves(vm) && host.storageGone !== "silent");
      if (started !== times || served.length !== 1)
        world.checker.violate(
          "LIVENESS",
          `${vm} should have been started ${times} times by now and be served; it was started ${started} times, and is served on ${served.length} nodes`,
        );
      else if (action.node !== undefined && served[0]?.id !== action.node)
        world.checker.violate("LIVENESS", `${vm} should run on node ${action.node} by now`);
      return true;
    }
    default:
      return assertNever(action);
  }
}

export function healVms(world: World): void {
  for (const host of world.hosts.values()) if (host.storageGone !== null) setStorage(host, null);
}

/** Like the command, it first unprotects the VM, and protects it again unless it ends up released. */
function release(world: World, { vm, isUndo }: VmFault & { kind: "vm-release" }): boolean {
  const owner = world.all.find(({ id, actuator }) => actuator.actor?.loop.inventory.find(vm)?.node === id);
  if (owner === undefined) return false;
  const protect = (isWanted: boolean) =>
    owner.actuator.deliverToVms(({ loop }) =>
      loop.toHost({ kind: "protection", vms: [vm], protected: isWanted, by: null }),
    );
  const ended = (answer: Answer) => {
    if (answer !== "unknown" && (answer === "committed") === (isUndo === true))
      world.after(UNPROTECT_US, () => protect(true));
  };
  if (isUndo !== true) protect(false);
  world.after(UNPROTECT_US, () =>
    owner.actuator.deliverToVms((actor) =>
      isUndo === true ? actor.command(vm, "undo-release", ended) : actor.release(vm, ended),
    ),
  );
  return true;
}

function expectUnbroken(world: World, vm: string, endUs: number): void {
  const host = world.all.find((each) => each.serves(vm));
  const poll = () => {
    if (host?.serves(vm) !== true) world.checker.violate("LIVENESS", `${vm} is cut off or paused`);
    else if (world.nowUs < endUs) world.after(POLL_US, poll);
  };
  poll();
}

function setStorage(host: Node, gone: Node["storageGone"]): void {
  host.storageGone = gone;
  host.actuator.storageChanged();
  const { vmKernel: kernel } = host;
  if (gone !== null || kernel === null || !host.up) return;
  // The kernel's own clients send their queued requests again, even if the guest makes no new ones.
  for (const vm of kernel.vms) if (host.world.storage.kindOf(vm) !== "nbd") host.flushSockets(kernel, vm);
}

/** Pauses a running VM with the hypervisor's own tools and resumes it later, as a backup does. */
function pauseByOthers(world: World, host: Node, vm: string, forUs: number): boolean {
  const { vmKernel: kernel } = host;
  const instance = kernel?.instances.get(vm);
  if (kernel === null || instance?.state !== "running" || instance.migration !== null) return false;
  if (instance.hold !== undefined) return false;
  instance.state = "paused";
  host.actuator.vmsChanged();
  instance.pausedUntilUs = world.nowUs + forUs;
  resumeByOthers(world, host, kernel, vm);
  return true;
}
