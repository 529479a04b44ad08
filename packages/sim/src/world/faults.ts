/** Applies the actions of a schedule, and ends their faults. */
import { assertNever } from "@quorate/contracts";
import type { Node } from "../host/node.ts";
import type { FaultKind } from "../schedule.ts";
import { applyVmFault, healVms } from "../vm/faults.ts";
import { withToken } from "./config.ts";
import { expect, expectReached } from "./expectations.ts";
import { addFor, allPairs, cut, cutPairs } from "./network-faults.ts";
import { loseState, RESTART_US, restoreSnapshotLater } from "./state-faults.ts";
import { anyUp, forDuration, listedNodes, onHost, onNodeOrAll, onProcesses, resolve } from "./targets.ts";
import type { World } from "./world.ts";

const REBOOT_AT_HEAL_US = 100_000;

/** Applies one action. Returns false if it had no target or would have left the cluster without a majority. */
export function applyFault(world: World, action: FaultKind): boolean {
  switch (action.kind) {
    case "crash":
      return onProcesses(world, action, (host, name) => host.restart([name], action.downUs));
    case "pause":
      return onProcesses(world, action, (host, name) => host.process(name).pause(action.forUs));
    case "stall":
      return onHost(world, action.node, (host) => host.actuator.stall(action.forUs, action.isHarmless));
    case "slow":
      return onProcesses(world, action, (host, name) =>
        host.process(name).setSlow(action.eachUs, action.forUs),
      );
    case "trap":
      return onHost(world, action.node, (host) =>
        host.process(action.process).setTrap(action.point, action.strike, action.forUs),
      );
    case "power-cut":
      return onHost(world, action.node, (host) => {
        host.powerOff();
        world.after(action.downUs, () => host.powerOn());
      });
    case "suspend-host":
      return onHost(world, action.node, (host) => suspend(world, host, action.forUs));
    case "cut":
      return cut(world, action);
    case "switch-down":
      return cutPairs(world, allPairs(world), action.forUs);
    case "partition": {
      const side = action.side.map((ref) => resolve(world, ref)?.id);
      const across = allPairs(world).filter(({ from, to }) => side.includes(from) !== side.includes(to));
      return cutPairs(world, across, action.forUs);
    }
    case "loss":
      return addFor(world, action, world.network.lossBy, action.rate);
    case "network-delay":
      return addFor(world, action, world.network.delayBy, action.upToUs);
    case "replay":
      return onHost(world, action.from, (host) => world.network.replay(host.id, action.count));
    case "bus-loss":
      return onHost(world, action.node, (host) => host.bus.lose(action.downUs));
    case "routes-down":
      return onHost(world, action.node, (host) => world.routes.block(host.id, action.forUs));
    case "bus-slow":
      return forDuration(world, action, (host, on) => {
        host.busSlowUpToUs = on ? action.upToUs : 0;
      });
    case "disk-full":
      return forDuration(world, action, (host, on) => {
        host.disk.isFull = on;
      });
    case "unwell":
      return onHost(world, action.node, (host) => {
        host.healthProblem = {
          ailment: action.ailment,
          fromUs: world.nowUs,
          untilUs: world.nowUs + action.forUs,
        };
      });
    case "disk-slow":
      return forDuration(world, action, (host, on) => {
        host.disk.slowUpToUs = on ? action.upToUs : 0;
      });
    case "lose-state":
      return loseState(world, action);
    case "set-back":
      return onHost(world, action.node, (host) => restoreSnapshotLater(world, host, action.afterUs));
    case "device-silent":
      return onNodeOrAll(world, action.node, (id) => {
        world.powerDevices.silent.add(id);
        world.after(action.forUs, () => world.powerDevices.silent.delete(id));
      });
    case "devices-late":
      world.powerDevices.lateUpTo = action.upToUs / world.tokenUs;
      world.after(action.forUs, () => {
        world.powerDevices.lateUpTo = 0;
      });
      return true;
    case "kernel-slow":
      return forDuration(world, action, (host, on) => {
        host.kernelSlowUpToUs = on ? action.upToUs : 0;
      });
    case "flush-ruleset":
      return onHost(world, action.node, (host) => host.kernel.flushRuleset());
    case "remove-address":
      return onHost(world, action.node, (host) => {
        host.kernel.routing.flush();
        if (host.kernel.removeAddress()) host.actuator.addressChanged("removed");
      });
    case "foreign-claim":
      if (world.nowUs >= world.foreignUntilUs) world.foreignSinceUs = world.nowUs;
      world.foreignUntilUs = Math.max(world.foreignUntilUs, world.nowUs + action.forUs);
      world.announced(null);
      return true;
    case "no-carrier":
      return forDuration(world, action, (host, on) => setCarrier(world, host, !on));
    case "service-crash":
      return onHost(world, action.node, (host) => {
        if (host.kernel.service !== "running") return;
        host.kernel.service = "failed";
        host.actuator.notify({ kind: "changed", what: "service" });
      });
    case "service-broken":
      return forDuration(world, action, (host, on) => {
        host.serviceBroken = on;
      });
    case "service-slow":
      return forDuration(world, action, (host, on) => {
        host.serviceSlowUs = on ? action.startUs : 0;
      });
    case "wall-stop":
      return forDuration(world, action, (host, on) => {
        host.wallStoppedAtUs = on ? world.nowUs : null;
      });
    case "wall-step":
      return onHost(world, action.node, (host) => {
        host.wallStepMs += action.byMs;
      });
    case "move":
      return onNodeOrAll(world, action.target, (id) => world.operator.move(id));
    case "drain":
      return onHost(world, action.node, (host) => world.operator.drain(host, action));
    case "rolling-reboot":
      return onHost(world, action.via, (host) =>
        action.isCancel === true ? world.maintenance.cancelReboot(host) : world.maintenance.reboot(host),
      );
    case "cluster-shutdown":
      return onHost(world, action.via, (host) => world.maintenance.shutDown(host, action.downUs));
    case "expect-taken-down":
      world.maintenance.checker.expectTakenDown(action.hosts);
      return true;
    case "expect-edits-stored":
      world.domainChecker.expectStored();
      return true;
    case "watchdog-broken":
      return forDuration(world, action, (host, on) => {
        host.actuator.watchdog.isBroken = on;
      });
    case "watchdog-fed-late":
      return onHost(world, action.node, (host) => {
        host.actuator.watchdog.isFedLate = true;
      });
    case "migrations-fail":
      return onHost(world, action.node, (host) => {
        host.migrationsFailUntilUs = Math.min(world.nowUs + action.forUs, world.faultsEndUs);
      });
    case "confirm-off":
    case "vm-hang":
    case "vm-change":
    case "vm-disk-borrowed":
    case "vm-tool":
    case "vm-name-taken":
    case "vm-adopt":
    case "vm-release":
    case "vm-end":
    case "vm-pause":
    case "vm-protection":
    case "vm-move":
    case "vm-restart":
    case "vm-command":
    case "storage-gone":
    case "vm-idle":
    case "array-slow":
    case "start-slow":
    case "shutdown-slow":
    case "shutdown-ignored":
    case "no-grace":
    case "key-lost":
    case "expect-spared":
    case "expect-unbroken":
    case "expect-started":
      return applyVmFault(world, action, (ref) => resolve(world, ref));
    case "set-prio":
    case "set-votes":
      return onHost(world, action.node, (host) => {
        const via = anyUp(world);
        const fields = action.kind === "set-prio" ? { prio: action.prio } : { votes: action.votes };
        if (via !== null) world.operator.changeNode(via, host.id, fields);
      });
    case "set-token": {
      const via = anyUp(world);
      if (via !== null) world.operator.change(via, (text) => withToken(text, action.tokenMs));
      return via !== null;
    }
    case "add-node": {
      const via = anyUp(world);
      if (via === null || world.hosts.has(action.node)) return false;
      world.operator.addNode(via, action.node, action.prio);
      return true;
    }
    case "expect":
      return expect(world, action);
    case "expect-reached":
      return expectReached(world, action.notAt);
    case "remove-node":
      return onHost(world, action.node, (host) => {
        const via = anyUp(world, host);
        if (via !== null && listedNodes(world).length > 3)
          world.operator.removeNode(via, host, action.offAfterUs);
      });
    default:
      return assertNever(action);
  }
}

/**
 * Ends all faults: the network is repaired, every configured host is powered on, and every process is resumed or
 * restarted.
 */
export function healFaults(world: World): void {
  world.network.healAll();
  world.foreignUntilUs = 0;
  world.powerDevices.silent.clear();
  healVms(world);
  world.maintenance.interrupt();
  const listed = listedNodes(world);
  for (const host of world.hosts.values()) {
    host.disk.isFull = false;
    host.disk.slowUpToUs = 0;
    host.kernelSlowUpToUs = 0;
    host.busSlowUpToUs = 0;
    host.serviceBroken = false;
    host.serviceSlowUs = 0;
    host.healthProblem = null;
    host.wallStoppedAtUs = null;
    if (!host.kernel.carrier) setCarrier(world, host, true);
    if (!listed.includes(host.id)) continue;
    // This includes hosts that are off, so that their pending traps cannot fire after the fault phase.
    for (const process of host.processes) process.clearFaults();
    if (!host.up) {
      world.after(REBOOT_AT_HEAL_US, () => host.powerOn());
      continue;
    }
    // A drained evaluator never resumes its work, so it is killed and then restarted below.
    if (!world.operator.abortDrain(host) && host.evaluator.state?.leaving === true) host.evaluator.kill();
    for (const process of host.processes) if (!process.running) host.startLater(process.name, RESTART_US);
  }
}

function setCarrier(world: World, host: Node, carrier: boolean): void {
  host.kernel.carrier = carrier;
  host.kernel.carrierSinceUs = world.nowUs;
  world.routes.refresh();
  world.checker.noteAnswering(host);
  host.actuator.notify({ kind: "changed", what: "link", device: "vmbr0" });
}

/** Suspends the whole host, including its kernel. CLOCK_MONOTONIC does not advance meanwhile. */
function suspend(world: World, host: Node, forUs: number): void {
  const { boot } = host;
  host.suspendedUntilUs = world.nowUs + forUs;
  for (const process of host.processes) process.pause(forUs);
  host.clock.suspend(forUs);
  world.after(forUs, () => {
    if (host.boot !== boot) return;
    host.suspendedForUs += forUs;
    world.checker.noteAnswering(host);
  });
}
